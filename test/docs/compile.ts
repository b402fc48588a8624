import { spawnSync } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import type { CodeBlock } from "./documents.ts";

export interface TsConfig {
  readonly extends?: string;
  readonly compilerOptions?: object;
}

/** The repository's settings, but with the built declarations, so that the compiler does not check the sources too. */
export const builtConfig: TsConfig = { extends: "../tsconfig.base.json", compilerOptions: { customConditions: [] } };

/**
 * Type-checks each block as its own module, and returns the errors with their document and line.
 *
 * @param config default: the repository's settings
 */
export function typeErrors(blocks: readonly CodeBlock[], config?: TsConfig): string[] {
  using directory = new BlockDirectory(blocks);
  return directory.tsc({ noEmit: true }, config).map((message) =>
    message.replace(/^\S*block-(\d+)\.ts\((\d+),/, (_, index: string, line: string) => {
      const block = blocks[Number(index)];
      return block === undefined ? message : `${block.path}:${block.line + Number(line) - 1} (column `;
    }),
  );
}

/** The blocks, compiled to JavaScript files. Disposing of this object deletes the files. */
export class CompiledBlocks implements Disposable {
  readonly #directory: BlockDirectory;

  constructor(blocks: readonly CodeBlock[]) {
    this.#directory = new BlockDirectory(blocks);
    const errors = this.#directory.tsc({ noCheck: true, noResolve: true });
    if (errors.length > 0) throw new Error(errors.join("\n"));
  }

  fileOf(block: CodeBlock): string {
    return this.#directory.fileOf(block, "js");
  }

  [Symbol.dispose](): void {
    this.#directory[Symbol.dispose]();
  }
}

class BlockDirectory implements Disposable {
  readonly #blocks: readonly CodeBlock[];
  // Inside the repository, so that the packages resolve as they do for its sources.
  readonly #path = mkdtempSync(resolve("test-results-docs-"));

  constructor(blocks: readonly CodeBlock[]) {
    this.#blocks = blocks;
    for (const block of blocks) writeFileSync(this.fileOf(block, "ts"), block.code);
    writeFileSync(join(this.#path, "package.json"), JSON.stringify({ private: true, type: "module" }));
  }

  fileOf(block: CodeBlock, extension: "ts" | "js"): string {
    return join(this.#path, `block-${this.#blocks.indexOf(block)}.${extension}`);
  }

  /** Compiles all blocks, and returns the compiler's messages. */
  tsc(options: Readonly<Record<string, boolean>>, base: TsConfig = { extends: "../tsconfig.base.json" }): string[] {
    const without = { composite: false, isolatedDeclarations: false, declaration: false, declarationMap: false };
    const loose = { ...without, sourceMap: false, noUnusedLocals: false };
    // NestJS needs legacy decorators.
    const compilerOptions = { ...base.compilerOptions, ...loose, experimentalDecorators: true, ...options };
    const config = { ...base, compilerOptions, include: ["*.ts"] };
    writeFileSync(join(this.#path, "tsconfig.json"), JSON.stringify(config));
    const tsc = resolve("node_modules/typescript/bin/tsc");
    // Each thread would resolve the same declarations again, which doubles the CPU time.
    const args = [tsc, "-p", this.#path, "--pretty", "false", "--singleThreaded"];
    const { stdout, stderr } = spawnSync(process.execPath, args, { encoding: "utf8" });
    return `${stdout}${stderr}`.split("\n").filter(Boolean);
  }

  [Symbol.dispose](): void {
    rmSync(this.#path, { recursive: true });
  }
}
