import { createHash, timingSafeEqual } from "node:crypto";

/** The SASL name of a ZooKeeper server, used as the realm and as the host in `digest-uri`. */
const serverName = "zk-sasl-md5";
const digestUri = `zookeeper/${serverName}`;
const nonceCount = "00000001";
/** A client's token must be shorter than this (RFC 2831, 2.1.2). */
const maxTokenBytes = 4096;

export type SaslStep =
  | { readonly kind: "challenge"; readonly token: Uint8Array }
  | { readonly kind: "done"; readonly token: Uint8Array; readonly user: string }
  | { readonly kind: "refused" };

const refused: SaslStep = { kind: "refused" };

/** The server side of one SASL DIGEST-MD5 exchange (RFC 2831), as Java's provider implements it for ZooKeeper. */
export class DigestMd5Conversation {
  readonly #users: Readonly<Record<string, string>>;
  readonly #nonce: string;
  #state: "new" | "challenged" | "over" = "new";

  /** @param nonce must be unique to this exchange */
  constructor(users: Readonly<Record<string, string>>, nonce: string) {
    this.#users = users;
    this.#nonce = nonce;
  }

  next(token: Uint8Array): SaslStep {
    const state = this.#state;
    this.#state = state === "new" && token.length === 0 ? "challenged" : "over";
    if (this.#state === "challenged") return { kind: "challenge", token: Buffer.from(this.#challenge()) };
    return state === "challenged" && token.length < maxTokenBytes
      ? this.#verify(Buffer.from(token).toString("utf8"))
      : refused;
  }

  #challenge(): string {
    return `realm="${serverName}",nonce="${this.#nonce}",charset=utf-8,algorithm=md5-sess`;
  }

  #verify(response: string): SaslStep {
    const directives = parseDirectives(response);
    const user = directives?.get("username") ?? "";
    const cnonce = directives?.get("cnonce");
    const uri = directives?.get("digest-uri") ?? "";
    const password = Object.hasOwn(this.#users, user) ? this.#users[user] : undefined;
    const isForUs =
      directives?.get("nonce") === this.#nonce &&
      directives.get("nc") === nonceCount &&
      directives.get("realm") === serverName &&
      (directives.get("qop") ?? "auth") === "auth" &&
      uri.toLowerCase() === digestUri;
    if (password === undefined || cnonce === undefined || !isForUs) return refused;
    const a1 = [this.#nonce, cnonce, ...(directives.has("authzid") ? [directives.get("authzid")] : [])].join(":");
    const secret = md5(Buffer.concat([encodeForHash(user), Buffer.from(`:${serverName}:`), encodeForHash(password)]));
    const key = hex(Buffer.concat([secret, Buffer.from(`:${a1}`)]));
    const proof = (a2: string): string => hex([key, this.#nonce, nonceCount, cnonce, "auth", hex(a2)].join(":"));
    if (!isEqual(directives.get("response") ?? "", proof(`AUTHENTICATE:${uri}`))) return refused;
    return { kind: "done", token: Buffer.from(`rspauth=${proof(`:${uri}`)}`), user };
  }
}

function md5(bytes: Buffer | string): Buffer {
  return createHash("md5").update(bytes).digest();
}

function hex(bytes: Buffer | string): string {
  return md5(bytes).toString("hex");
}

function isEqual(a: string, b: string): boolean {
  const [left, right] = [Buffer.from(a), Buffer.from(b)];
  return left.length === right.length && timingSafeEqual(left, right);
}

/** RFC 2831, 2.1.2.1: a string that can be encoded in ISO 8859-1 is hashed in that encoding. */
function encodeForHash(text: string): Buffer {
  return Buffer.from(text, /^[\u0000-\u00ff]*$/.test(text) ? "latin1" : "utf8");
}

/** Parses SASL's `name=value,name="quoted"` list; undefined if a name occurs twice. */
function parseDirectives(text: string): ReadonlyMap<string, string> | undefined {
  const directives = new Map<string, string>();
  for (const [, name = "", quoted, plain = ""] of text.matchAll(/([^\s=,"]+)=(?:"((?:[^"\\]|\\.)*)"|([^\s,"]*))/gs)) {
    if (directives.has(name.toLowerCase())) return undefined;
    directives.set(name.toLowerCase(), quoted?.replace(/\\(.)/gs, "$1") ?? plain);
  }
  return directives;
}
