/** Sends the commands of this node's Redis clients to MONITOR connections. */
import { toByteKey } from '../../common/bytes.js';
import type { Client } from './client.js';
import type { Command as Parsed } from './codec/command.js';
import type { DoorContext } from './context.js';
import type { Entry } from './registry.js';
import { withoutSecrets } from './secrets.js';

const ESCAPES: Readonly<Record<string, string>> = {
  '\\': '\\\\',
  '"': '\\"',
  '\n': '\\n',
  '\r': '\\r',
  '\t': '\\t',
  '\x07': '\\a',
  '\b': '\\b',
};

/** Arguments are truncated: escaping can quadruple their size, and each monitor gets a copy. */
const MAX_SHOWN_BYTES = 64 * 1024;

/** Further arguments are omitted once a line is this long. */
const MAX_LINE_CHARACTERS = 4 * MAX_SHOWN_BYTES;

const escaped = (c: string): string =>
  ESCAPES[c] ?? `\\x${c.charCodeAt(0).toString(16).padStart(2, '0')}`;

/** Quotes and escapes bytes as Redis does. */
const quoted = (latin1: string): string => `"${latin1.replace(/[^ -~]|["\\]/g, escaped)}"`;

function shown(arg: Uint8Array): string {
  const rest = arg.length - MAX_SHOWN_BYTES;
  if (rest <= 0) return quoted(toByteKey(arg));
  return `${quoted(toByteKey(arg.subarray(0, MAX_SHOWN_BYTES)))}... (${rest} more bytes)`;
}

export function tellMonitors(
  { monitors, clock }: DoorContext,
  client: Client,
  entry: Entry,
  parsed: Parsed,
): void {
  const { row } = entry;
  if (row.flags.includes('skip_monitor') || row.flags.includes('admin')) return;
  const seconds = (clock.wall() / 1000).toFixed(6);
  const names = parsed.args(0).slice(0, entry.words);
  const words = [...names, ...withoutSecrets(entry, parsed.args(entry.words))];
  let line = `${seconds} [${client.database} ${client.address}]`;
  let next = 0;
  while (next < words.length && line.length < MAX_LINE_CHARACTERS) {
    line += ` ${shown(words[next++] as Uint8Array)}`;
  }
  if (next < words.length) line += ` ... (${words.length - next} more arguments)`;
  for (const monitor of monitors) monitor.control.feed(line);
}
