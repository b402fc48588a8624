import type { ServerReport } from "@quorate/inspector/parts";

export interface EnsembleConflict {
  readonly text: string;
  readonly advice: string;
}

const generalAdvice =
  "they belong to different ensembles, or one was paused or is listed twice; run the command again, then check their zoo.cfg";

/** Finds a sign that the servers of a connect string do not form one ensemble, so that their data differs. */
export function findEnsembleConflict(reports: readonly ServerReport[]): EnsembleConflict | undefined {
  const leaders = reports.filter(({ mode }) => mode === "leader" || mode === "standalone");
  const advice = standaloneAdvice(reports);
  if (leaders.length > 1) {
    return { text: "more than one server is a leader or standalone", advice: advice ?? generalAdvice };
  }
  // The ensemble's leader may be unreachable, or missing from the connect string.
  return advice === undefined ? undefined : { text: "a standalone server is listed with an ensemble", advice };
}

/** Undefined unless one server is standalone and another is a member of an ensemble. */
function standaloneAdvice(reports: readonly ServerReport[]): string | undefined {
  const standalone = reports.find(({ mode }) => mode === "standalone");
  const member = reports.find(({ mode }) => mode === "leader" || mode === "follower" || mode === "observer");
  if (standalone === undefined || member === undefined) return undefined;
  return `${standalone.server} discards its data if it joins the ensemble of ${member.server}, so check their zoo.cfg before you restart it`;
}
