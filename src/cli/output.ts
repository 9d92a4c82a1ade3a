/** Writes results and messages, so that the users' text in them cannot control a terminal. */
import { escapeBytes, escapeJson, escapeText } from '../common/escape.js';
import { redact } from './redact.js';

/** Erases a terminal's current line. */
export const CLEAR_LINE = '\r\x1b[K';

/** Overwrites the current line. Truncates the text, because a wrapped line could not be erased. */
export function drawStatusLine(text: string): void {
  process.stderr.write(
    CLEAR_LINE + escapeText(redact(text)).slice(0, (process.stderr.columns || 80) - 1),
  );
}

/** Prints a line to stderr, in place of any status line. Hides the passwords of URLs. */
export function printToStderr(line: string): void {
  const text = escapeText(redact(line), { keepLayout: true });
  process.stderr.write(`${process.stderr.isTTY ? CLEAR_LINE : ''}${text}\n`);
}

/** Like `printToStderr`, for one line of JSON. */
export function printJsonToStderr(value: unknown): void {
  const hide = (_name: string, field: unknown) =>
    typeof field === 'string' ? redact(field) : field;
  process.stderr.write(
    `${process.stderr.isTTY ? CLEAR_LINE : ''}${escapeJson(JSON.stringify(value, hide))}\n`,
  );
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
async function toYaml(value: unknown, isTerminal: boolean): Promise<string> {
  const { stringify } = (await import('yaml')).default;
  const yaml = stringify(value, { compat: 'yaml-1.1' });
  if (!isTerminal || escapeText(yaml, { keepLayout: true }) === yaml) return yaml;
  // Only double-quoted strings have escapes, which include those of JSON.
  return escapeJson(stringify(value, { defaultStringType: 'QUOTE_DOUBLE' }));
}

const toJson = (value: unknown, isTerminal: boolean): string =>
  `${isTerminal ? escapeJson(JSON.stringify(value, null, 2)) : JSON.stringify(value)}\n`;

const withNewline = (view: string | Uint8Array): string | Uint8Array =>
  typeof view === 'string' && view !== '' && !view.endsWith('\n') ? `${view}\n` : view;

/** Two or more columns in capitals. */
const TABLE_HEADING = /^[A-Z][A-Z/ ]* {2}[A-Z][A-Z/ ]*$/gm;

/** Runs after escaping, which cannot tell our escape sequences from those in users' text. */
const withBoldHeadings = (tables: string): string =>
  process.env.NO_COLOR || process.env.TERM === 'dumb'
    ? tables
    : tables.replace(TABLE_HEADING, '\x1b[1m$&\x1b[22m');

/** Renders a result in the requested format, falling back to JSON. Only `raw` reaches a terminal unescaped. */
export async function render(
  value: unknown,
  views: Views,
  format: OutputFormat | undefined,
  isTerminal: boolean,
): Promise<string | Uint8Array> {
  const show = (view: string | Uint8Array) =>
    isTerminal
      ? escapeBytes(Buffer.from(withNewline(view)), { keepLayout: true })
      : withNewline(view);
  const showTable = (view: string) =>
    isTerminal ? withBoldHeadings(String(show(view))) : show(view);
  switch (format) {
    case 'json':
      return toJson(value, isTerminal);
    case 'yaml':
      return toYaml(value, isTerminal);
    case 'raw':
      return views.raw?.() ?? withNewline(views.text?.() ?? toJson(value, false));
    case 'table':
      if (views.table !== undefined) return showTable(views.table());
      return views.text === undefined ? toJson(value, true) : show(views.text());
    case undefined:
      if (views.text !== undefined) return show(views.text());
      if (isTerminal && views.table !== undefined) return showTable(views.table());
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

/** Like `writeStdout`, for JSON or a piece of it that ends between two strings. */
export const writeJson = (json: string): Promise<void> =>
  writeStdout(process.stdout.isTTY ? escapeJson(json) : json);

/** Like `writeStdout`, for lines that may quote users' text. */
export const writeText = (text: string): Promise<void> =>
  writeStdout(process.stdout.isTTY ? escapeText(text, { keepLayout: true }) : text);
