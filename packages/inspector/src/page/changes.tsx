import { type Signal, signal, useSignal } from "@preact/signals";
import type { ComponentChildren, JSX } from "preact";
import { useEffect, useRef } from "preact/hooks";
import type { Change } from "../view.ts";
import { isStale } from "./feed.ts";
import { ConflictError, describeFailedChange, isOutcomeUnknown, server } from "./server.ts";
import { allowChanges, chroot } from "./state.ts";

/** A change and the text of its confirmation dialog. */
export interface Confirmation {
  readonly title: string;
  /** Explains the effect of the change. */
  readonly text: string;
  /** Shown below the text, such as a diff. */
  readonly details?: ComponentChildren;
  /** The label of the confirm button. */
  readonly verb: string;
  /** States what was shown, so that it succeeds only if it has exactly the effect that `text` explains. */
  readonly change: Change;
  /** Reported after the change has succeeded. */
  readonly outcome: string;
  /** Set if the change cannot be undone. */
  readonly isDestructive?: boolean;
  readonly done?: () => void;
  /** Checks, after a conflict, whether the state is already the wanted one. If so, it resolves with the text to report. */
  readonly alreadyMade?: (() => Promise<string | undefined>) | undefined;
  /** Shows the change again for the current state, after a conflict. */
  readonly review?: () => void;
}

const confirmation: Signal<Confirmation | undefined> = signal(undefined);

/** The outcome of the last change, for a while. */
const notice: Signal<string> = signal("");
const noticeMs = 8_000;

/** The changes whose outcome is unknown. Such a change can conflict with the next one that expects the same state. */
const uncertain = new Set<string>();
const ownConflict = "Not applied this time, because the state has changed. Your earlier attempt may have changed it.";

export function showNotice(text: string): void {
  notice.value = text;
}

export function confirmChange(about: Confirmation): void {
  notice.value = "";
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
  const latest = useRef<Confirmation | undefined>(about);
  latest.current = about;
  useEffect(() => () => void (latest.current = undefined), []);
  const ask = (): void => {
    // By now the button may be gone, or may offer the opposite change.
    if (latest.current?.verb === about.verb) confirmChange({ ...latest.current, review: ask });
    else showNotice("Nothing to review: the change is already made, or the page no longer offers it.");
  };
  if (!allowChanges.value) return null;
  return (
    <ActionButton class={about.isDestructive ? "small danger" : "small"} onClick={ask}>
      {children}
    </ActionButton>
  );
}

/** The dialog that confirms each change. */
export function ChangeDialog(): JSX.Element | null {
  const about = confirmation.value;
  return about === undefined ? null : <Dialog key={about} about={about} />;
}

export function ChangeNotice(): JSX.Element {
  const text = notice.value;
  useEffect(() => {
    const timer = setTimeout(() => (notice.value = ""), noticeMs);
    return () => clearTimeout(timer);
  }, [text]);
  return (
    <div class="notice" aria-live="polite">
      {text !== "" && <p>{text}</p>}
    </div>
  );
}

/** Identifies a change by its kind, its item and the state that it expects, whatever text it writes. */
function targetOf(change: Change): string {
  return JSON.stringify(change.do === "edit-config" ? [change.do, change.path, change.mzxid] : change);
}

function Dialog({ about }: { readonly about: Confirmation }): JSX.Element {
  const { title, text, details, verb, change, outcome, isDestructive, done, alreadyMade, review } = about;
  const target = targetOf(change);
  const cancel = useRef<HTMLButtonElement>(null);
  const dialog = useRef<HTMLDialogElement>(null);
  const isBusy = useSignal(false);
  const failure = useSignal<Error | undefined>(undefined);
  const isConflict = failure.value instanceof ConflictError;
  const describe = (error: Error): string =>
    error instanceof ConflictError && uncertain.has(target) ? ownConflict : describeFailedChange(error);
  useEffect(() => {
    dialog.current?.showModal();
    cancel.current?.focus({ preventScroll: true });
  }, []);
  const onClose = (): void => {
    if (confirmation.value === about) confirmation.value = undefined;
  };

  /** Resolves with the text to report. */
  const send = async (): Promise<string> => {
    try {
      const { warning } = await server.change(change);
      return warning === undefined ? outcome : `${outcome} Warning: ${warning}.`;
    } catch (error) {
      if (isOutcomeUnknown(error)) uncertain.add(target);
      const made = error instanceof ConflictError ? await alreadyMade?.() : undefined;
      if (made === undefined) throw error;
      return made;
    }
  };

  const submit = async (): Promise<void> => {
    isBusy.value = true;
    failure.value = undefined;
    try {
      notice.value = await send();
      uncertain.delete(target);
      dialog.current?.close();
      done?.();
    } catch (error) {
      failure.value = error as Error;
      isBusy.value = false;
      cancel.current?.focus();
      // The user may have closed the dialog while the request was in flight.
      if (dialog.current?.open !== true) notice.value = describe(failure.value);
    }
  };

  return (
    <dialog ref={dialog} aria-labelledby="question" onClose={onClose}>
      <h2 id="question">{title}</h2>
      {chroot.value !== "" && <p class="path">chroot {chroot.value}</p>}
      <p>{text}</p>
      {details}
      {failure.value !== undefined && (
        <p class="trouble" role="alert">
          {describe(failure.value)}
        </p>
      )}
      {isStale.value && (
        <p class="trouble" role="alert">
          {disabledReason}
        </p>
      )}
      <div class="buttons">
        <button ref={cancel} type="button" onClick={() => dialog.current?.close()}>
          Cancel
        </button>
        {isConflict ? (
          <ActionButton
            class="main"
            onClick={() => {
              dialog.current?.close();
              uncertain.delete(target);
              review?.();
            }}
          >
            Review again
          </ActionButton>
        ) : (
          <ActionButton
            class={isDestructive ? "main danger" : "main"}
            disabled={isBusy.value}
            onClick={() => void submit()}
          >
            {verb}
          </ActionButton>
        )}
      </div>
    </dialog>
  );
}
