/** DUMP and RESTORE of streams. */
import { must } from '../../common/assert.js';
import type { Txn } from '../handler/txn.js';
import type { RdbStreamItem } from './rdb/rdb-stream.js';
import { Stream, type StreamEntry } from './stream.js';
import { ConsumerGroup, mapGroupTimes, type PendingEntry } from './stream-group.js';
import type { ValueType } from './value-type.js';

const LISTPACK_ITEM_STEPS = 20;
/** Entries are appended in batches that fill many leaves, but take little memory. */
const RESTORED_BATCH_BYTES = 64 * 1024;

function* dumpStream(txn: Txn, stream: Stream): Iterable<RdbStreamItem> {
  const toUnix = (time: number): number => time + txn.wallOffsetMs;
  for (const { id, fields } of stream.entries()) {
    txn.charge((fields.length + 5) * LISTPACK_ITEM_STEPS);
    yield { kind: 'entry', id, fields };
  }
  const { lastId, maxDeletedId, entriesAdded } = stream;
  yield { kind: 'counters', lastId, maxDeletedId, entriesAdded };
  for (const group of ConsumerGroup.all(stream)) {
    const { name, lastDeliveredId, entriesRead } = group;
    yield { kind: 'group', name, lastDeliveredId, entriesRead };
    for (const { name, seenAt, activeAt } of group.consumers())
      yield {
        kind: 'consumer',
        name,
        seenAt: toUnix(seenAt),
        activeAt: activeAt === null ? null : toUnix(activeAt),
      };
    for (const entry of group.pendingEntries({}))
      yield entry.consumer === null
        ? { kind: 'released', ...entry }
        : { kind: 'pending', ...entry, deliveredAt: toUnix(entry.deliveredAt) };
  }
}

export const STREAM_TYPE: ValueType<'stream'> = {
  name: 'stream',
  encoding: () => 'stream',
  mapElementTimes: mapGroupTimes,
  dump: (txn, key) => [...dumpStream(txn, must(Stream.open(txn, key), 'stream'))],
  restore(txn, key, items) {
    const fromUnix = (time: number): number => Math.min(time, 2 ** 52) - txn.wallOffsetMs;
    const stream = Stream.create(txn, key);
    let group: ConsumerGroup | null = null;
    const pending: PendingEntry[] = [];
    const saveGroup = (): void => {
      group?.putPending(pending.splice(0));
      group?.save();
    };
    const batch: StreamEntry[] = [];
    let batchBytes = 0;
    for (const item of items) {
      if (item.kind === 'entry') {
        batch.push(item);
        for (const { length } of item.fields) batchBytes += 1 + length;
        if (batchBytes < RESTORED_BATCH_BYTES) continue;
        stream.appendAll(batch.splice(0));
        batchBytes = 0;
      } else if (item.kind === 'counters') {
        stream.appendAll(batch);
        stream.lastId = item.lastId;
        stream.maxDeletedId = item.maxDeletedId;
        stream.entriesAdded = item.entriesAdded;
        stream.save();
      } else if (item.kind === 'group') {
        const { lastDeliveredId, entriesRead = stream.entriesAddedUpTo(lastDeliveredId) } = item;
        saveGroup();
        group = ConsumerGroup.create(stream, item.name);
        group.lastDeliveredId = lastDeliveredId;
        group.entriesRead = entriesRead;
      } else if (item.kind === 'consumer') {
        const consumer = must(group, 'group').ensureConsumer(item.name, fromUnix(item.seenAt));
        consumer.activeAt = item.activeAt === null ? null : fromUnix(item.activeAt);
      } else if (item.kind === 'released') pending.push(item);
      else pending.push({ ...item, deliveredAt: fromUnix(item.deliveredAt) });
    }
    saveGroup();
    for (const restored of ConsumerGroup.all(stream))
      restored.indexDangling(restored.pendingIds({}));
  },
};
