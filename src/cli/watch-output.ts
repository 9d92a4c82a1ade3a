/** Prints the events of `rkv watch`, or passes them to a command. */
import { isUtf8 } from 'node:buffer';
import { watchMessageJson } from '../api/kv-json.js';
import type { KeyEvent, WatchEvent } from '../client/types.js';
import { printable } from './bytes.js';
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

function displayValue({ value, valueType, isValueOmitted }: KeyEvent, hex: boolean): Buffer {
  if (value !== null) return printable(value, hex);
  return Buffer.from(isValueOmitted ? '(value omitted)' : `(${valueType})`);
}

/** Renders a JSON line, a YAML document, or by default tab-separated fields. */
export async function formatEvent(
  event: WatchEvent,
  format: OutputFormat | undefined,
  hex: boolean,
): Promise<string | Buffer> {
  if (format === 'json') return jsonLine(event);
  if (format === 'yaml') return `---\n${await render(watchMessageJson(event), {}, format, false)}`;
  if (event.type === 'flush') return `flush\tslots ${event.firstSlot}-${event.lastSlot}\n`;
  if (!('key' in event)) return `${event.type}\t${event.token}\n`;
  const value = event.type === 'put' ? ['\t', displayValue(event, hex)] : [];
  const parts = [event.type, '\t', printable(event.key, hex), ...value, '\n'];
  return Buffer.concat(parts.map((part) => Buffer.from(part)));
}

/** Returns undefined, which unsets the variable, for bytes that the environment cannot carry. */
function toEnvValue(bytes: Buffer | null, hex: boolean): string | undefined {
  const text = bytes && printable(bytes, hex);
  const fits = text !== null && text.length <= MAX_ENV_BYTES && isUtf8(text) && !text.includes(0);
  return fits ? text.toString() : undefined;
}

/**
 * Runs a command for one event and returns its exit code. `signal`, from `runUntilSignal`, sends it
 * SIGTERM unless Ctrl-C has already interrupted it.
 */
export async function runForEvent(
  [command = '', ...args]: readonly string[],
  event: WatchEvent,
  hex: boolean,
  signal: AbortSignal,
): Promise<number> {
  const { key, value } = 'key' in event ? event : { key: null, value: null };
  const env = {
    ...process.env,
    RKV_EVENT_TYPE: event.type,
    RKV_EVENT_KEY: toEnvValue(key, hex),
    RKV_EVENT_VALUE: toEnvValue(value, hex),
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
