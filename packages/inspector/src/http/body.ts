import type { IncomingMessage } from "node:http";
import { LimitError, parseJson } from "@quorate/core/internal";
import { HttpError } from "./http-error.ts";

/** A znode holds at most 1 MiB, and JSON may escape one character as six. */
const maxBytes = 6 * 1024 * 1024;

/** Parses the request's JSON body, unless a framework has already parsed it. */
export async function jsonOf(request: IncomingMessage & { readonly body?: unknown }): Promise<unknown> {
  const [type] = (request.headers["content-type"] ?? "").split(";");
  if (type?.trim().toLowerCase() !== "application/json")
    throw new HttpError(415, "INVALID_ARGUMENT", "Content-Type must be application/json");
  if (request.readableEnded) return request.body;
  const text = await textOf(request);
  try {
    return parseJson(text, 2 * maxBytes);
  } catch (error) {
    if (error instanceof LimitError) throw new HttpError(413, "TOO_LARGE", `the request ${error.message}`);
    throw new HttpError(400, "INVALID_ARGUMENT", "the request body is not valid JSON");
  }
}

/**
 * Always reads to the end, because browsers ignore a response until they have sent the whole request. An oversized body
 * is discarded.
 */
async function textOf(request: IncomingMessage): Promise<string> {
  let chunks: Buffer[] = [];
  let bytes = 0;
  for await (const chunk of request as AsyncIterable<Buffer>) {
    bytes += chunk.length;
    if (bytes <= maxBytes) chunks.push(chunk);
    else chunks = [];
  }
  if (bytes > maxBytes) throw new HttpError(413, "TOO_LARGE", `the request body exceeds ${maxBytes} bytes`);
  return Buffer.concat(chunks).toString("utf8");
}
