import { BaseSequencer, type TestSpecification } from "vitest/node";

const isUnit = ({ project }: TestSpecification): boolean => project.name === "unit";

/** Runs `unit` first. In vitest's alphabetical order its slowest files start last, and the run ends by waiting for them. */
export class UnitFirstSequencer extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const sorted = await super.sort(files);
    return [...sorted.filter(isUnit), ...sorted.filter((file) => !isUnit(file))];
  }
}
