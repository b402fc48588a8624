import { BaseSequencer, type TestSpecification } from "vitest/node";

/** A project in vitest.config.ts, with its position in the start order. */
export interface RankedProject {
  readonly name: string;
  /**
   * For a project with slow files. In each group, the lowest rank starts first. The projects without a rank follow, and
   * end the group with short files.
   */
  readonly startRank?: number;
}

const lastRank = Number.MAX_SAFE_INTEGER;

/** Starts the slowest files first. In vitest's alphabetical order they start last, and the run ends with idle cores. */
export function slowFirstSequencer(projects: readonly RankedProject[]): typeof BaseSequencer {
  const ranks = new Map(projects.map(({ name, startRank }) => [name, startRank]));
  const rankOf = (file: TestSpecification): number => ranks.get(file.project.name) ?? lastRank;

  return class extends BaseSequencer {
    override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
      return (await super.sort(files)).sort((a, b) => rankOf(a) - rankOf(b));
    }
  };
}
