import { networkInterfaces } from "node:os";
import { parameterOf } from "./provider.ts";
import type { DubboUrl, Parameters } from "./url.ts";

const anyHost = "0.0.0.0";
const serviceKeys = ["group", "version"];
/** These parameters describe the rule itself, and never reach a provider. */
const ruleKeys = new Set([
  ...serviceKeys,
  ..."application category check compatible_config configVersion dynamic enabled".split(" "),
  ..."interface priority providerAddresses side".split(" "),
]);

export interface Rule extends DubboUrl {
  /**
   * Whether the rule names this machine, without a port. Java then applies it to all providers (AbstractConfigurator).
   * Java ignores any other host without a port, but Dubbo's manual drains providers that way, so here it selects them.
   */
  readonly namesConsumer: boolean;
}

/** The rules that are turned on, in the order in which they apply: later ones take precedence. */
export function activeRules(urls: readonly DubboUrl[]): readonly Rule[] {
  const hasHost = ({ host }: DubboUrl): number => Number(host !== anyHost);
  const hasPort = ({ port }: DubboUrl): number => Number(port !== undefined);
  const priority = ({ parameters }: DubboUrl): number => Number(parameters["priority"]) || 0;
  return urls
    .filter(isActive)
    .map((url) => ({ ...url, namesConsumer: url.port === undefined && isOwnAddress(url.host) }))
    .sort((a, b) => hasHost(a) - hasHost(b) || priority(a) - priority(b) || hasPort(a) - hasPort(b));
}

function isActive({ protocol, parameters }: DubboUrl): boolean {
  if (protocol !== "override" && protocol !== "absent") return false;
  return (parameters["enabled"] || "true").toLowerCase() === "true";
}

function isOwnAddress(host: string): boolean {
  try {
    return Object.values(networkInterfaces()).some((all) => all?.some((one) => !one.internal && one.address === host));
  } catch {
    // Some sandboxes do not list their interfaces.
    return false;
  }
}

/**
 * The parameters that the rules set for one provider. The comment of `DubboRegistry.discover()` states how rules match.
 *
 * @param application the consumer's application
 */
export function overridesFor(provider: DubboUrl, rules: readonly Rule[], application?: string): Parameters {
  const overrides = new Map<string, string>();
  for (const { protocol, parameters } of rules.filter((rule) => appliesTo(rule, provider, application))) {
    for (const [key, value] of Object.entries(parameters)) {
      if (ruleKeys.has(key) || key.startsWith("~")) continue;
      const isKept = protocol === "absent" && (overrides.has(key) || Object.hasOwn(provider.parameters, key));
      if (!isKept) overrides.set(key, value);
    }
  }
  return Object.fromEntries(overrides);
}

function appliesTo(rule: Rule, provider: DubboUrl, application: string | undefined): boolean {
  const { parameters } = rule;
  const own = (key: string): string | undefined => parameterOf(provider.parameters, key);
  const hasValue = ([key, value]: [string, string]): boolean =>
    !key.startsWith("~") || value === "*" || value === own(key.slice(1));
  return (
    matchesAddress(rule, provider) &&
    serviceKeys.every((key) => parameterOf(parameters, key) === own(key)) &&
    matchesApplication(rule, application, own("application")) &&
    Object.entries(parameters).every(hasValue)
  );
}

function matchesAddress({ host, port, parameters, namesConsumer }: Rule, provider: DubboUrl): boolean {
  if (port !== undefined && port !== provider.port) return false;
  const namesProvider = host === provider.host && (port !== undefined || parameters["side"] !== "consumer");
  if (host !== anyHost && !namesConsumer && !namesProvider) return false;
  const listed = parameters["providerAddresses"];
  const addresses = [anyHost, provider.host].flatMap((one) => [one, `${one}:${provider.port}`]);
  return !listed || listed.split(",").some((one) => one === `${anyHost}:*` || addresses.includes(one));
}

/**
 * In Java, consumers and providers each compare a rule with their own application. A provider then registers the
 * result.
 */
function matchesApplication(rule: Rule, consumer: string | undefined, provider: string | undefined): boolean {
  const { application, side } = rule.parameters;
  const matches = (own: string | undefined): boolean => !application || application === "*" || application === own;
  return (
    (side !== "provider" && matches(consumer)) || (side !== "consumer" && !rule.namesConsumer && matches(provider))
  );
}
