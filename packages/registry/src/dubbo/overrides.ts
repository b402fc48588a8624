import { parameterOf } from "./provider.ts";
import type { DubboUrl, Parameters } from "./url.ts";

const anyHost = "0.0.0.0";
const conditionKeys = ["group", "version"];
/** These parameters describe the rule itself, and never reach a provider. */
const ruleKeys = new Set([
  ...conditionKeys,
  ..."application category check compatible_config configVersion dynamic enabled interface priority side".split(" "),
]);

/** The `override://` rules that are turned on, in the order in which they apply: later ones take precedence. */
export function activeRules(urls: readonly DubboUrl[]): readonly DubboUrl[] {
  const precision = ({ host, port }: DubboUrl): number => (host === anyHost ? 0 : 2) + (port === undefined ? 0 : 1);
  const priority = ({ parameters }: DubboUrl): number => Number(parameters["priority"]) || 0;
  return urls
    .filter(({ protocol, parameters }) => protocol === "override" && parameters["enabled"]?.toLowerCase() !== "false")
    .sort((a, b) => precision(a) - precision(b) || priority(a) - priority(b));
}

/** The parameters that the rules set for one provider. */
export function overridesFor(provider: DubboUrl, rules: readonly DubboUrl[]): Parameters {
  const pairs = rules.filter((rule) => appliesTo(rule, provider)).flatMap((rule) => Object.entries(rule.parameters));
  return Object.fromEntries(pairs.filter(([key]) => !ruleKeys.has(key) && !key.startsWith("~")));
}

function appliesTo({ host, port, parameters }: DubboUrl, provider: DubboUrl): boolean {
  if ((host !== anyHost && host !== provider.host) || (port !== undefined && port !== provider.port)) return false;
  const has = (key: string, wanted: string | undefined): boolean =>
    wanted === "*" || wanted === parameterOf(provider.parameters, key);
  return (
    conditionKeys.every((key) => has(key, parameterOf(parameters, key))) &&
    has("application", parameters["application"] || "*") &&
    Object.entries(parameters).every(([key, value]) => !key.startsWith("~") || has(key.slice(1), value))
  );
}
