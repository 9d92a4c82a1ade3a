/** Erases a terminal's current line. */
export const CLEAR_LINE = '\r\x1b[K';

/** Overwrites the current line. Truncates the text, because a wrapped line could not be erased. */
export function drawStatusLine(text: string): void {
  process.stderr.write(CLEAR_LINE + text.slice(0, (process.stderr.columns || 80) - 1));
}

/** Prints a line to stderr, in place of any status line. */
export function printToStderr(line: string): void {
  process.stderr.write(`${process.stderr.isTTY ? CLEAR_LINE : ''}${line}\n`);
}

/** The values of `--output`. */
export const OUTPUT_FORMATS = ['table', 'json', 'yaml', 'raw'] as const;
export type OutputFormat = (typeof OUTPUT_FORMATS)[number];

/** Renderings of a result other than JSON and YAML. Only the selected one is called. */
export interface Views {
  /** Human-readable output; the default on a terminal. */
  readonly table?: () => string;
  /** The warnings that `table` contains. They go to stderr if the table is not printed. */
  readonly warnings?: readonly string[];
  /** Plain lines for shell scripts. If defined, this is the default everywhere. */
  readonly text?: () => string | Uint8Array;
  /** The exact bytes, with no trailing newline. */
  readonly raw?: () => string | Uint8Array;
}

/** Quotes for YAML 1.1, which most parsers implement: there a bare `no` is false and 1:30 is 90. */
async function toYaml(value: unknown): Promise<string> {
  const { stringify } = (await import('yaml')).default;
  return stringify(value, { compat: 'yaml-1.1' });
}

const toJson = (value: unknown, isTerminal: boolean): string =>
  `${JSON.stringify(value, null, isTerminal ? 2 : undefined)}\n`;

const withNewline = (view: string | Uint8Array): string | Uint8Array =>
  typeof view === 'string' && view !== '' && !view.endsWith('\n') ? `${view}\n` : view;

/** Renders a result in the requested format, falling back to JSON. */
export async function render(
  value: unknown,
  views: Views,
  format: OutputFormat | undefined,
  isTerminal: boolean,
): Promise<string | Uint8Array> {
  switch (format) {
    case 'json':
      return toJson(value, isTerminal);
    case 'yaml':
      return toYaml(value);
    case 'raw':
      return views.raw?.() ?? withNewline(views.text?.() ?? toJson(value, false));
    case 'table': {
      const view = views.table ?? views.text;
      return view === undefined ? toJson(value, true) : withNewline(view());
    }
    case undefined:
      if (views.text !== undefined) return withNewline(views.text());
      if (isTerminal && views.table !== undefined) return withNewline(views.table());
      return toJson(value, isTerminal);
  }
}

/**
 * Resolves once the chunk is flushed, which gives long scans back-pressure. On a write error it
 * never settles: the process exits instead (see exit.ts).
 */
export async function writeStdout(chunk: string | Uint8Array): Promise<void> {
  if (chunk.length === 0) return;
  await new Promise<void>((resolve) => {
    process.stdout.write(chunk, (error) => {
      if (!error) resolve();
    });
  });
}
