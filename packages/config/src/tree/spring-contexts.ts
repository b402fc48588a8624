import { InvalidArgumentError } from "@quorate/core";
import { checkOptions, defineOptions, describeValue, type OptionNames } from "@quorate/core/internal";

/** Selects the contexts under a root, as the properties `spring.cloud.zookeeper.config.*` do. */
export interface SpringCloudSettings {
  /** The application's name: `spring.application.name`. Default: only the shared context is read. */
  readonly name?: string | undefined;
  /** The active profiles. Later ones override earlier ones. Without any, the profile `default` is active. */
  readonly profiles?: readonly string[] | undefined;
  /** The context that all applications share. Default `"application"`. */
  readonly defaultContext?: string | undefined;
  /** The text between a context's name and a profile. Default `","`. */
  readonly profileSeparator?: string | undefined;
}

const settingNames: OptionNames<SpringCloudSettings> = defineOptions({
  name: true,
  profiles: true,
  defaultContext: true,
  profileSeparator: true,
});

/**
 * Returns the paths of the contexts, from the lowest precedence to the highest.
 *
 * @throws InvalidArgumentError
 */
export function contextPaths(
  roots: readonly string[],
  settings: boolean | SpringCloudSettings | undefined,
  context: { readonly op: string; readonly path: string },
): readonly string[] {
  if (settings === undefined || typeof settings === "boolean") return roots;
  const invalid = (option: string, rule: string, value: unknown): InvalidArgumentError =>
    new InvalidArgumentError(`${option} must be ${rule}, got ${describeValue(value)}`, context);
  const checkText = (option: string, value: unknown): void => {
    if (typeof value !== "string" || value === "") throw invalid(`springCloud.${option}`, "a non-empty string", value);
  };
  if (typeof settings !== "object" || settings === null || Array.isArray(settings))
    throw invalid("springCloud", "a boolean or an object", settings);
  checkOptions(settings, settingNames, { ...context, op: `${context.op}: springCloud` });
  const { name, profiles = [], defaultContext = "application", profileSeparator = "," } = settings;
  if (name !== undefined) checkText("name", name);
  checkText("defaultContext", defaultContext);
  checkText("profileSeparator", profileSeparator);
  if (!Array.isArray(profiles)) throw invalid("springCloud.profiles", "an array of strings", profiles);
  for (const [index, profile] of profiles.entries()) checkText(`profiles[${index}]`, profile);

  // Spring accepts several shared contexts, of which the first has the highest precedence.
  const names = [...defaultContext.split(profileSeparator).toReversed(), name?.replace(/^\//, "") ?? ""];
  const suffixes = ["", ...(profiles.length === 0 ? ["default"] : profiles).map((one) => profileSeparator + one)];
  const contexts = names.filter((one) => one !== "").flatMap((one) => suffixes.map((suffix) => one + suffix));
  if (contexts.length === 0) throw invalid("springCloud.defaultContext", "the name of a context", defaultContext);
  return [...new Set(roots.flatMap((root) => contexts.map((one) => `${root === "/" ? "" : root}/${one}`)))];
}
