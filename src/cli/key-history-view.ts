/** The output of `rkv backup list --key` and `--prefix`. */

import { bytesField } from '../api/kv-json.js';
import { type ByteKey, fromByteKey } from '../common/bytes.js';
import { escapeBytes } from '../common/escape.js';
import { NONE, TYPE_NAMES } from '../kv/handler/txn.js';
import type { Gap, HistoryQuery, KeyChange, KeyHistory } from '../tools/archive/key-history.js';
import { formatPointId } from '../tools/archive/point-id.js';
import { pointSummary } from './archive-listing-view.js';
import { tableOf } from './table.js';

const iso = (time: number): string => new Date(time).toISOString();
const isoRange = ({ from, to }: { from: number; to: number }) => ({ from: iso(from), to: iso(to) });

function changeSummary(change: KeyChange) {
  const { time, database, before } = change;
  const common = { time: iso(time), database, before: before && pointSummary(before) };
  if (change.kind === 'flush') return { change: 'flush', ...common };
  const key = bytesField('key', fromByteKey(change.key));
  if (change.type === NONE) return { change: 'delete', ...key, ...common };
  const expiresAt = change.expiresAt === null ? null : iso(change.expiresAt);
  return { change: 'write', ...key, type: TYPE_NAMES[change.type], expiresAt, ...common };
}

/** The machine-readable history. */
export const historySummary = (archive: string, history: KeyHistory) => ({
  archive,
  ...history,
  changes: history.changes.map(changeSummary),
  searched: history.searched && isoRange(history.searched),
  gaps: history.gaps.map((gap) => ({ ...gap, ...isoRange(gap) })),
});

/** Returns a key as text, or null if it is binary or could control the terminal. */
function toText(key: ByteKey): string | null {
  const bytes = Buffer.from(fromByteKey(key));
  return escapeBytes(bytes) === bytes.toString() ? bytes.toString() : null;
}

const toHex = (key: ByteKey): string => Buffer.from(fromByteKey(key)).toString('hex');

const shellWord = (text: string): string =>
  /^[\w@%+=:,./-]+$/.test(text) ? text : `'${text.replaceAll("'", "'\\''")}'`;

function describeChange(change: KeyChange): string {
  if (change.kind === 'flush') return 'flushed';
  if (change.type === NONE) return 'deleted or expired';
  const expiry = change.expiresAt === null ? '' : `, expires ${iso(change.expiresAt)}`;
  return `written (${TYPE_NAMES[change.type]}${expiry})`;
}

/** Says how much of the archive the result stands for. */
function describeExtent({ changes, searched, stoppedBy }: KeyHistory, query: HistoryQuery): string {
  if (searched === null) return 'the archive has no changes that can be read';
  const count = `${changes.length} ${changes.length === 1 ? 'change' : 'changes'}`;
  const range = `from ${iso(searched.from)} to ${iso(searched.to)}`;
  switch (stoppedBy) {
    case 'limit':
      return `the last ${count} up to ${iso(searched.to)}; there may be earlier ones, so raise --limit if the mistake may have begun before these`;
    case 'max-segments':
      return `${count} ${range}; to search further back than ${query.maxSegments} segments, raise --max-segments`;
    case null:
      return `${count} in the whole archive, ${range}`;
  }
}

function describeGap({ from, to, isNewFeed }: Gap): string {
  const unknown = `warning: the changes in the gap from ${iso(from)} to ${iso(to)} are unknown`;
  return isNewFeed
    ? `${unknown}; the cluster may have been recovered or replaced there, which can undo earlier changes`
    : unknown;
}

/** Skips the later flushes of a series, since the key was already gone before them. */
function lastEffectiveChange(changes: readonly KeyChange[]): KeyChange | undefined {
  return changes.find(({ kind, database }, i) => {
    const earlier = changes[i + 1];
    if (kind !== 'flush' || earlier?.kind !== 'flush') return true;
    return earlier.database !== null && earlier.database !== database;
  });
}

/** A restore cannot select a binary key, and the changes under a prefix have no single answer. */
function describeUndo(archive: string, changes: readonly KeyChange[], query: HistoryQuery) {
  const key = toText(query.name);
  const change = lastEffectiveChange(changes);
  if (query.isPrefix || key === null || !change?.before) return [];
  const database = change.database ?? query.database;
  const only = database === null ? '' : ` --database ${database}`;
  const flags = `--at ${formatPointId(change.before)} --existing replace${only} --key=${shellWord(key)}`;
  const command = `rkv backup restore-keys ${shellWord(archive)} ${flags}`;
  return ['', `to bring back the key from before ${iso(change.time)}, if it existed: ${command}`];
}

/** @param hex - Prints all keys in hexadecimal, and not only the binary ones. */
export function historyText(
  archive: string,
  history: KeyHistory,
  query: HistoryQuery,
  hex: boolean,
): string {
  const { changes, gaps, unfinishedChains, damage, forks } = history;
  const showKey = (key: ByteKey) => (hex ? toHex(key) : (toText(key) ?? `hex ${toHex(key)}`));
  const table = tableOf(changes, {
    CHANGED: ({ time }) => iso(time),
    DATABASE: ({ database }) => database ?? 'all',
    KEY: (change) => (change.kind === 'flush' ? null : showKey(change.key)),
    CHANGE: describeChange,
    'POINT BEFORE': ({ before }) => (before === null ? 'damaged' : formatPointId(before)),
    'ITS TIME': ({ before }) => before && iso(before.time),
  });
  return [
    ...(changes.length > 0 ? [table, ''] : []),
    describeExtent(history, query),
    ...gaps.map(describeGap),
    ...unfinishedChains.map(
      (chain) =>
        `warning: chain ${chain} was not searched, because its full backup has not finished`,
    ),
    ...damage.map(
      (problem) =>
        `warning: ${problem}, so changes may be missing, and the later points of its chain are lost`,
    ),
    ...forks.map((fork) => `warning: ${fork}; the changes above may be those of either`),
    ...(forks.length === 0 ? describeUndo(archive, changes, query) : []),
  ].join('\n');
}
