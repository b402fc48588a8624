import { spawn } from "node:child_process";
import type { Command } from "commander";
import { doingConnected, serverCommand } from "../../cli/command.ts";
import { CommandError, codeOf, ExitStatus } from "../../cli/exit-status.ts";
import { untilAborted } from "../../cli/interrupt.ts";
import { parsePort } from "../../cli/option-values.ts";
import { tlsOptionsOf } from "../../cli/tls-files.ts";

interface Options {
  readonly port: number;
  readonly open: boolean;
  readonly allowChanges?: true;
  readonly path?: string;
}

export function ui(): Command {
  const command = serverCommand(
    {
      name: "ui",
      summary: "Open a live page of locks, leaders, services, queues and configuration",
      details:
        "The page is for this machine alone, and for whoever has its address: that has a token. It ends with Ctrl-C. To host it for a team, behind a login, see docs/operating/inspector.md.",
      examples: [
        ["ui", "in the browser, until Ctrl-C"],
        ["ui --path /apps/orders", "only what is there and below"],
        ["ui --allow-changes", "also edit configuration, ask for hand-overs, drain instances"],
        ["ui --no-open --port 4800", "for a browser elsewhere: ssh -L 4800:127.0.0.1:4800"],
      ],
    },
    (own) =>
      own
        .option("-p, --port <port>", "where it listens on this machine; 0 for any free port", parsePort, 0)
        .option("--no-open", "open no browser, only print the address")
        .option("--allow-changes", "let the page change things; it asks before each change")
        .option("--path <path>", "show only this znode and what is below it"),
  );
  return doingConnected<[], Options>(command, async ({ out, client, signal }, _args, options) => {
    const { port, open, allowChanges, path } = options;
    const tls = await tlsOptionsOf(options);
    const { createInspector } = await import("@quorate/inspector");
    const { OwnPage } = await import("./server.ts");
    await using inspector = await createInspector(client, { allowChanges, path, tls, signal });
    await using page = await OwnPage.serve(inspector.handle, port).catch((error: unknown) => {
      const text = codeOf(error) === "EADDRINUSE" ? "another program has the port" : codeOf(error);
      throw new CommandError(`cannot listen on port ${port}: ${text}`, ExitStatus.failed, { cause: error });
    });
    const { address } = page;
    out.event({ address }, address);
    if (open) openBrowser(page.addressForOnce);
    out.note("Ctrl-C ends it");
    await out.endless(untilAborted(signal));
  });
}

/** Opens an address in the browser of this machine. Where there is none, nothing happens. */
function openBrowser(address: string): void {
  const opener = openerOf(process.platform, process.env);
  if (opener === undefined) return;
  const [program, ...args] = opener;
  const child = spawn(program, [...args, address], { stdio: "ignore", detached: true });
  child.on("error", () => {});
  child.unref();
}

/** Without a screen `xdg-open` would start a browser in the terminal. */
function openerOf(platform: NodeJS.Platform, env: NodeJS.ProcessEnv): readonly [string, ...string[]] | undefined {
  if (platform === "darwin") return ["open"];
  if (platform === "win32") return ["rundll32", "url.dll,FileProtocolHandler"];
  return env["DISPLAY"] || env["WAYLAND_DISPLAY"] ? ["xdg-open"] : undefined;
}
