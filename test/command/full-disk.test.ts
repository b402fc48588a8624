import { mkdtemp } from "node:fs/promises";
import { join, resolve } from "node:path";
import { connect } from "@quorate/core";
import { Queue } from "@quorate/sync";
import { beforeAll, expect, test } from "vitest";
import { skipWithout } from "../support/process/platform.ts";
import { RunningProcess } from "../support/process/running-process.ts";
import { zookeeperForFile } from "../support/zookeeper.ts";

let options: { readonly connect: string };
let directory: string;
const value = { filler: "x".repeat(30_000) };
const isRoot = process.getuid?.() === 0;

zookeeperForFile(async (zookeeper) => {
  options = { connect: zookeeper.server.connectString };
  directory = await zookeeper.temporaryDirectory();
});

beforeAll(async () => {
  await using client = await connect(options.connect);
  await client.create("/app", JSON.stringify(value));
});

/**
 * Runs a script in a new directory that holds the file `out`. `full` runs the command with a limit on the file size,
 * which cuts a write as a full disk does. `unprivileged` makes file permissions apply to root too.
 */
async function sh(script: string) {
  skipWithout("/proc");
  const command = `"${process.execPath}" "${resolve("packages/quorate/bin/quorate.js")}" "$@" --quiet`;
  const prelude = `
    set -e; cd "${await mkdtemp(join(directory, "files-"))}"; echo previous > out
    export QUORATE_CONNECT=${options.connect}
    quorate() { ${command}; }
    full() { (ulimit -f 8; ${command}); }
    unprivileged() { ${isRoot ? "setpriv --bounding-set=-all --inh-caps=-all" : ""} ${command}; }`;
  return await new RunningProcess("bash", ["-c", `${prelude}\n${script}`]).result;
}

test.each(["export", "get", "config get"])("%s exits with status 8 after a partial write to stdout", async (name) => {
  const stderr = "quorate: cannot write to stdout: EFBIG\n";
  expect(await sh(`full ${name} /app > out`)).toMatchObject({ status: 8, stderr });
});

test("queue take keeps the item and its attempts after a partial write to stdout", async () => {
  await using client = await connect(options.connect);
  const queue = new Queue(client, "/jobs");
  await queue.put(value);
  await queue.put("next");
  expect(await sh("full queue take /jobs > out")).toMatchObject({ status: 8 });
  await using item = await queue.take();
  expect([item.attempts, item.value]).toEqual([1, value]);
});

test.each([
  ["a regular file", "", "out", "out"],
  ["a file of a group", "chmod 640 out", "out", "out"],
  ["a new file", "", "new", "out"],
  ["a symbolic link", "ln -s out link", "link", "link\nout"],
  ["a dangling link", "ln -s new link", "link", "link\nout"],
  ["a hard link", "ln out link", "link", "link\nout"],
])("export -o changes no file if the write to %s fails", async (_, setup, file, files) => {
  const { stdout } = await sh(`${setup}\nfull export /app -o ${file} || echo $?; cat out; ls -A`);
  expect(stdout).toBe(`8\nprevious\n${files}\n`);
});

test.each([
  ["a symbolic link", "mkdir -p a/b; ln -s a/b c; ln -s ../../out c/link; quorate export /app -o c/link"],
  ["a dangling link", "rm out; ln -s out link; quorate export /app -o link; test $(stat -c %a out) = 600"],
  ["a hard link to a longer file", "seq 20000 > out; ln out link; quorate export /app -o link"],
  ["a FIFO", "mkfifo fifo; cat fifo > out & quorate export /app -o fifo; wait"],
  ["a redirected /dev/stdout", "exec 3> out; quorate export /app -o /dev/stdout >&3; test out -ef /dev/fd/3"],
  ["a file in a read-only directory", "chmod 555 .; unprivileged export /app -o out; chmod 755 ."],
])("export -o writes to %s", async (_, script) => {
  const { status, stdout, stderr } = await sh(`${script}; cat out`);
  expect({ status, stderr }).toEqual({ status: 0, stderr: "" });
  expect(JSON.parse(stdout)).toMatchObject({ nodes: [{ data: JSON.stringify(value) }] });
});

test.each(["quorate", "unprivileged"])("export -o keeps the file's owner and mode (%s)", async (command) => {
  const owner = isRoot ? 1234 : process.getuid?.();
  const script = `chown ${owner} out; chmod 666 out; ${command} export /app -o out; stat -c '%u %a' out; ls -A`;
  expect((await sh(script)).stdout).toBe(`${owner} 666\nout\n`);
});

test("export -o keeps the inode, and so the ACL, of a file whose group bits may be an ACL's mask", async () => {
  const script = "chmod 660 out; exec 3< out; quorate export /app -o out; test out -ef /dev/fd/3; grep -c filler out";
  expect(await sh(script)).toMatchObject({ status: 0, stdout: "1\n" });
});

test("export -o does not replace a read-only file", async () => {
  const { stdout } = await sh("chmod 444 out; unprivileged export /app -o out || echo $?; cat out");
  expect(stdout).toBe("8\nprevious\n");
});

test("ensemble config --force keeps the previous file if the write fails", async () => {
  const { stdout } = await sh(`mkdir 1-a; mv out 1-a/zoo.cfg; ulimit -f 0
    quorate ensemble config --server a --out . --force || echo $?; cat 1-a/zoo.cfg`);
  expect(stdout).toBe("8\nprevious\n");
});
