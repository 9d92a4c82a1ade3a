/** Structured, non-blocking logging to stderr, as JSON lines or in a human-readable format. */

import { type Logger as PinoLogger, pino } from 'pino';
import { escapeJson, escapeText } from '../escape.js';
import { redactUrls } from '../redact.js';
import { createLogSink, type LogSink } from './log-sink.js';

export type LogLevel = 'trace' | 'debug' | 'info' | 'warn' | 'error' | 'silent';

type LogMethod = (fields: Readonly<Record<string, unknown>>, message: string) => void;

/** Keep messages constant so that they are searchable, and put variable data in the fields. */
export interface Logger {
  /** The minimum `LogLevel`. Assigning to it takes effect at once. */
  level?: string;
  readonly trace: LogMethod;
  readonly debug: LogMethod;
  readonly info: LogMethod;
  readonly warn: LogMethod;
  readonly error: LogMethod;
  /** Returns a logger that adds `fields` to every line. */
  child(fields: Readonly<Record<string, unknown>>): Logger;
}

export interface LogOptions {
  readonly level: LogLevel;
  /** auto: pretty when stderr is a terminal. */
  readonly format: 'auto' | 'json' | 'pretty';
  /** Fields added to every line. */
  readonly fields?: Readonly<Record<string, unknown>>;
}

export interface Log {
  readonly logger: Logger;
  readonly sink: LogSink;
}

const LEVELS: Readonly<Record<number, string>> = {
  10: 'trace',
  20: 'debug',
  30: 'info',
  40: 'WARN',
  50: 'ERROR',
};

/** Creates a logger that writes to `sink` (stderr by default). */
export function createLog(options: LogOptions, sink = createLogSink(describeDropped)): Log {
  const pretty =
    options.format === 'pretty' || (options.format === 'auto' && process.stderr.isTTY === true);
  const write = (json: string) => {
    const line = redactUrls(json);
    return sink.write(pretty ? prettify(line) : escapeJson(line));
  };
  const logger: PinoLogger = pino(
    {
      level: options.level,
      base: options.fields ?? {},
      timestamp: () => `,"time":"${new Date().toISOString()}"`,
    },
    { write },
  );
  return { logger, sink };
}

/** Discards everything. For embedding and tests. */
export const silentLogger: Logger = {
  trace: () => undefined,
  debug: () => undefined,
  info: () => undefined,
  warn: () => undefined,
  error: () => undefined,
  child: () => silentLogger,
};

function describeDropped(lines: number): string {
  const time = new Date().toISOString();
  return `${JSON.stringify({ level: 40, time, lines, msg: 'log lines were dropped' })}\n`;
}

/** Formats a JSON log line as `12:00:00.123 WARN peer lost peer=2 reason="timeout"`. */
function prettify(line: string): string {
  const { level, time, msg, ...fields } = JSON.parse(line) as Record<string, unknown>;
  const pairs = Object.entries(fields).map(([name, value]) => {
    const plain = typeof value === 'number' || typeof value === 'boolean';
    return `${name}=${plain ? value : escapeJson(JSON.stringify(value))}`;
  });
  const clock = String(time).slice(11, 23);
  // A message can quote client input, which must not forge a line or control the terminal.
  const message = escapeText(String(msg));
  const prefix = `${clock} ${(LEVELS[level as number] ?? String(level)).padEnd(5)} ${message}`;
  return `${pairs.length === 0 ? prefix : `${prefix}  ${pairs.join(' ')}`}\n`;
}
