import type { ConfigVersion } from "@quorate/config";
import type { Output } from "../shared/output.ts";
import { safeText } from "../shared/safe-text.ts";

export function versionJson(path: string, { value, version, mzxid, author, time }: ConfigVersion<string>): object {
  return {
    path,
    text: value,
    version,
    mzxid,
    ...(author === undefined ? {} : { author }),
    ...(time === undefined ? {} : { time }),
  };
}

export function show(out: Output, path: string, version: ConfigVersion<string>): void {
  const { value } = version;
  out.result(versionJson(path, version), () => {
    if (out.isTerminal) out.longLine(value.replace(/\n$/, ""), safeText);
    else out.bytes(Buffer.from(value));
  });
}
