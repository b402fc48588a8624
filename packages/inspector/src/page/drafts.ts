import { computed, type ReadonlySignal, type Signal, signal } from "@preact/signals";
import type { ConfigFormat, ConfigVersion } from "../view.ts";
import { prettyPrint } from "./json-text.ts";

/** The state of an open editor. It outlives the editor's component, and the znode. */
export interface Draft {
  /** The version that the text replaces. The servers reject the edit if another version was written since. */
  readonly base: Signal<ConfigVersion>;
  readonly text: Signal<string>;
  /** Undefined selects the detected format. */
  readonly format: Signal<ConfigFormat | undefined>;
  readonly keepsHistory: Signal<boolean>;
  readonly isUnsaved: ReadonlySignal<boolean>;
}

/** The drafts by path. They may hold secrets, so they are never put into the browser's storage. */
export const drafts: Signal<ReadonlyMap<string, Draft>> = signal(new Map());

export const hasUnsavedText: ReadonlySignal<boolean> = computed(() =>
  [...drafts.value.values()].some(({ isUnsaved }) => isUnsaved.value),
);

/** The text of a version as the editor shows it. A `<textarea>` turns every line ending into LF. */
export function editableText({ text }: ConfigVersion): string {
  return prettyPrint(text).replace(/\r\n?/g, "\n");
}

export function openDraft(path: string, version: ConfigVersion): void {
  const base = signal(version);
  const text = signal(editableText(version));
  drafts.value = new Map(drafts.value).set(path, {
    base,
    text,
    format: signal(undefined),
    keepsHistory: signal(false),
    isUnsaved: computed(() => text.value !== editableText(base.value)),
  });
}

export function closeDraft(path: string): void {
  drafts.value = new Map([...drafts.value].filter(([other]) => other !== path));
}

/** Makes the browser ask before it reloads, leaves or closes a page that has unsaved text. */
export function guardUnsavedText(): void {
  addEventListener("beforeunload", (event) => {
    if (hasUnsavedText.value) event.preventDefault();
  });
}
