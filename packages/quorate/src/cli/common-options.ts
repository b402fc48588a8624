import { Command, Option } from "commander";
import { enclosingShell } from "./enclosing-shell.ts";

const defaultServers = "127.0.0.1:2181";

/** The options of all commands that talk to servers. They may also come before the name of the command. */
export const commonOptions: readonly Option[] = addConnectionOptions(addOutputOptions(new Command())).options;

/** The position of the command's name; the number of words if there is none. */
export function placeOfName(words: readonly string[]): number {
  let at = 0;
  while (at < words.length) {
    const width = widthOf(words[at] ?? "");
    if (width === 0) break;
    at += width;
  }
  return Math.min(at, words.length);
}

/**
 * Moves options from before a command's name to after it, where each command reads its own: `--json config get /x` becomes `config get --json
 * /x`. If an option is given again there, the later one counts.
 *
 * @param command has the subcommands that the words can name
 */
export function namesFirst(command: Command, words: readonly string[]): readonly string[] {
  const at = placeOfName(words);
  const called = command.commands.find((one) => one.name() === words[at]);
  if (called === undefined) return words;
  return [called.name(), ...namesFirst(called, [...words.slice(0, at), ...words.slice(at + 1)])];
}

/** The number of words that an option takes with its value; 0 for a word that is none of the common options. */
function widthOf(word: string): 0 | 1 | 2 {
  if (word === "--" || word === "--help" || word === "-h") return 1;
  if (word.startsWith("--")) {
    const [name, value] = word.split("=", 2);
    const option = commonOptions.find(({ long }) => long === name);
    if (option === undefined) return 0;
    return option.required && value === undefined ? 2 : 1;
  }
  // -q, -c host, -chost, -qc host
  const option = commonOptions.find(({ short }) => short !== undefined && short === word.slice(0, 2));
  if (option === undefined) return 0;
  if (word.length === 2) return option.required ? 2 : 1;
  return option.required ? 1 : widthOf(`-${word.slice(2)}`);
}

/** Adds the options that every command has. */
export function addOutputOptions(command: Command): Command {
  return command
    .option("--json", "print JSON: one document, or one a line for what goes on")
    .option("-q, --quiet", "no progress and no notes on stderr");
}

/** Commands in a shell have none of these options, because they share the shell's connection. */
export function addConnectionOptions(command: Command, parseDuration: (text: string) => unknown = String): Command {
  if (enclosingShell.getStore() !== undefined) return command;
  const file = (flags: string, text: string, variable: string): Option => new Option(flags, text).env(variable);
  return command
    .optionsGroup("Connection:")
    .addOption(
      new Option("-c, --connect <servers>", "host:port,host:port/chroot")
        .env("QUORATE_CONNECT")
        .default(defaultServers),
    )
    .option("--session-timeout <duration>", "session timeout to ask for, such as 10s", parseDuration)
    .option("--connect-timeout <duration>", "how long to try to connect (default: 15s)", parseDuration)
    .option("--tls", "connect by TLS; so does any other --tls option, and QUORATE_TLS=1")
    .addOption(file("--tls-ca <file>", "authorities to trust, PEM", "QUORATE_TLS_CA"))
    .addOption(file("--tls-cert <file>", "own certificate, PEM", "QUORATE_TLS_CERT"))
    .addOption(file("--tls-key <file>", "its private key, PEM", "QUORATE_TLS_KEY"))
    .option("--tls-passphrase-file <file>", "passphrase of the key; or in QUORATE_TLS_PASSPHRASE")
    .addOption(file("--tls-servername <name>", "name to verify the certificate against", "QUORATE_TLS_SERVERNAME"))
    .option("--tls-insecure", "do not verify the servers' certificates")
    .addOption(
      file(
        "--auth-file <file>",
        "identities, a line each: digest:user:password; or in QUORATE_AUTH",
        "QUORATE_AUTH_FILE",
      ),
    );
}
