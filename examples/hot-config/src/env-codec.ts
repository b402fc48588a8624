import type { Codec } from "@quorate/config";
import { parse } from "dotenv";

/**
 * A custom codec for the `.env` files that tools for Consul and Vault write. A write through it replaces the whole file,
 * without its comments.
 */
export const envCodec: Codec<Record<string, string>> = {
  decode: (data) => parse(new TextDecoder().decode(data)),
  encode: (values) => Object.entries(values).map(formatLine).join(""),
};

function formatLine([name, value]: [string, string]): string {
  // The format has no escapes, so the value needs a quote that it does not contain.
  const quote = ["'", "`"].find((mark) => !value.includes(mark));
  if (quote === undefined || value.includes("\r") || !/^[\w.-]+$/.test(name))
    throw new TypeError("cannot be written as .env");
  return `${name}=${quote}${value}${quote}\n`;
}
