import { fileURLToPath } from "node:url";
import { Actors } from "./actors.ts";
import { PeerProcess } from "./peer-process.ts";

const script = fileURLToPath(new URL("../python/peer.py", import.meta.url));

/** Starts the kazoo peer with the system's interpreter, for which kazoo is installed. Writes no bytecode files. */
export function startKazoo(): Actors {
  return new Actors(new PeerProcess("/usr/bin/python3", ["-B", script]));
}
