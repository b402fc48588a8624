import type { IncomingMessage } from "node:http";
import { LimitError, parseJson } from "@quorate/core/internal";
import { Refusal } from "./refusal.ts";

/** A znode holds 1 MiB at most, and JSON may write a character of it as six. */
const maxBytes = 6 * 1024 * 1024;

/** The JSON of a request, which a framework before us may have read already. */
export async function jsonOf(request: IncomingMessage & { readonly body?: unknown }): Promise<unknown> {
  const [type] = (request.headers["content-type"] ?? "").split(";");
  if (type?.trim().toLowerCase() !== "application/json") throw new Refusal(415, "INVALID_ARGUMENT", "only JSON here");
  if (request.readableEnded) return request.body;
  const text = await textOf(request);
  try {
    return parseJson(text, 2 * maxBytes);
  } catch (error) {
    if (error instanceof LimitError) throw new Refusal(413, "TOO_LARGE", `the request ${error.message}`);
    throw new Refusal(400, "INVALID_ARGUMENT", "this is no JSON");
  }
}

/** Reads to the end in any case: browsers hear no answer before they have sent everything. What is too much is not kept. */
async function textOf(request: IncomingMessage): Promise<string> {
  let chunks: Buffer[] = [];
  let bytes = 0;
  for await (const chunk of request as AsyncIterable<Buffer>) {
    bytes += chunk.length;
    if (bytes <= maxBytes) chunks.push(chunk);
    else chunks = [];
  }
  if (bytes > maxBytes) throw new Refusal(413, "TOO_LARGE", `more than ${maxBytes} bytes`);
  return Buffer.concat(chunks).toString("utf8");
}
