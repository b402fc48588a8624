import { type Signal, signal, useSignal } from "@preact/signals";
import type { ComponentChildren, JSX } from "preact";
import { useEffect, useRef } from "preact/hooks";
import type { Change } from "../view.ts";
import { server } from "./server.ts";
import { allowChanges } from "./state.ts";

/** A change and the text of its confirmation dialog. */
export interface Confirmation {
  readonly title: string;
  /** Explains the effect of the change. */
  readonly text: string;
  /** Shown below the text, such as a diff. */
  readonly details?: ComponentChildren;
  /** The label of the confirm button. */
  readonly verb: string;
  readonly change: Change;
  /** Set if the change cannot be undone. */
  readonly isDestructive?: boolean;
  readonly done?: () => void;
}

const confirmation: Signal<Confirmation | undefined> = signal(undefined);

export function confirmChange(about: Confirmation): void {
  confirmation.value = about;
}

interface ButtonProps extends Confirmation {
  readonly children: ComponentChildren;
}

/** Opens the confirmation dialog. Rendered only if the inspector allows changes. */
export function ChangeButton({ children, ...about }: ButtonProps): JSX.Element | null {
  if (!allowChanges.value) return null;
  return (
    <button type="button" class={about.isDestructive ? "small danger" : "small"} onClick={() => confirmChange(about)}>
      {children}
    </button>
  );
}

/** The dialog that confirms each change. */
export function ChangeDialog(): JSX.Element | null {
  const about = confirmation.value;
  return about === undefined ? null : <Dialog key={about} {...about} />;
}

function Dialog({ title, text, details, verb, change, isDestructive, done }: Confirmation): JSX.Element {
  const dialog = useRef<HTMLDialogElement>(null);
  const isBusy = useSignal(false);
  const failure = useSignal("");
  useEffect(() => dialog.current?.showModal(), []);

  const submit = async (): Promise<void> => {
    isBusy.value = true;
    failure.value = "";
    try {
      await server.change(change);
      dialog.current?.close();
      done?.();
    } catch (error) {
      failure.value = (error as Error).message;
      isBusy.value = false;
    }
  };

  return (
    <dialog ref={dialog} aria-labelledby="question" onClose={() => (confirmation.value = undefined)}>
      <h2 id="question">{title}</h2>
      <p>{text}</p>
      {details}
      {failure.value !== "" && (
        <p class="trouble" role="alert">
          Failed: {failure.value}
        </p>
      )}
      <div class="buttons">
        <button type="button" onClick={() => dialog.current?.close()}>
          Cancel
        </button>
        <button
          type="button"
          class={isDestructive ? "main danger" : "main"}
          disabled={isBusy.value}
          onClick={() => void submit()}
        >
          {verb}
        </button>
      </div>
    </dialog>
  );
}
