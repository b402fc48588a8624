import { quoteWord } from "@quorate/inspector/parts";
import { expect, test } from "vitest";
import { scanLine, translateZkCli, wordsOf } from "../../../src/commands/shell/words.ts";

test.each([
  ["", []],
  ["  ls   /a ", ["ls", "/a"]],
  ["set /a '{\"b\": 1}'", ["set", "/a", '{"b": 1}']],
  ['set /a "it\'s \\"so\\" \\n"', ["set", "/a", 'it\'s "so" \\n']],
  ["get /two\\ words", ["get", "/two words"]],
  ["set /a ''", ["set", "/a", ""]],
  ["set /a b'c'\"d\"", ["set", "/a", "bcd"]],
  ["ls / # all of it", ["ls", "/"]],
  ["get /a#b", ["get", "/a#b"]],
  ["# nothing", []],
  ["echo $HOME * | x", ["echo", "$HOME", "*", "|", "x"]],
])("wordsOf() splits %j like a POSIX shell, without expansion", (line, words) => {
  expect(wordsOf(line)).toEqual(words);
});

test.each(["get '/a", 'get "/a\\"', "get /a\\"])("wordsOf() rejects the unterminated line %j", (line) => {
  expect(() => wordsOf(line)).toThrow("unterminated quote");
});

test("a quoted word parses back unchanged", () => {
  for (const word of ["/plain-1", "two words", "it's", '"', "a\\b", "$(x)", "#x", "ä😀", "a;b&c"]) {
    expect(wordsOf(`get ${quoteWord(word)} x`)).toEqual(["get", word, "x"]);
  }
  expect(quoteWord("/plain-1")).toBe("/plain-1");
});

test("scanLine() returns the last word and its position, even inside quotes", () => {
  expect(scanLine("get /co")).toMatchObject({ words: ["get"], last: { text: "/co", start: 4 } });
  expect(scanLine("get ")).toMatchObject({ words: ["get"], last: { text: "", start: 4 } });
  expect(scanLine('get "/two wo')).toMatchObject({ words: ["get"], last: { text: "/two wo", start: 4 } });
});

test.each([
  [
    ["deleteall", "/a"],
    ["delete", "--recursive", "/a"],
  ],
  [
    ["delete", "-v", "3", "/a"],
    ["delete", "--version", "3", "/a"],
  ],
  [
    ["create", "-e", "-s", "/a", "x"],
    ["create", "-e", "-s", "/a", "x"],
  ],
  [
    ["create", "-c", "/a"],
    ["create", "--container", "/a"],
  ],
  [
    ["getAcl", "/a"],
    ["acl", "/a"],
  ],
  [["exit"], ["quit"]],
  [["constructor"], ["constructor"]],
])("the zkCli.sh command %j translates to %j", (words, here) => {
  expect(translateZkCli(words)).toEqual(here);
});

test("an unsupported zkCli.sh command is rejected with an alternative", () => {
  expect(() => translateZkCli(["setAcl", "/a", "x"])).toThrow("setAcl is not supported; use acl <path> --set <acl>");
});
