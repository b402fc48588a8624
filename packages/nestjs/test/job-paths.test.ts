import { Module } from "@nestjs/common";
import { LazyModuleLoader } from "@nestjs/core";
import { RunAsLeader, RunOnSchedule, WithLock } from "@quorate/nestjs";
import { expect, test } from "vitest";
import { contenders, eventually, gate, quorate, server, start } from "./support.ts";

class Leader {
  @RunAsLeader("/job")
  lead(): void {}
}

class Scheduled {
  @RunOnSchedule("/job", { every: "1h" })
  tick(): void {}
}

class Locked {
  @WithLock("/job")
  async update(): Promise<void> {}
}

class LockedLeader {
  @RunAsLeader("/job")
  @WithLock("/job")
  async lead(): Promise<void> {}
}

const invalid = (text: string) => ({ code: "INVALID_ARGUMENT", message: expect.stringContaining(text) });

test.each([
  ["Leader.lead and Mail.lead", [Leader, class Mail extends Leader {}]],
  ["Scheduled.tick and Mail.tick", [Scheduled, class Mail extends Scheduled {}]],
  ["Leader.lead and Scheduled.tick", [Leader, Scheduled]],
  ["Leader.lead and Locked.update", [Locked, Leader]],
  ["Scheduled.tick and Mail.update", [Scheduled, class Mail extends Locked {}]],
  ["LockedLeader.lead and its @WithLock()", [LockedLeader]],
])("startup fails and closes the client if %s have one path", async (names, providers) => {
  await expect(start({ providers })).rejects.toMatchObject(invalid(`${names} have the same path /job`));
  expect(server.leaks().sessions).toHaveLength(1);
});

test.each([
  [{ cron: "0 9 * * *", timeZone: "BST" }, "Europe/London"],
  [{ cron: "0 9 * * ? *" }, "not a year at the end"],
])("startup fails if @RunOnSchedule() has the spec %o", async (spec, remedy) => {
  class Report {
    @RunOnSchedule("/job", spec)
    async send(): Promise<void> {}
  }
  await expect(start({ providers: [Report] })).rejects.toMatchObject(invalid(remedy));
});

test("startup accepts a leader at the path of a locked method that is overridden without a lock", async () => {
  class Unlocked extends Locked {
    override async update(): Promise<void> {}
  }
  await start({ providers: [Leader, Unlocked] });
  await eventually(() => expect(contenders("/job")).toHaveLength(1));
});

@Module({ providers: [Leader] })
class LeaderModule {}

@Module({ providers: [Scheduled] })
class ScheduledModule {}

test.each([
  ["Leader.lead", Leader, LeaderModule],
  ["Scheduled.tick", Scheduled, ScheduledModule],
])("startup fails and advises one module if two modules list the provider of %s", async (name, provider, module) => {
  await expect(start({ imports: [quorate(), module], providers: [provider] })).rejects.toMatchObject(
    invalid(`${name} has the path /job in two instances of its class; list the provider in one module`),
  );
});

@Module({ imports: [LeaderModule] })
class ImportingModule {}

@Module({})
class PlainModule {}

test.each([
  ["a leader method", LeaderModule, "Leader.lead"],
  ["a scheduled method", ScheduledModule, "Scheduled.tick"],
  ["an import with a leader method", ImportingModule, "Leader.lead"],
])("each load() of a lazy module with %s rejects, and other modules still load", async (_, module, name) => {
  const loader = (await start({})).get(LazyModuleLoader);
  await expect(loader.load(() => module)).rejects.toMatchObject(invalid(name));
  await expect(loader.load(() => module)).rejects.toMatchObject(invalid(name));
  await loader.load(() => PlainModule);
  expect(contenders("/job")).toEqual([]);
});

test("a load() that a provider's factory has started rejects if it ends after the startup", async () => {
  const started = gate();
  const useFactory = (loader: LazyModuleLoader) => ({
    loading: loader.load(() => started.opened.then(() => LeaderModule)),
  });
  const app = await start({ providers: [{ provide: "plugins", inject: [LazyModuleLoader], useFactory }] });
  started.open();
  await expect(app.get("plugins").loading).rejects.toMatchObject(invalid("Leader.lead"));
});

test("load() accepts a lazy module that imports a module whose leader method already runs", async () => {
  const app = await start({ imports: [quorate(), LeaderModule] });
  await app.get(LazyModuleLoader).load(() => ImportingModule);
  await eventually(() => expect(contenders("/job")).toHaveLength(1));
});
