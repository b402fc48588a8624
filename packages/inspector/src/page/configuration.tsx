import { useSignal } from "@preact/signals";
import type { JSX } from "preact";
import type { ConfigItem, ConfigVersion } from "../view.ts";
import { ChangeButton, confirmChange } from "./changes.tsx";
import { counted } from "./format.ts";
import { isJsonLine, minify, prettyPrint } from "./json-text.ts";
import { linesBetween } from "./line-diff.ts";
import { useLoaded } from "./loaded.ts";
import { PathLink, Time } from "./parts.tsx";
import { linkTo, route } from "./route.ts";
import { server } from "./server.ts";
import { allowChanges, listOf } from "./state.ts";

/** Lists all configurations, and the versions of the selected one. */
export function Configuration(): JSX.Element {
  const all = listOf("config").value;
  const { path = all[0]?.path } = route.value;
  const selected = all.find((one) => one.path === path);
  return (
    <>
      <h1>Configuration</h1>
      {all.length === 0 && <p class="muted">No configuration found, or the inspector has no read permission.</p>}
      <div class="halves narrow-first">
        <nav aria-label="Configurations">
          <ul class="rows children">
            {all.map((one) => (
              <li key={one.path}>
                <a class="path" href={linkTo("config", one.path)} aria-current={one === selected ? "page" : undefined}>
                  {one.path}
                </a>
              </li>
            ))}
          </ul>
        </nav>
        {selected !== undefined && <History key={selected.path} config={selected.item.value} />}
      </div>
    </>
  );
}

function History({ config }: { readonly config: ConfigItem }): JSX.Element {
  const { path, version, changedMs } = config;
  const { value, failure } = useLoaded(`${path} ${version} ${changedMs}`, () => server.versions(path));
  const chosen = useSignal<string | undefined>(undefined);
  const isEdited = useSignal(false);
  const versions = value.value ?? [];
  const [newest] = versions;
  const index = Math.max(
    0,
    versions.findIndex((one) => keyOf(one) === chosen.value),
  );
  const selected = versions[index];
  return (
    <section aria-labelledby="config-title">
      <h2 id="config-title">
        <PathLink path={path} />
        {allowChanges.value && newest !== undefined && newest.truncated !== true && !isEdited.value && (
          <button type="button" class="small" onClick={() => (isEdited.value = true)}>
            Edit…
          </button>
        )}
      </h2>
      {failure.value !== undefined && <p class="trouble">{failure.value}</p>}
      {isEdited.value && newest !== undefined ? (
        <Editor path={path} newest={newest} close={() => (isEdited.value = false)} />
      ) : (
        <>
          <ul class="versions" aria-label="Versions">
            {versions.map((one) => (
              <li key={keyOf(one)}>
                <button type="button" aria-pressed={one === selected} onClick={() => (chosen.value = keyOf(one))}>
                  <strong>{one.version}</strong> <Time at={one.atMs} />
                </button>
              </li>
            ))}
          </ul>
          {selected !== undefined && newest !== undefined && (
            <>
              <Difference before={versions[index + 1]} after={selected} />
              {selected !== newest && (
                <p>
                  <ChangeButton
                    title={`Roll back to version ${selected.version}?`}
                    text={`This writes the content of version ${selected.version} to ${path} as a new version. Every process that watches it applies the change immediately.`}
                    verb="Roll back"
                    change={{ do: "roll-back-config", path, version: selected.version, mzxid: selected.mzxid }}
                    done={() => (chosen.value = undefined)}
                  >
                    Roll back to version {selected.version}…
                  </ChangeButton>
                </p>
              )}
            </>
          )}
        </>
      )}
    </section>
  );
}

/** The number alone repeats if the znode was recreated. */
function keyOf({ version, mzxid }: ConfigVersion): string {
  return `${version} ${mzxid}`;
}

/** Limits the size of the DOM, in which each changed line is an element. */
const maxShownLines = 50_000;

interface DifferenceProps {
  readonly before: ConfigVersion | undefined;
  readonly after: ConfigVersion;
}

/** The full text, as a diff against the previous version. */
function Difference({ before, after }: DifferenceProps): JSX.Element {
  const lines = linesBetween(prettyPrint((before ?? after).text), prettyPrint(after.text));
  const isTruncated = after.truncated === true || before?.truncated === true || lines.length > maxShownLines;
  const [added, removed] = ["+", "-"].map((sign) => lines.filter((line) => line.startsWith(sign)).length);
  return (
    <>
      <p class="muted">
        {before === undefined
          ? `version ${after.version}, the oldest in the history`
          : `version ${after.version}: ${counted(added ?? 0, "line")} added, ${removed} removed since version ${before.version}`}
      </p>
      {isTruncated && <p class="trouble">The text is too long to show in full.</p>}
      <pre class="difference" tabIndex={0}>
        {lines.slice(0, maxShownLines).map((line, index) => {
          const sign = line[0];
          const text = `${line}\n`;
          if (sign === "+") return <ins key={index}>{text}</ins>;
          return sign === "-" ? <del key={index}>{text}</del> : text;
        })}
      </pre>
    </>
  );
}

interface EditorProps {
  readonly path: string;
  readonly newest: ConfigVersion;
  readonly close: () => void;
}

function Editor({ path, newest, close }: EditorProps): JSX.Element {
  // Pin the base version, so that the servers reject this edit if another version is written in the meantime.
  const base = useSignal(newest).value;
  const before = prettyPrint(base.text);
  const text = useSignal(before);
  const changed = linesBetween(before, text.value).filter((line) => !line.startsWith(" ")).length;
  const save = (): void =>
    confirmChange({
      title: `Save a new version of ${path}?`,
      text: `${counted(changed, "line")} of version ${base.version} changed. Every process that watches this configuration applies the change immediately.`,
      verb: "Save",
      change: {
        do: "edit-config",
        path,
        text: isJsonLine(base.text) ? minify(text.value) : text.value,
        version: base.version,
        mzxid: base.mzxid,
      },
      done: close,
    });
  return (
    <form
      onSubmit={(event) => {
        event.preventDefault();
        save();
      }}
    >
      <textarea
        aria-label={`Text of ${path}`}
        spellcheck={false}
        value={text.value}
        rows={Math.min(30, text.value.split("\n").length + 2)}
        onInput={({ currentTarget }) => (text.value = currentTarget.value)}
      />
      {newest !== base && <p class="trouble">Version {newest.version} was saved while you were editing.</p>}
      <div class="buttons">
        <button type="button" onClick={close}>
          Cancel
        </button>
        <button type="submit" class="main" disabled={text.value === before}>
          Save…
        </button>
      </div>
    </form>
  );
}
