import { connect, digestAcl, openAcl } from "@quorate/core";
import { SharedValue } from "@quorate/sync";
import { simulate } from "@quorate/testing/simulation";
import { expect, it } from "vitest";

it.for([
  ["yields a change that was made during a short denial of reading", "100ms", "b"],
  ["throws NO_AUTH during a long denial of reading", "1m", "NO_AUTH"],
] as const)("SharedValue.watch() %s", ([, denial, expected]) =>
  simulate({ seed: 1 }, async (world) => {
    const { connectString } = world.ensemble({ members: 1 });
    const auth = { scheme: "digest", username: "admin", password: "example" } as const;
    await using admin = await connect(connectString, { logger: false, auth });
    await using client = await connect(connectString, { logger: false });
    await admin.create("/routing", '"a"');
    const seen: unknown[] = [];
    const record = async (): Promise<void> => {
      for await (const { value } of new SharedValue(client, "/routing").watch()) seen.push(value);
    };
    record().catch(({ code }: { code: string }) => seen.push(code));
    await world.run("1s");
    await admin.setAcl("/routing", [digestAcl("admin", "example")]);
    await admin.set("/routing", '"b"');
    await world.run(denial);
    await admin.setAcl("/routing", openAcl);
    await world.run("1m");
    expect(seen).toEqual(["a", expected]);
  }),
);
