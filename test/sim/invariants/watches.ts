/**
 * For each key, a watcher receives a contiguous run of the committed changes: in order, with no gaps
 * or duplicates, and none from aborted transactions. The expected changes come from replaying the
 * committed log entries on a model.
 */

import type {
  WatchFlushEvent,
  WatchKeyEvent,
  WatchMessage,
  WatchRequest,
} from '../../../src/api/watch.js';
import { applyPatches, fromByteKey, toByteKey } from '../../../src/common/bytes.js';
import type { DatabaseClear, KeyWrite, WriteBatch } from '../../../src/kv/entry/types.js';
import { NONE, STRING, TYPE_NAMES } from '../../../src/kv/handler/txn.js';
import { contains } from '../../../src/shard/descriptor.js';
import type { GroupId, NodeId } from '../../../src/shard/ids.js';
import { keySlot } from '../../../src/shard/slot.js';
import { CellCursor } from '../../../src/storage/tree/cells.js';
import { toSegment } from '../../../src/storage/tree/chunks.js';
import type { Element } from '../../../src/storage/tree/page.js';
import type { Applied } from '../node/observer.js';
import type { Invariant } from './invariant.js';

interface Expected {
  readonly type: (WatchKeyEvent | WatchFlushEvent)['type'];
  readonly revision: number;
  /** See `Watches.sequence`. */
  readonly sequence: number;
  /** Set for a put. Has the whole value. */
  readonly write?: KeyWrite;
  /** Set for a put of a chunked string, whose value is not in `write`. */
  readonly chunks?: readonly Element[] | undefined;
}

interface KeyModel {
  readonly database: number;
  readonly bucket: number;
  readonly key: string;
  readonly changes: Expected[];
  /** Set while a long command has written only a part of the key. */
  partial?: Pick<Expected, 'chunks'> | undefined;
}

/** What one watcher received over all its connections. The numbers are `Watches.sequence` values. */
export interface WatchLog {
  readonly request: WatchRequest;
  readonly requestedAt: number;
  /** When `created` arrived, or with `initial`, `synced`. */
  establishedAt: number | null;
  /** The watch ended with an error, so its tail may be missing. */
  isCanceled: boolean;
  readonly messages: WatchMessage[];
}

type Received = WatchKeyEvent | WatchFlushEvent;

const isCleared = (
  clear: DatabaseClear,
  { database, bucket }: Pick<KeyModel, 'database' | 'bucket'>,
): boolean => (clear.database ?? database) === database && contains(clear, bucket);

function wholeValue({ value, tree }: KeyWrite, chunks: Expected['chunks']): Uint8Array {
  if (chunks === undefined) return value;
  const whole = Buffer.alloc(tree?.stringLength ?? 0);
  for (const { offset, bytes } of chunks.map(toSegment)) whole.set(bytes, offset);
  return whole;
}

function isSame(event: Received, expected: Expected | undefined): boolean {
  if (event.type !== expected?.type || event.revision !== expected.revision) return false;
  const { write } = expected;
  if (event.type === 'flush' || write === undefined) return true;
  if (event.valueType !== TYPE_NAMES[write.type]) return false;
  return event.value === null
    ? write.type !== STRING || event.isValueOmitted
    : Buffer.compare(event.value, wholeValue(write, expected.chunks)) === 0;
}

function withoutLeadingFlushes<T extends Received | Expected>(events: readonly T[]): T[] {
  const start = events.findIndex(({ type }) => type !== 'flush');
  return start < 0 ? [] : events.slice(start);
}

const isInitial = (event: Received | undefined): boolean =>
  event?.type === 'put' && event.isInitial;

/** Whether the events are right for a watch that took effect just before `changes[start]`. */
function matchesFrom(
  start: number,
  changes: readonly Expected[],
  events: readonly Received[],
  log: WatchLog,
  through: number,
): boolean {
  let received = events;
  let expected = changes.slice(start);
  if (log.request.initial) {
    received = withoutLeadingFlushes(events);
    const state = changes[start - 1];
    if (isInitial(received[0])) {
      if (!isSame(received[0]!, state)) return false;
      received = received.slice(1);
    } else {
      const mayHaveExpired =
        state?.write?.expiresAt != null && !['put', 'delete'].includes(expected[0]?.type ?? '');
      if (state?.type === 'put' && !mayHaveExpired) return false;
      expected = withoutLeadingFlushes(expected);
    }
  }
  const isComplete = log.isCanceled || (expected[received.length]?.sequence ?? Infinity) > through;
  return (
    isComplete && received.every((event, i) => !isInitial(event) && isSame(event, expected[i]))
  );
}

function isExplained(
  changes: readonly Expected[],
  events: readonly Received[],
  log: WatchLog,
  through: number,
): boolean {
  if (log.establishedAt === null && withoutLeadingFlushes(events).length === 0) return true;
  const countUpTo = (limit: number): number =>
    changes.filter(({ sequence }) => sequence <= limit).length;
  const latest = countUpTo(log.establishedAt ?? Infinity);
  for (let start = countUpTo(log.requestedAt); start <= latest; start++)
    if (matchesFrom(start, changes, events, log, through)) return true;
  return false;
}

const describe = (events: readonly (Received | Expected)[]): string =>
  events.map(({ type, revision }) => `${type}@${revision}`).join(' ');

export class Watches implements Invariant {
  readonly name = 'watch histories';
  checks = 0;
  /** The number of committed write batches so far, over all shards. */
  sequence = 0;
  /** The range of the committed entries' timestamps. */
  readonly logTime = { min: Infinity, max: 0 };
  readonly logs: WatchLog[] = [];
  readonly #appliedIndexes = new Map<GroupId, number>();
  readonly #keys = new Map<string, KeyModel>();
  readonly #flushes: (Expected & { readonly clear: DatabaseClear })[] = [];

  onApplied(_node: NodeId, group: GroupId, { entry, result: { payload } }: Applied): void {
    if (
      payload === null ||
      payload.kind === 'config' ||
      entry.index <= (this.#appliedIndexes.get(group) ?? 0)
    )
      return;
    this.#appliedIndexes.set(group, entry.index);
    this.logTime.max = Math.max(this.logTime.max, payload.timestamp);
    if (payload.kind !== 'writes') return;
    this.logTime.min = Math.min(this.logTime.min, payload.timestamp);
    for (const batch of payload.batches) {
      this.sequence++;
      // A rename reads a key that another write of the batch replaces.
      const chunks = batch.writes.map((write) => this.#chunksAfter(write));
      for (const [i, write] of batch.writes.entries())
        this.#onWrite(batch, write, chunks[i], payload.timestamp);
      for (const clear of batch.clears) this.#onClear(clear, batch.revision);
    }
  }

  /** Describes the first wrong history. Live watchers must have the changes up to `through`. */
  problem(through: number): string | null {
    for (const [i, log] of this.logs.entries()) {
      const problem = this.#checkLog(log, through);
      if (problem !== null)
        return `watcher ${i}${log.request.initial ? ' (initial)' : ''} ${problem}`;
    }
    return null;
  }

  #checkLog(log: WatchLog, through: number): string | null {
    if (log.establishedAt === null && !log.isCanceled) return 'was never established';
    const wanted = toByteKey(log.request.key);
    const models = [...this.#keys.values()].filter(
      ({ database, key }) =>
        database === log.request.database &&
        (log.request.isPrefix ? key.startsWith(wanted) : key === wanted),
    );
    const byKey = new Map(
      models.map(({ key, changes }) => [
        key,
        { changes, slot: keySlot(fromByteKey(key)), events: [] as Received[] },
      ]),
    );
    for (const message of log.messages) {
      if (message.type === 'flush') {
        const affected = [...byKey.values()].filter(
          ({ slot }) => message.firstSlot <= slot && slot <= message.lastSlot,
        );
        for (const { events } of affected) events.push(message);
      } else if ('key' in message && !byKey.get(toByteKey(message.key))?.events.push(message))
        return `received an event for ${toByteKey(message.key)}`;
    }
    for (const [key, { changes, events }] of byKey) {
      this.checks++;
      if (!isExplained(changes, events, log, through))
        return `received [${describe(events)}] for ${key}, whose changes are [${describe(changes)}]`;
    }
    return null;
  }

  #onClear(clear: DatabaseClear, revision: number): void {
    const flush = { type: 'flush', revision, sequence: this.sequence, clear } as const;
    this.#flushes.push(flush);
    for (const model of this.#keys.values()) if (isCleared(clear, model)) model.changes.push(flush);
  }

  #chunksAfter({ tree }: KeyWrite): Expected['chunks'] {
    if (tree === null || tree.stringLength === null) return undefined;
    const { base, edits } = tree;
    const model =
      base.kind === 'key' ? this.#keys.get(`${base.ref.database}/${base.ref.key}`) : undefined;
    const chunks = [...((model?.partial ?? model?.changes.at(-1))?.chunks ?? [])];
    for (const { index, deleteCount, element, cells = '' } of edits) {
      chunks.splice(index, deleteCount, ...(element === null ? [] : [element]));
      for (const cell = new CellCursor(cells); cell.next();)
        chunks.push({ name: cell.name, value: fromByteKey(cell.inlineValue) });
    }
    return chunks;
  }

  #onWrite(batch: WriteBatch, write: KeyWrite, chunks: Expected['chunks'], now: number): void {
    const { database, bucket, key, patches } = write;
    const id = `${database}/${key}`;
    const model: KeyModel = this.#keys.get(id) ?? {
      database,
      bucket,
      key,
      changes: this.#flushes.filter(({ clear }) => isCleared(clear, write)),
    };
    this.#keys.set(id, model);
    const { changes } = model;
    const old = model.partial === undefined ? changes.at(-1)?.write : undefined;
    model.partial = write.tree?.isPartial ? { chunks } : undefined;
    const at = { revision: batch.extra?.keyRevision ?? batch.revision, sequence: this.sequence };
    const isPurge = batch.requestId === null && batch.extra === undefined;
    if (old?.expiresAt != null && old.expiresAt <= now) changes.push({ type: 'expire', ...at });
    else if (old !== undefined && write.type === NONE)
      changes.push({ type: isPurge ? 'expire' : 'delete', ...at });
    // Only the last write of a long command to a key is an event.
    if (write.type === NONE || model.partial !== undefined) return;
    const value =
      patches === null || old === undefined ? write.value : applyPatches(old.value, patches);
    changes.push({ type: 'put', ...at, write: { ...write, value }, chunks });
  }
}
