import fs from "node:fs/promises";

/** The resolver's limit for `ndots`. */
const maxDots = 15;

/**
 * Returns the names that the system's resolver would query for a name, in order: see resolv.conf(5). Node.js applies
 * search domains only to address lookups.
 */
export async function namesToQuery(name: string): Promise<readonly string[]> {
  if (name.endsWith(".")) return [name];
  // Windows has no such file.
  const file = await fs.readFile("/etc/resolv.conf", "utf8").catch(() => "");
  const { LOCALDOMAIN, RES_OPTIONS = "" } = process.env;
  const overrides = [`options ${RES_OPTIONS}`, ...(LOCALDOMAIN === undefined ? [] : [`search ${LOCALDOMAIN}`])];
  const { domains, ndots } = parseSettings([...file.split("\n"), ...overrides]);
  // "." is the root domain.
  const searched = domains.map((domain) => `${name}.${domain}`.replace(/\.+$/, ""));
  const dots = name.split(".").length - 1;
  return [...new Set(dots >= ndots ? [name, ...searched] : [...searched, name])];
}

/** Later lines override earlier ones. */
function parseSettings(lines: readonly string[]): { readonly domains: readonly string[]; readonly ndots: number } {
  let domains: readonly string[] = [];
  let ndots = 1;
  for (const line of lines) {
    const [keyword, ...values] = line.replace(/[#;].*/s, "").match(/\S+/g) ?? [];
    if (keyword === "search") domains = values;
    else if (keyword === "domain") domains = values.slice(0, 1);
    else if (keyword === "options") {
      const option = values.findLast((value) => /^ndots:\d+$/.test(value));
      if (option !== undefined) ndots = Math.min(Number(option.slice("ndots:".length)), maxDots);
    }
  }
  return { domains, ndots };
}
