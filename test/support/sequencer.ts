import { BaseSequencer, type TestSpecification } from "vitest/node";

/** The projects with the slowest files. */
const slowProjects = [
  "sweep",
  "packaging",
  "nestjs",
  "runtimes",
  "embedded",
  "simulation",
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
