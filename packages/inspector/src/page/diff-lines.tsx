import type { JSX } from "preact";
import { counted } from "./format.ts";

/** Limits the size of the DOM, in which each changed line is an element. */
const maxShownLines = 50_000;

interface DiffLinesProps {
  /** As `linesBetween()` returns them. */
  readonly lines: readonly string[];
  readonly isTruncated?: boolean;
}

export function DiffLines({ lines, isTruncated = false }: DiffLinesProps): JSX.Element {
  return (
    <>
      {(isTruncated || lines.length > maxShownLines) && <p class="trouble">The text is too long to show in full.</p>}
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

/** As in `1 line added, 2 removed`. */
export function summaryOf(lines: readonly string[]): string {
  const count = (sign: string): number => lines.filter((line) => line.startsWith(sign)).length;
  return `${counted(count("+"), "line")} added, ${count("-")} removed`;
}
