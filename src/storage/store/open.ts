/**
 * What the store says of this node when it is opened: replicas with their counts, the space
 * counter, and the numbers of its last batches. A row of the node itself that is damaged or missing
 * is told as damage of the whole: none of this state may be used then.
 */
import { asBuffer } from '../../common/bytes.js';
import { RkvError } from '../../common/errors.js';
import { getUint56 } from '../../common/integers.js';
import type { Descriptor } from '../../common/shard/descriptor.js';
import type { OrderedStore } from '../engine/ordered-store.js';
import { type BatchNumbers, readNumbers } from './batch-writer.js';
import { type Counts, decodeCounts } from './counts.js';
import { decodeDescriptor } from './descriptor-codec.js';
import { ALL_SPACES, decodeNodeKey, NODE_ROWS, spaceOfKey } from './keys.js';
import { decodeRow } from './row-codec.js';

export interface OpenedStore {
  readonly replicas: readonly { readonly descriptor: Descriptor; readonly counts: Counts }[];
  readonly nextSpace: number;
  readonly numbers: BatchNumbers;
  /** Null: everything of the node is there. */
  readonly damage: string | null;
}

interface NodeRow {
  readonly key: Buffer;
  readonly number: number;
  readonly stored: Buffer;
}

const PAGE = 1000;

export async function readNodeRows(store: OrderedStore): Promise<OpenedStore> {
  const byKind = new Map<number, NodeRow[]>();
  let damage: string | null = null;
  const iterator = store.iterate({ gte: Buffer.alloc(4), lt: ALL_SPACES.gte });
  try {
    for (;;) {
      const pairs = await iterator.next(PAGE);
      if (pairs.length === 0) break;
      for (const [raw, value] of pairs) {
        const key = asBuffer(raw);
        const name = decodeNodeKey(key);
        if (name === null) {
          damage ??= 'a row of the node has a key of no known form';
          continue;
        }
        const rows = byKind.get(name.kind) ?? [];
        rows.push({ key, number: name.number, stored: asBuffer(value) });
        byKind.set(name.kind, rows);
      }
    }
  } finally {
    await iterator.close();
  }
  const { numbers, lost } = readNumbers(byKind.get(NODE_ROWS.batch) ?? []);
  damage ??= lost;
  if (numbers.kept.length === 0 && byKind.size > 0)
    damage ??= 'the numbers of all batches are missing';
  const nextSpace = readNextSpace(byKind.get(NODE_ROWS.nextSpace)?.[0]);
  if (nextSpace === null) damage ??= 'the counter of spaces is damaged';
  const replicas = [];
  for (const row of byKind.get(NODE_ROWS.replica) ?? []) {
    const counts = (byKind.get(NODE_ROWS.counts) ?? []).find((of) => of.number === row.number);
    const replica = readReplicaRows(row, counts);
    if (typeof replica === 'string') damage ??= replica;
    else replicas.push(replica);
  }
  const free = (await highestSpace(store)) + 1;
  return { replicas, nextSpace: Math.max(nextSpace ?? 1, free), numbers, damage };
}

/** A broken-off snapshot may have left rows in a space that the counter has not heard of. */
async function highestSpace(store: OrderedStore): Promise<number> {
  const iterator = store.iterate({ ...ALL_SPACES, reverse: true });
  try {
    const [last] = await iterator.next(1);
    return last === undefined ? 0 : spaceOfKey(asBuffer(last[0]));
  } finally {
    await iterator.close();
  }
}

function readNextSpace(row: NodeRow | undefined): number | null {
  if (row === undefined) return 1;
  const value = decodeRow(row.key, row.stored);
  return value === null || value.length !== 7 ? null : getUint56(value, 0);
}

function readReplicaRows(row: NodeRow, packed: NodeRow | undefined) {
  const bytes = decodeRow(row.key, row.stored);
  if (bytes === null) return `the descriptor of shard ${row.number} fails its check`;
  const payload = packed === undefined ? null : decodeRow(packed.key, packed.stored);
  const counts = payload === null ? null : decodeCounts(payload);
  if (counts === null) return `the counts of shard ${row.number} are missing or fail their check`;
  try {
    return { descriptor: decodeDescriptor(bytes), counts };
  } catch (error) {
    if (error instanceof RkvError) return error.message;
    throw error;
  }
}
