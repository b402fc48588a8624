import { InvalidArgumentError, type Logger } from "@quorate/core";
import { checkOptions, defineOptions, describeValue, joinPath, type OptionNames } from "@quorate/core/internal";

/** Selects the contexts under a root, as the properties `spring.cloud.zookeeper.config.*` do. */
export interface SpringCloudSettings {
  /**
   * How the Spring applications load their configuration. With `"import"` (`spring.config.import` in
   * `application.properties` or `application.yml`), the shared context of a profile overrides the application's context
   * without a profile. With `"bootstrap"`, it is the reverse. That order also fits an import in `SPRING_CONFIG_IMPORT`,
   * an argument, a system property or a profile's file; pass `profiles: ["default"]` then if no profile is active.
   * Default: the order of `"bootstrap"`, with a warning if `"import"` would give another value.
   */
  readonly mode?: "import" | "bootstrap" | undefined;
  /** The application's name: `spring.application.name`. Default: only the shared context is read. */
  readonly name?: string | undefined;
  /**
   * The active profiles: `spring.profiles.active`. Later ones override earlier ones. Without any, the profile `default`
   * is read, except in the mode `"bootstrap"`.
   */
  readonly profiles?: readonly string[] | undefined;
  /**
   * The context that all applications share: `spring.cloud.zookeeper.config.default-context`. Without `mode`, a name
   * that contains the profile separator is split into several contexts, with a warning. Default `"application"`.
   */
  readonly defaultContext?: string | undefined;
  /**
   * The text between a context's name and a profile: `spring.cloud.zookeeper.config.profile-separator`. Default `","`.
   */
  readonly profileSeparator?: string | undefined;
}

const settingNames: OptionNames<SpringCloudSettings> = defineOptions({
  mode: true,
  name: true,
  profiles: true,
  defaultContext: true,
  profileSeparator: true,
});

/** The paths of the contexts, from the lowest precedence to the highest. */
export interface Contexts {
  readonly paths: readonly string[];
  /** The same paths in the order of the mode `"import"`, if the settings name no mode. */
  readonly importOrder?: readonly string[];
}

/** @throws InvalidArgumentError */
export function selectContexts(
  roots: readonly string[],
  settings: boolean | SpringCloudSettings | undefined,
  context: { readonly op: string; readonly path: string },
  logger: Logger,
): Contexts {
  if (settings === undefined || typeof settings === "boolean") return { paths: roots };
  const invalid = (option: string, rule: string, value: unknown): InvalidArgumentError =>
    new InvalidArgumentError(`${option} must be ${rule}, got ${describeValue(value)}`, context);
  const checkText = (option: string, value: unknown): void => {
    if (typeof value !== "string" || value === "") throw invalid(`springCloud.${option}`, "a non-empty string", value);
  };
  if (typeof settings !== "object" || settings === null || Array.isArray(settings))
    throw invalid("springCloud", "a boolean or an object", settings);
  checkOptions(settings, settingNames, { ...context, op: `${context.op}: springCloud` });
  const { mode, name, profiles = [], defaultContext = "application", profileSeparator = "," } = settings;
  if (mode !== undefined && mode !== "import" && mode !== "bootstrap")
    throw invalid("springCloud.mode", '"import" or "bootstrap"', mode);
  if (name !== undefined) checkText("name", name);
  checkText("defaultContext", defaultContext);
  checkText("profileSeparator", profileSeparator);
  if (!Array.isArray(profiles)) throw invalid("springCloud.profiles", "an array of strings", profiles);
  for (const [index, profile] of profiles.entries()) checkText(`profiles[${index}]`, profile);

  // Spring does not split the name, but programs without a mode may rely on several shared contexts.
  const shared = mode === undefined ? defaultContext.split(profileSeparator).toReversed() : [defaultContext];
  const names = [...shared, name?.replace(/^\//, "") ?? ""].filter((one) => one !== "");
  if (names.length === 0) throw invalid("springCloud.defaultContext", "the name of a context", defaultContext);
  if (shared.length > 1) {
    const message = "config: defaultContext is split at the profile separator, unlike in Spring; set springCloud.mode";
    logger.warn(message, { defaultContext });
  }

  const active = profiles.length === 0 && mode !== "bootstrap" ? ["default"] : profiles;
  const withProfiles = (one: string): string[] => active.map((profile) => one + profileSeparator + profile);
  const pathsOf = (contexts: readonly string[]): string[] => [
    ...new Set(roots.flatMap((root) => contexts.map((one) => joinPath(root, one)))),
  ];
  const importOrder = pathsOf([...names, ...names.flatMap(withProfiles)]);
  if (mode === "import") return { paths: importOrder };
  const paths = pathsOf(names.flatMap((one) => [one, ...withProfiles(one)]));
  return mode === "bootstrap" ? { paths } : { paths, importOrder };
}
