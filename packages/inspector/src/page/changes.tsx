import { type Signal, signal, useSignal } from "@preact/signals";
import type { ComponentChildren, JSX } from "preact";
import { useEffect, useRef } from "preact/hooks";
import type { Change } from "../view.ts";
import { isStale } from "./feed.ts";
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

export const disabledReason = "Changes are disabled until the connection is restored.";

interface ActionProps {
  readonly type?: "button" | "submit";
  readonly class: string;
  readonly disabled?: boolean;
  readonly onClick?: () => void;
  readonly children: ComponentChildren;
}

/** A button that leads to a change. It is disabled during an outage, when the page may show an outdated state. */
export function ActionButton({ type = "button", disabled = false, ...rest }: ActionProps): JSX.Element {
  return (
    <button
      {...rest}
      type={type}
      disabled={disabled || isStale.value}
      title={isStale.value ? disabledReason : undefined}
    />
  );
}

interface ButtonProps extends Confirmation {
  readonly children: ComponentChildren;
}

/** Opens the confirmation dialog. Rendered only if the inspector allows changes. */
export function ChangeButton({ children, ...about }: ButtonProps): JSX.Element | null {
  if (!allowChanges.value) return null;
  return (
    <ActionButton class={about.isDestructive ? "small danger" : "small"} onClick={() => confirmChange(about)}>
      {children}
    </ActionButton>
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
      {isStale.value && (
        <p class="trouble" role="alert">
          {disabledReason}
        </p>
      )}
      <div class="buttons">
        <button type="button" onClick={() => dialog.current?.close()}>
          Cancel
        </button>
        <ActionButton
          class={isDestructive ? "main danger" : "main"}
          disabled={isBusy.value}
          onClick={() => void submit()}
        >
          {verb}
        </ActionButton>
      </div>
    </dialog>
  );
}
