import { type CachedNode } from "@quorate/core";
import { type DecodeResult, type Invalid, nodeName, withJson } from "@quorate/core/internal";
import { type ConfigFormat } from "../config-format.ts";
import { type InvalidConfig, invalidConfig, type Listeners } from "../live/events.ts";
import { LatestDecoder } from "../live/latest-decoder.ts";
import { type ConfigVersion, type NodeOrigin, stateOf } from "../live/node-state.ts";
import { type ConfigState, publishable } from "../live/state.ts";
import { type CollectionEvents, createChange } from "./events.ts";
import { keyOf } from "./keys.ts";
import { type CollectionWarner } from "./warner.ts";

/** One znode, from its creation to its deletion. */
interface Child<Value> {
  readonly path: string;
  readonly czxid: bigint;
  /** For a misnamed child, its name. */
  readonly key: string;
  /** Whether `znodePath` never builds this name. */
  readonly isMisnamed: boolean;
  readonly decoder: LatestDecoder<Value, NodeOrigin>;
}

const empty = undecodable("is empty");
const misnamed = undecodable("has a name that is not an encoded key; build its path with znodePath");

/** Validates each child of a collection alone, keeps its last valid value, and emits the collection's events. */
export class ValidatedChildren<Value> {
  readonly versions: Map<string, ConfigVersion<Value>> = new Map();
  readonly invalid: Map<string, InvalidConfig> = new Map();
  readonly #format: ConfigFormat<Value>;
  readonly #events: Listeners<CollectionEvents<Value>>;
  readonly #warner: CollectionWarner;
  readonly #byPath = new Map<string, Child<Value>>();
  /** The children with an unfinished validation, so that no call has to visit all children. */
  readonly #busy = new Set<Child<Value>>();
  /** The two sources of `invalid`. The misnamed child `a@b` and the child `a%40b` have the same key there. */
  readonly #invalidData = new Map<string, InvalidConfig>();
  readonly #invalidNames = new Map<string, InvalidConfig>();

  constructor(format: ConfigFormat<Value>, events: Listeners<CollectionEvents<Value>>, warner: CollectionWarner) {
    this.#format = format;
    this.#events = events;
    this.#warner = warner;
  }

  get isOverdue(): boolean {
    return [...this.#busy].some(({ decoder }) => decoder.isOverdue);
  }

  /** @param node undefined if the znode does not exist */
  update(path: string, node: CachedNode | undefined): void {
    const known = this.#byPath.get(path);
    // The cache can report a recreated znode as updated.
    if (known !== undefined && known.czxid !== node?.stat.czxid) this.#remove(known);
    if (node === undefined) return;
    const child = this.#byPath.get(path) ?? this.#add(node);
    const state = stateOf(this.#format, [node]);
    child.decoder.enqueue(child.isMisnamed ? { ...state, read: () => misnamed } : state);
    if (child.decoder.isBusy) this.#busy.add(child);
  }

  /** Resolves when the updates so far have their results, or on `end()`. Later updates cannot extend the wait. */
  async whenValidated(): Promise<void> {
    await Promise.all([...this.#busy].map(async ({ decoder }) => decoder.whenDecoded()));
  }

  /** Discards the unfinished validations. `versions` and `invalid` stay. */
  end(): void {
    for (const child of this.#busy) this.#forget(child);
  }

  #add({ path, stat }: CachedNode): Child<Value> {
    const name = nodeName(path);
    const key = keyOf(name);
    const child: Child<Value> = {
      path,
      czxid: stat.czxid,
      key: key ?? name,
      isMisnamed: key === undefined,
      decoder: new LatestDecoder((state, result) => this.#handleResult(child, state, result)),
    };
    this.#byPath.set(path, child);
    return child;
  }

  #forget(child: Child<Value>): void {
    child.decoder.end();
    this.#busy.delete(child);
    this.#byPath.delete(child.path);
  }

  #remove(child: Child<Value>): void {
    this.#forget(child);
    this.#setInvalid(child, undefined);
    const previous = this.versions.get(child.key);
    if (previous === undefined || child.isMisnamed) return;
    this.versions.delete(child.key);
    this.#events.emit("change", createChange("removed", child.key, undefined, previous));
  }

  #handleResult(child: Child<Value>, state: ConfigState<Value, NodeOrigin>, read: DecodeResult<Value>): void {
    // The child was forgotten during its validation.
    if (this.#byPath.get(child.path) !== child) return;
    if (!child.decoder.isBusy) this.#busy.delete(child);
    this.#warner.onDecoded(state.nodes);
    const result = read.kind === "value" ? publishable(read.value, state.from) : read;
    if (result.kind === "value") this.#accept(child, result.value);
    else this.#reject(child, invalidConfig(result.kind === "missing" ? empty : result, state.from));
  }

  #accept(child: Child<Value>, version: ConfigVersion<Value>): void {
    this.#setInvalid(child, undefined);
    const previous = this.versions.get(child.key);
    this.versions.set(child.key, version);
    const type = previous === undefined ? "added" : "updated";
    this.#events.emit("change", createChange(type, child.key, version, previous));
  }

  #reject(child: Child<Value>, invalid: InvalidConfig): void {
    this.#setInvalid(child, invalid);
    this.#warner.onInvalid(child.path, invalid);
    this.#events.emit("invalid", withJson({ ...invalid, key: child.key }));
  }

  #setInvalid({ key, isMisnamed }: Child<Value>, invalid: InvalidConfig | undefined): void {
    setOrDelete(isMisnamed ? this.#invalidNames : this.#invalidData, key, invalid);
    setOrDelete(this.invalid, key, this.#invalidData.get(key) ?? this.#invalidNames.get(key));
  }
}

function undecodable(message: string): Invalid {
  return { kind: "invalid", reason: "undecodable", issues: [{ message, path: [] }] };
}

function setOrDelete(map: Map<string, InvalidConfig>, key: string, invalid: InvalidConfig | undefined): void {
  if (invalid === undefined) map.delete(key);
  else map.set(key, invalid);
}
