import { describe, expect, it, vi } from 'vitest';
import { systemClock } from '../../src/common/clock.js';
import type { RaftStoreContext } from '../../src/raftstore/context.js';
import type { ReceivedSnapshot } from '../../src/raftstore/replica/replica.js';
import { SnapshotManager } from '../../src/raftstore/snapshot-manager.js';
import type { SnapshotHeader } from '../../src/rpc/transport/transport.js';
import { groupId, logIndex, nodeId, replicaId, term } from '../../src/shard/ids.js';
import { descriptorWith } from '../support/descriptor.js';

const HEADER: SnapshotHeader = {
  group: groupId(1),
  from: replicaId(1),
  to: replicaId(2),
  term: term(7),
  index: logIndex(329),
  indexTerm: term(7),
  formatVersion: 1,
  descriptor: new Uint8Array(0),
  dataBytes: 100,
  compressionRatio: 0.5,
};
const TOTALS = { chunks: 1, records: 1, digest: 1 };
const WAIT = { interval: 1, timeout: 20_000 };

/** Starts receiving a snapshot with the given free disk space and records what happens to it. */
function receiver(headroomBytes = HEADER.dataBytes, isPatched = false) {
  const events: string[] = [];
  const offered: ReceivedSnapshot[] = [];
  let finished = (): void => undefined;
  let fail = (_error: Error): void => undefined;
  const incoming = {
    storagePrefix: 5,
    chunk: async () => undefined,
    finish: () =>
      new Promise((resolve, reject) => {
        fail = reject;
        finished = () => resolve(descriptorWith());
      }),
    abort: async () => void events.push('deleted'),
  };
  const replica = {
    self: replicaId(2),
    stopped: false,
    offerSnapshot: (received: ReceivedSnapshot) => void offered.push(received),
  };
  const deps = {
    clock: systemClock,
    limits: { jobBytesPerSecond: 1 },
    headroomBytes: async () => headroomBytes,
    store: { receive: () => incoming, tables: { isPatched } },
    replicas: { get: () => replica },
    logEvent: () => undefined,
  } as unknown as RaftStoreContext;
  const sink = new SnapshotManager(deps, {} as never, {} as never).receive(nodeId(1), HEADER);
  return { sink, events, offered, finish: () => finished(), fail: (error: Error) => fail(error) };
}

const nextIteration = (): Promise<void> => new Promise((resolve) => void setImmediate(resolve));

describe('an incoming snapshot', () => {
  it('is deleted if the stream breaks early', async () => {
    const { sink, events } = receiver();
    await sink.chunk(new Uint8Array(1));
    sink.abort('gone');
    await nextIteration();
    expect(events).toEqual(['deleted']);
  });

  it('is rejected and deleted if it does not fit on disk', async () => {
    const { sink, events } = receiver(HEADER.dataBytes - 1);
    await expect(sink.chunk(new Uint8Array(1))).rejects.toMatchObject({ code: 'FULL' });
    expect(events).toEqual(['deleted']);
  });

  it('needs only its compressed size on a node that compresses', async () => {
    const { sink } = receiver(HEADER.dataBytes / 2, true);
    await expect(sink.chunk(new Uint8Array(1))).resolves.toBeUndefined();
  });

  it('is deleted exactly once on a digest mismatch, before the sender sees the error', async () => {
    const { sink, events, offered, fail } = receiver();
    const ended = sink.finish(TOTALS);
    fail(new Error('digest mismatch'));
    await expect(ended).rejects.toThrow('digest mismatch');
    expect(events).toEqual(['deleted']);
    sink.abort('digest mismatch');
    await nextIteration();
    expect(events).toEqual(['deleted']);
    expect(offered).toEqual([]);
  });

  it('is kept if the stream breaks after the offer, since its WAL record may be durable', async () => {
    const { sink, events, offered, finish } = receiver();
    const ended = sink.finish(TOTALS);
    finish();
    await nextIteration();
    expect(offered).toHaveLength(1);
    sink.abort('gone');
    await nextIteration();
    expect(events).toEqual([]);
    offered[0]?.onInstalled();
    await ended;
    expect(events).toEqual([]);
  });

  it('is not offered if the stream breaks while its last records are written', async () => {
    const { sink, events, offered, finish } = receiver();
    const ended = sink.finish(TOTALS);
    sink.abort('gone');
    finish();
    await expect(ended).rejects.toThrow('gone');
    expect(offered).toHaveLength(0);
    expect(events).toEqual(['deleted']);
  });

  it('is deleted if Raft rejects it', async () => {
    const { sink, events, offered, finish } = receiver();
    const ended = sink.finish(TOTALS);
    finish();
    await nextIteration();
    offered[0]?.onRejected('older than the local state');
    await expect(ended).rejects.toThrow('older');
    expect(events).toEqual(['deleted']);
  });
});

/** Starts sending a snapshot from a leader in term 7. */
function sender(group = 1, role = 'voter') {
  const delays: number[] = [];
  const sent: number[] = [];
  const headers: SnapshotHeader[] = [];
  const events: string[] = [];
  const to = replicaId(2);
  const status = { role: 'leader', term: term(7) };
  const replica = {
    self: replicaId(1),
    stopped: true,
    nodeForReplica: () => nodeId(2),
    view: () => status,
    descriptor: { members: [{ replica: to, role }] },
  };
  async function* chunks() {
    yield new Uint8Array(3);
    yield new Uint8Array(4);
  }
  const descriptor = descriptorWith();
  const snapshot = { descriptor, chunks: chunks(), close: async () => void events.push('closed') };
  const deps = {
    store: { snapshot: async () => snapshot },
    wal: { hold: () => undefined },
    replicas: { get: () => replica },
    clock: {
      monotonic: () => 0,
      after(ms: number, run: () => void) {
        delays.push(ms);
        run();
      },
    },
    limits: { jobBytesPerSecond: 1000 },
    logEvent: (line: string) => void events.push(line),
    transport: {
      async sendSnapshot(_: number, header: SnapshotHeader, source: AsyncIterable<Uint8Array>) {
        headers.push(header);
        for await (const chunk of source) sent.push(chunk.length);
      },
    },
  } as unknown as RaftStoreContext;
  const catchUp = { onSnapshot: () => undefined, onSnapshotChunk: () => undefined };
  new SnapshotManager(deps, {} as never, catchUp as never).send(groupId(group), to);
  return { delays, sent, headers, events, status };
}

describe('an outgoing snapshot', () => {
  // At one byte per millisecond, the second chunk waits for the three bytes of the first.
  it.each([
    ['a new replica of a shard', 1, 'learner', [3]],
    ['a voter that lags', 1, 'voter', []],
    ['a new replica of the metadata group', 0, 'learner', []],
  ])('is rate-limited only for shard learners: %s', async (_, group, role, expected) => {
    const { delays, sent, headers } = sender(group, role);
    await vi.waitUntil(() => sent.length === 2, WAIT);
    expect(delays).toEqual(expected);
    expect(headers).toMatchObject([{ term: 7 }]);
  });

  it('is abandoned if the term changes before streaming starts', async () => {
    const { headers, events, status } = sender();
    status.term = term(8);
    await vi.waitUntil(() => events.includes('closed'), WAIT);
    await nextIteration();
    expect(headers).toEqual([]);
    expect(events).toEqual(['closed', 'failed to send snapshot']);
  });
});

it("a snapshot has the sender's compression ratio", async () => {
  const sendSnapshot = vi.fn();
  const replica = { stopped: true, nodeForReplica: () => 2, view: () => ({ role: 'leader' }) };
  const snapshot = async () => ({ descriptor: descriptorWith({}), close: vi.fn() });
  const context = {
    clock: systemClock,
    limits: { jobBytesPerSecond: 1 },
    store: { snapshot, tables: { isPatched: true }, compressionRatio: 0.5 },
    replicas: { get: () => replica },
    transport: { sendSnapshot },
  };
  const catchUp = { onSnapshot: vi.fn() };
  new SnapshotManager(context as never, {} as never, catchUp as never).send(
    HEADER.group,
    HEADER.to,
  );
  await vi.waitFor(() => expect(sendSnapshot).toHaveBeenCalled(), WAIT);
  expect(sendSnapshot.mock.lastCall![1].compressionRatio).toBe(0.5);
});
