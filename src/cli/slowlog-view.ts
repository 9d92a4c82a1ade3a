/** The tables of `rkv slowlog`. */
import { mainPhases, type SlowlogEntry, type SlowlogList } from '../api/diagnostics.js';
import { nameCell } from './diagnostics-command.js';
import { type Cell, shorten, table } from './table.js';

const COLUMNS = 'TIME NODE DURATION PHASES SHARD API CLIENT NAME USER COMMAND'.split(' ');
const MAX_COMMAND_LENGTH = 56;

/** The requests of one connection that were in progress together, as in a pipeline. */
type Burst = [first: SlowlogEntry, ...others: SlowlogEntry[]];

function overlap(a: SlowlogEntry, b: SlowlogEntry): boolean {
  if (a.node !== b.node || a.address !== b.address) return false;
  const gapMs = Date.parse(a.time) - Date.parse(b.time);
  // Times are whole milliseconds, so two requests in sequence can seem to overlap by one.
  return Math.abs(gapMs) + 1 < (gapMs > 0 ? a : b).durationMs;
}

function toBursts(entries: readonly SlowlogEntry[]): Burst[] {
  const bursts: Burst[] = [];
  for (const entry of entries) {
    const burst = bursts.findLast(([first]) => overlap(first, entry));
    if (burst === undefined) bursts.push([entry]);
    else burst.push(entry);
  }
  return bursts;
}

const quote = (token: string): string =>
  /^[^\s"]+$/.test(token) ? token : `"${token.replaceAll('"', '\\"')}"`;

/** Shows the slowest request of a burst. */
function row(burst: Burst): Cell[] {
  const entry = burst.reduce((a, b) => (b.durationMs > a.durationMs ? b : a));
  const command = shorten(entry.command.map(quote).join(' '), MAX_COMMAND_LENGTH);
  return [
    entry.time,
    entry.node,
    `${entry.durationMs.toFixed(1)}ms`,
    mainPhases(entry)
      .map(([name, ms]) => `${name} ${ms.toFixed(ms < 10 ? 1 : 0)}ms`)
      .join(', ') || null,
    entry.shard === undefined ? null : `${entry.shard} on node ${entry.servedBy}`,
    entry.api || null,
    entry.address,
    nameCell(entry.name),
    entry.user,
    burst.length === 1 ? command : `${command} (+${burst.length - 1} more)`,
  ];
}

/**
 * The slowest come last, so that they stay on the screen.
 *
 * @param limit - The rows of both tables together, of which the slowest get up to half. With 0, all of
 *   the slowest are shown, and nothing else.
 */
export function slowlogTables(list: SlowlogList, limit: number): string {
  const slowest = toBursts(list.slowest).slice(0, limit === 0 ? undefined : Math.floor(limit / 2));
  const newest = toBursts(list.entries).slice(0, Math.max(0, limit - slowest.length));
  if (slowest.length === 0) return table(COLUMNS, newest.map(row));
  return [
    ...(newest.length === 0 ? [] : [`Newest:\n${table(COLUMNS, newest.map(row))}`]),
    `Slowest of the last hour, for each main phase:\n${table(COLUMNS, slowest.map(row))}`,
    'To interpret PHASES, see "Why was a request slow?" in docs/guide/runbook.md.',
  ].join('\n\n');
}
