/** Sends the commands of this node's Redis clients to MONITOR connections. */
import { toByteKey } from '../../common/bytes.js';
import type { Command as Parsed } from '../codec/command.js';
import type { Client } from '../connection/client.js';
import type { RegisteredCommand, RespContext } from '../registry.js';
import { redactSecrets } from './slowlog.js';

const ESCAPES: Readonly<Record<string, string>> = {
  '\\': '\\\\',
  '"': '\\"',
  '\n': '\\n',
  '\r': '\\r',
  '\t': '\\t',
  '\x07': '\\a',
  '\b': '\\b',
};

/** Arguments are truncated: escaping can quadruple their size. */
const MAX_SHOWN_BYTES = 64 * 1024;

/** Further arguments are omitted once a line is this long. */
const MAX_LINE_CHARACTERS = 4 * MAX_SHOWN_BYTES;

const escaped = (c: string): string =>
  ESCAPES[c] ?? `\\x${c.charCodeAt(0).toString(16).padStart(2, '0')}`;

/** Quotes and escapes bytes as Redis does. */
const quoted = (latin1: string): string => `"${latin1.replace(/[^ -~]|["\\]/g, escaped)}"`;

function formatArgument(arg: Uint8Array): string {
  const omitted = arg.length - MAX_SHOWN_BYTES;
  if (omitted <= 0) return quoted(toByteKey(arg));
  return `${quoted(toByteKey(arg.subarray(0, MAX_SHOWN_BYTES)))}... (${omitted} more bytes)`;
}

export function feedMonitors(
  { monitors, clock }: RespContext,
  client: Client,
  entry: RegisteredCommand,
  parsed: Parsed,
): void {
  const { spec } = entry;
  if (spec.flags.includes('skip_monitor') || spec.flags.includes('admin')) return;
  const seconds = (clock.wall() / 1000).toFixed(6);
  const names = parsed.args(0, entry.nameTokens);
  const args = redactSecrets(entry, parsed.args(entry.nameTokens));
  let line = `${seconds} [${client.database} ${client.address}]`;
  let next = 0;
  for (const name of names) line += ` ${formatArgument(name)}`;
  while (next < args.length && line.length < MAX_LINE_CHARACTERS) {
    line += ` ${formatArgument(args[next++] as Uint8Array)}`;
  }
  if (next < args.length) line += ` ... (${args.length - next} more arguments)`;
  const encoded = Buffer.from(`+${line}\r\n`, 'latin1');
  for (const monitor of monitors) monitor.control.sendMonitorLine(encoded);
}
