/** Reads a stream and its consumer groups from a server. */
import { formatId, MAX_ID, parseId } from '../../../kv/types/stream-id.js';
import { OMISSIONS } from '../omissions.js';
import { type JsonBytes, type StreamItem, toJsonBytes } from '../records.js';
import { type SourceKey, toProperties } from '../source-key.js';

/** Pages through rows that start with a stream ID. Exclusive ranges would need Redis 6.2. */
async function* byId<Row extends [Buffer, ...unknown[]]>(
  source: SourceKey,
  request: (start: Buffer, count: number) => Promise<Row[]>,
): AsyncGenerator<Row[]> {
  for (let start = 0n; start <= MAX_ID;) {
    const { page, count } = await source.fetch((size) =>
      request(Buffer.from(formatId(start)), size),
    );
    yield page;
    if (page.length < count) return;
    start = parseId((page.at(-1) as Row)[0]) + 1n;
  }
}

export async function* readStream(source: SourceKey): AsyncGenerator<StreamItem[]> {
  const { call } = source.server;
  const { key } = source.info;
  let length = 0;
  for await (const entries of byId<[Buffer, Buffer[]]>(source, (start, count) =>
    call('XRANGE', key, start, '+', 'COUNT', count),
  )) {
    length += entries.length;
    yield entries.map(([id, fields]) => ({
      kind: 'entry',
      id: id.toString(),
      fields: fields.map(toJsonBytes),
    }));
  }
  try {
    // Read after the entries, so that the counters cover all of them.
    const info = toProperties(await call('XINFO', 'STREAM', key));
    if (Number(info['pids-tracked']) > 0) source.server.onOmitted?.(OMISSIONS.producers);
    const entriesAdded = Number(info['entries-added'] ?? length);
    yield [
      {
        kind: 'counters',
        lastId: String(info['last-generated-id']),
        entriesAdded,
        maxDeletedId: String(info['max-deleted-entry-id'] ?? '0-0'),
      },
    ];
    for (const group of await call<unknown[][]>('XINFO', 'GROUPS', key))
      yield* readGroup(source, toProperties(group), entriesAdded);
  } catch (error) {
    // The stream may expire while it is being read.
    if ((await call<number>('EXISTS', key)) === 1) throw error;
  }
}

async function* readGroup(
  source: SourceKey,
  info: Record<string, unknown>,
  entriesAdded: number,
): AsyncGenerator<StreamItem[]> {
  const { call } = source.server;
  const { key } = source.info;
  const name = info.name as Buffer;
  const group = toJsonBytes(name);
  const entriesRead = Number(info['entries-read'] ?? Infinity);
  yield [
    {
      kind: 'group',
      group,
      lastDeliveredId: String(info['last-delivered-id']),
      // The group may have read entries that were added after the counters were read.
      entriesRead: entriesRead > entriesAdded ? null : entriesRead,
    },
  ];
  const consumers = await call<unknown[][]>('XINFO', 'CONSUMERS', key, name);
  yield consumers.map((consumer) => ({
    kind: 'consumer',
    group,
    consumer: toJsonBytes(toProperties(consumer).name as Buffer),
  }));
  for await (const rows of byId<PendingRow>(source, (start, count) =>
    call('XPENDING', key, name, start, '+', count),
  )) {
    yield rows.map((row) => fromPendingRow(group, row));
  }
}

/** A row of XPENDING. The idle time of an entry that XNACK has released is -1. */
type PendingRow = [id: Buffer, consumer: Buffer, idleMs: number, deliveryCount: number | bigint];

function fromPendingRow(group: JsonBytes, [idText, name, idleMs, count]: PendingRow): StreamItem {
  const id = idText.toString();
  const deliveryCount = Math.min(Number(count), Number.MAX_SAFE_INTEGER);
  // No command shows the order of release, so these entries will be claimed by ID.
  if (idleMs < 0) return { kind: 'released', group, id, order: 0, deliveryCount };
  const deliveredAt = new Date(Date.now() - idleMs).toISOString();
  return { kind: 'pending', group, consumer: toJsonBytes(name), id, deliveredAt, deliveryCount };
}
