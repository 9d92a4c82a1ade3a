/** Prints the events of `rkv watch`, or passes them to a command. */
import { isUtf8 } from 'node:buffer';
import { watchMessageJson } from '../api/kv-json.js';
import type { Client } from '../client/client.js';
import type { KeyEvent, WatchEvent } from '../client/types.js';
import { asBuffer } from '../common/bytes.js';
import { RkvError } from '../common/errors.js';
import { escapeBytes, escapeJson } from '../common/escape.js';
import { type ByteStyle, printable } from './bytes.js';
import { type OutputFormat, render } from './output.js';
import {
  isDeliveredByTerminal,
  reportSpawnError,
  spawnCommand,
  waitForExit,
} from './subprocess.js';

/** Linux limits one variable to 128 KiB, including its name. */
const MAX_ENV_BYTES = 127 * 1024;

const jsonLine = (event: WatchEvent): string => `${JSON.stringify(watchMessageJson(event))}\n`;

function displayValue({ value, valueType, isValueOmitted }: KeyEvent, style: ByteStyle): Buffer {
  if (value !== null) return printable(value, style);
  return Buffer.from(isValueOmitted ? '(value omitted)' : `(${valueType})`);
}

/** Renders a JSON line, a YAML document, or by default tab-separated fields. */
export async function formatEvent(
  event: WatchEvent,
  format: OutputFormat | undefined,
  style: ByteStyle,
): Promise<string | Buffer> {
  const isTerminal = process.stdout.isTTY === true;
  if (format === 'json') return isTerminal ? escapeJson(jsonLine(event)) : jsonLine(event);
  if (format === 'yaml')
    return `---\n${await render(watchMessageJson(event), {}, format, isTerminal)}`;
  if (event.type === 'flush') return `flush\tslots ${event.firstSlot}-${event.lastSlot}\n`;
  if (!('key' in event)) return `${event.type}\t${event.token}\n`;
  const value = event.type === 'put' ? ['\t', displayValue(event, style)] : [];
  const parts = [event.type, '\t', printable(event.key, style), ...value, '\n'];
  return Buffer.concat(parts.map((part) => Buffer.from(part)));
}

/** The command does not run, because an unset variable would look like an empty key or value. */
const undeliverable = ({ key, token }: KeyEvent, problem: string, remedy: string): RkvError =>
  new RkvError('LIMIT', `cannot run the command for '${escapeBytes(key)}': ${problem}`, {
    hint: `${remedy}, or --resume=${token} to skip this event`,
  });

/**
 * Reads the value that an event has left out because of its size.
 *
 * @throws {RkvError} `LIMIT` if the key has changed since, or the errors of a read.
 */
export async function withValue(client: Client, event: WatchEvent): Promise<WatchEvent> {
  if (!('key' in event) || !event.isValueOmitted) return event;
  const stored = await client.get(event.key).catch((error: RkvError) => {
    if (error.code === 'WRONG_TYPE') return null;
    throw error;
  });
  if (stored?.revision === event.revision)
    return { ...event, value: asBuffer(stored.value), isValueOmitted: false };
  const problem = 'its value was too large for the event, and has changed since';
  throw undeliverable(event, problem, '--no-value');
}

function toEnvValue(event: KeyEvent, field: 'key' | 'value', hex: boolean): string | undefined {
  const bytes = event[field];
  if (bytes === null && event.type === 'put')
    throw undeliverable(event, `its type is ${event.valueType}, not string`, '--no-value');
  if (bytes === null) return undefined;
  const text = hex ? Buffer.from(bytes.toString('hex')) : bytes;
  if (text.length > MAX_ENV_BYTES) {
    const problem = `its ${field} needs ${text.length} bytes, and a variable holds ${MAX_ENV_BYTES}`;
    throw undeliverable(event, problem, '--no-value');
  }
  if (isUtf8(text) && !text.includes(0)) return text.toString();
  const problem = `its ${field} has NUL or invalid UTF-8, which a variable cannot hold`;
  throw undeliverable(event, problem, field === 'key' ? '--hex' : '--hex or --no-value');
}

/**
 * Runs a command for one event and returns its exit code. `signal`, from `runUntilSignal`, sends it
 * SIGTERM unless Ctrl-C has already interrupted it.
 *
 * @throws {RkvError} `LIMIT` if the environment cannot hold the key or value.
 */
export async function runForEvent(
  [command = '', ...args]: readonly string[],
  event: WatchEvent,
  { hex, omitsValue }: { readonly hex: boolean; readonly omitsValue: boolean },
  signal: AbortSignal,
): Promise<number> {
  const variable = (field: 'key' | 'value') =>
    'key' in event ? toEnvValue(event, field, hex) : undefined;
  const env = {
    ...process.env,
    RKV_EVENT_TYPE: event.type,
    RKV_EVENT_KEY: variable('key'),
    RKV_EVENT_VALUE: omitsValue ? undefined : variable('value'),
    RKV_EVENT_VALUE_TYPE: ('key' in event && event.valueType) || undefined,
    RKV_EVENT_REVISION: 'revision' in event ? String(event.revision) : undefined,
    RKV_EVENT_TOKEN: event.token,
  };
  try {
    const child = spawnCommand(command, args, { env, stdio: ['pipe', 'inherit', 'inherit'] });
    // The command need not read its input.
    child.stdin.on('error', () => undefined).end(jsonLine(event));
    const terminate = () => isDeliveredByTerminal(signal.reason.cause, child) || child.kill();
    signal.addEventListener('abort', terminate);
    return await waitForExit(child).finally(() => signal.removeEventListener('abort', terminate));
  } catch (error) {
    return reportSpawnError(command, error);
  }
}
