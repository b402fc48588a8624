import { BaseSequencer, type TestSpecification } from "vitest/node";

/**
 * The projects with the slowest files. The projects that are not listed follow, and end each group with short files.
 * The last group has the first four in order of importance, because a run that is out of time skips its end.
 */
const slowProjects = [
  "sweep",
  "simulation",
  "runtimes",
  "packaging",
  "unit",
  "embedded",
  "nestjs",
  "command",
  "docs",
  "chaos",
  "faults",
];

function rankOf({ project }: TestSpecification): number {
  const index = slowProjects.indexOf(project.name);
  return index === -1 ? slowProjects.length : index;
}

/** Starts the slowest files first. In vitest's alphabetical order they start last, and the run ends with idle cores. */
export class SlowFirstSequencer extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    return (await super.sort(files)).sort((a, b) => rankOf(a) - rankOf(b));
  }
}
