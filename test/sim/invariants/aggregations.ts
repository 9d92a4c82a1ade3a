/**
 * Compares the reply of an aggregation with a full scan. A sum does not show which documents it is made
 * of, so the check looks for them: each shard has answered at one of a few instants, and some choice of
 * one instant for each shard must yield exactly the reply.
 */

import type { IndexOperation } from '../../../src/kv/operation.js';
import { BUCKETS } from '../../../src/shard/slot.js';
import type { IndexDefinition } from '../../../src/storage/store/index/types.js';
import type { Plain } from '../../redis/support/resp-client.js';
import { type Aggregation, agrees, type Entries } from '../search/aggregations.js';
import type { Instant, KeyHistories } from '../search/history.js';
import { documentOf, indexOf } from '../search/model.js';

/** A shard's answer. Retries and restarts leave some that the reply does not use. */
export interface Part {
  readonly work: IndexOperation;
  readonly instants: readonly Instant[];
}

/** When the client sent its command. */
interface Start {
  readonly position: number;
  /** No key that has expired by this cluster time may count. */
  readonly time: number;
}

/** The documents that a shard may have used: it must have had every write from before the command. */
function snapshotsOf(history: KeyHistories, { work, instants }: Part, start: Start): Entries[] {
  const index = indexOf(work.index.args);
  const snapshots = new Map<string, Entries>();
  for (const { position, logTime } of instants) {
    if (history.hasChanged(work.buckets, position, start.position)) continue;
    const values = history.snapshot({ position, range: work.buckets });
    // A shard may ignore an overdue expiry only if it does not affect the reply.
    const entries = values.flatMap((value) => {
      const isOverdue = (value.expiresAt ?? Infinity) <= start.time;
      const document = isOverdue ? null : documentOf(index, value, logTime);
      return document === null || document.bad !== undefined ? [] : { ...document, key: value.key };
    });
    snapshots.set(JSON.stringify(entries), entries);
  }
  return [...snapshots.values()];
}

/** Yields each way to cover all buckets with snapshots from the parts. */
function* unionsOf(parts: ReadonlyMap<Part, readonly Entries[]>, first = 0): Generator<Entries> {
  if (first === BUCKETS) yield [];
  for (const [{ work }, snapshots] of parts) {
    if (work.buckets.first !== first) continue;
    for (const rest of unionsOf(parts, work.buckets.last + 1))
      for (const snapshot of snapshots) yield [...snapshot, ...rest];
  }
}

/** Returns null if the reply is right. Call only once the transactions of that time have been resolved. */
export function aggregationProblem(
  history: KeyHistories,
  definition: IndexDefinition,
  aggregation: Aggregation,
  reply: Plain,
  parts: readonly Part[],
  start: Start,
): string | null {
  const roundOf = (isStatistics: boolean, from: Start) =>
    new Map(
      parts
        .filter(({ work }) => work.index.id === definition.id)
        .filter(({ work }) => (work.kind === 'index-statistics') === isStatistics)
        .map((part) => [part, snapshotsOf(history, part, from)]),
    );
  // Statistics may count an overdue key, which changes only the scores.
  const anyTime = { ...start, time: 0 };
  const statistics = roundOf(true, anyTime);
  const index = indexOf(definition.args);
  let expected: unknown = 'nothing, since no shard was both asked and up to date';
  for (const union of unionsOf(roundOf(false, start))) {
    const documents = union.toSorted((a, b) => (a.key < b.key ? -1 : 1));
    const corpora = aggregation.hasScores ? [statistics, roundOf(false, anyTime)] : [];
    for (const corpus of [documents, ...corpora.flatMap((round) => [...unionsOf(round)])]) {
      const candidate = aggregation.reply(documents, index, corpus);
      if (agrees(candidate, reply)) return null;
      expected = candidate;
    }
  }
  return `it is ${JSON.stringify(reply)} instead of ${JSON.stringify(expected)}`;
}
