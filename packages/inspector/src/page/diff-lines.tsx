import type { JSX } from "preact";

/** Limits the size of the DOM, in which each changed line is an element. */
const maxShownLines = 50_000;

interface DiffLinesProps {
  /** As `linesBetween()` returns them. */
  readonly lines: readonly string[];
  readonly isTruncated?: boolean;
  /** Off in a dialog, where the first focus belongs to the Cancel button. */
  readonly isTabStop?: boolean;
}

export function DiffLines({ lines, isTruncated = false, isTabStop = false }: DiffLinesProps): JSX.Element {
  return (
    <>
      {(isTruncated || lines.length > maxShownLines) && <p class="trouble">The text is too long to show in full.</p>}
      <pre class="difference" tabIndex={isTabStop ? 0 : undefined}>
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
