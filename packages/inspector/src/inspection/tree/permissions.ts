import { Permission } from "@quorate/core";

/** The permission letters that `zkCli.sh` uses. */
export const permissionLetters: readonly (readonly [letter: string, bit: number])[] = [
  ["c", Permission.create],
  ["d", Permission.delete],
  ["r", Permission.read],
  ["w", Permission.write],
  ["a", Permission.admin],
];

export function permissionText(perms: number): string {
  const granted = permissionLetters.filter(([, bit]) => (perms & bit) !== 0);
  return granted.map(([letter]) => letter).join("");
}
