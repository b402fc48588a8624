import { expect, test } from "vitest";
import { parse } from "yaml";
import * as z from "zod";
import { edited } from "../support/edited.ts";
import { randomYamlEdit } from "../support/yaml-edits.ts";

const customTags = [{ tag: "!env", resolve: (name: string) => `the variable ${name}` }];
const read = (text: string): unknown => parse(text, { version: "1.1", mapAsMap: true, intAsBigInt: true, customTags });

test("edit() leaves every untouched value as a YAML 1.1 reader read it before", async () => {
  for (let seed = 1; seed <= 150; seed++) {
    const { text, change, expected } = randomYamlEdit(seed);
    const result = (await edited("yaml", text, change, z.unknown())) ?? text;
    expect(read(result), `seed ${seed}:\n${text}\n${result}`).toEqual(read(expected));
  }
});
