import { jsonData } from "@quorate/core/internal";
import type { Command } from "commander";
import { serverCommand, setConnectedAction } from "../cli/command.ts";
import { formatData } from "../cli/data-text.ts";
import { statJson, statRows } from "../cli/stat.ts";

interface Options {
  readonly raw?: true;
  readonly stat?: true;
}

export function get(): Command {
  const command = serverCommand(
    {
      name: "get",
      arguments: [["<path>", ""]],
      summary: "Print a znode's data",
      details:
        'Writes raw bytes to a file or pipe. On a terminal, escapes control characters and shows binary data in hexadecimal, unless --raw is set. In JSON, data that is not UTF-8 is base64, with "encoding": "base64".',
      examples: [
        ["get /config/app", "print the data"],
        ["get /config/app --stat", "also print the metadata"],
        ["get /blobs/logo > logo.png", "save the raw bytes"],
      ],
    },
    (own) =>
      own
        .option("--raw", "write raw bytes, even to a terminal")
        .option("-s, --stat", "print the metadata before the data"),
  );
  return setConnectedAction<[string], Options>(command, async ({ client, out, signal }, [path], options) => {
    const { data, stat } = await client.get(path, { signal });
    if (out.isJson) return out.result({ path, ...jsonData(data), stat: statJson(stat) }, () => {});
    if (options.stat === true) {
      await out.table(["STAT", ""], statRows(stat));
      out.line();
    }
    if (data === null || data.length === 0) {
      if (out.isTerminal) out.note("no data");
      return;
    }
    if (options.raw === true || !out.isTerminal) out.bytes(data);
    else out.line(formatData(data));
  });
}
