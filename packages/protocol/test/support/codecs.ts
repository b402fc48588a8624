import * as protocol from "../../src/index.ts";
import { Reader, Writer } from "../../src/jute.ts";

/** A codec of any type. */
export interface AnyCodec {
  read(reader: Reader): unknown;
  write(writer: Writer, value: never): void;
}

export interface AnyRecordCodec extends AnyCodec {
  readonly name: string;
  readonly fields: Readonly<Record<string, AnyCodec>>;
}

function isRecordCodec(value: unknown): value is AnyRecordCodec {
  return typeof value === "object" && value !== null && "fields" in value && "read" in value;
}

/** Every exported record codec by its ZooKeeper name, collected automatically so that none is missed. */
export const recordCodecs: ReadonlyMap<string, AnyRecordCodec> = new Map(
  (Object.values(protocol) as unknown[]).filter(isRecordCodec).map((codec) => [codec.name, codec]),
);

/** Every codec that decodes network input. */
export const readers: ReadonlyMap<string, AnyCodec> = new Map<string, AnyCodec>([
  ...recordCodecs,
  ...Object.entries(protocol.operations).flatMap(([op, { request, reply }]): [string, AnyCodec][] => [
    [`${op} request`, request],
    [`${op} reply`, reply],
  ]),
]);

export function decode(codec: AnyCodec, bytes: Uint8Array): unknown {
  return codec.read(new Reader(bytes));
}

export function encode(codec: AnyCodec, value: unknown): Buffer {
  const writer = new Writer(16);
  codec.write(writer, value as never);
  return writer.take();
}
