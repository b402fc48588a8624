import type { JSX } from "preact";
import { type Advice, commandLine } from "../advice.ts";
import { showNotice } from "./changes.tsx";
import { commandOptions } from "./state.ts";

interface AdviceProps {
  readonly advice: Advice;
  readonly class: "muted" | "trouble";
}

/** A paragraph of advice. Each command is shown as code, with a button that copies it. */
export function AdviceText({ advice, class: style }: AdviceProps): JSX.Element {
  const prefix = ["quorate", ...commandOptions.value];
  return (
    <p class={style}>
      {advice.map((part, index) =>
        typeof part === "string" ? part : <Command key={index} line={commandLine(part, prefix)} />,
      )}
    </p>
  );
}

function Command({ line }: { readonly line: string }): JSX.Element {
  // Each word is an element, so that a line does not break inside an option or at an escaped space.
  const words: readonly string[] = line.match(/(?:\\.|[^ \\])+/gsu) ?? [];
  return (
    <span class="command">
      <code>{words.flatMap((word, index) => [index > 0 && " ", <span key={index}>{word}</span>])}</code>
      <button type="button" class="small" onClick={() => void copy(line)}>
        Copy
      </button>
    </span>
  );
}

async function copy(line: string): Promise<void> {
  try {
    await navigator.clipboard.writeText(line);
    showNotice("Copied the command.");
  } catch {
    // A page that is served over plain HTTP has no clipboard, except on loopback.
    showNotice("The browser denies access to the clipboard. Click the command to select it, and copy it yourself.");
  }
}
