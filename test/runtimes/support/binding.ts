import { execFile } from "node:child_process";
import { mkdir, mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { folderOf, type Runtime } from "./runtimes.ts";

const zookeeper = "node_modules/zookeeper";
const client = `${zookeeper}/deps/zookeeper-client-c`;

/**
 * The binding of the package `zookeeper`, compiled for another Node.js version. Only the addon is recompiled; the C
 * client from the installation is reused. The package finds the addon through `ZOOKEEPER_PREBUILD`.
 */
export class NativeBinding implements AsyncDisposable {
  readonly folder: string;

  private constructor(folder: string) {
    this.folder = folder;
  }

  static async compile(runtime: Runtime): Promise<NativeBinding> {
    const folder = await mkdtemp(join(tmpdir(), "quorate-binding-"));
    await mkdir(join(folder, "build/Release"), { recursive: true });
    const headers = [
      `${folderOf(runtime)}/include/node`,
      `${client}/include`,
      `${client}/generated`,
      "node_modules/nan",
    ];
    const args = [
      ..."-w -O0 -std=gnu++20 -fPIC -shared -DNODE_GYP_MODULE_NAME=zookeeper -DBUILDING_NODE_EXTENSION".split(" "),
      ...headers.map((path) => `-I${path}`),
      `${zookeeper}/src/node-zk.cpp`,
      `${client}/.libs/libzookeeper_st.a`,
      "-o",
      join(folder, "build/Release/zookeeper.node"),
    ];
    const binding = new NativeBinding(folder);
    try {
      await promisify(execFile)("g++", args);
    } catch (error) {
      await binding[Symbol.asyncDispose]();
      throw error;
    }
    return binding;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await rm(this.folder, { recursive: true, force: true });
  }
}
