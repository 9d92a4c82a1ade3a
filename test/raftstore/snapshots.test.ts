import { describe, expect, it } from 'vitest';
import { systemClock } from '../../src/common/clock.js';
import { groupId, logIndex, nodeId, replicaId, term } from '../../src/common/ids.js';
import type { ReceivedSnapshot } from '../../src/raftstore/replica/snapshot-installer.js';
import { SnapshotManager, type SnapshotManagerDeps } from '../../src/raftstore/snapshot-manager.js';
import type { SnapshotHeader } from '../../src/rpc/transport/transport.js';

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
};
const TOTALS = { chunks: 1, rows: 1, digest: 1, removals: Buffer.alloc(0) };

/** A receiver that notes what happens to what it received, with so much room. */
function receiver(spareBytes = HEADER.dataBytes) {
  const done: string[] = [];
  const offered: ReceivedSnapshot[] = [];
  let finished = (): void => undefined;
  let refuse = (_error: Error): void => undefined;
  const incoming = {
    space: 5,
    chunk: async () => undefined,
    finish: () =>
      new Promise((resolve, reject) => {
        refuse = reject;
        finished = () => resolve({ members: [] });
      }),
    abort: async () => void done.push('deleted'),
  };
  const replica = {
    self: replicaId(2),
    stopped: false,
    offer: (received: ReceivedSnapshot) => void offered.push(received),
  };
  const parts = {
    room: { clock: systemClock, spareBytes: async () => spareBytes },
    state: { receive: () => incoming, encodeDescriptor: () => new Uint8Array(0) },
    replica: () => replica,
    say: () => undefined,
  } as unknown as SnapshotManagerDeps;
  const sink = new SnapshotManager(parts).receive(nodeId(1), HEADER);
  return { sink, done, offered, finish: () => finished(), refuse: (error: Error) => refuse(error) };
}

const settled = (): Promise<void> => new Promise((resolve) => void setImmediate(resolve));

describe('a snapshot that comes in', () => {
  it('is deleted when its stream breaks before its end', async () => {
    const { sink, done } = receiver();
    await sink.chunk(new Uint8Array(1));
    sink.abort('gone');
    await settled();
    expect(done).toEqual(['deleted']);
  });

  it('is refused and deleted when the disk has no room for it', async () => {
    const { sink, done } = receiver(HEADER.dataBytes - 1);
    await expect(sink.chunk(new Uint8Array(1))).rejects.toMatchObject({ code: 'FULL' });
    expect(done).toEqual(['deleted']);
  });

  it('is deleted when its sums are wrong at its end, once, before its sender hears of it', async () => {
    const { sink, done, offered, refuse } = receiver();
    const ended = sink.finish(TOTALS);
    refuse(new Error('its digest is another'));
    await expect(ended).rejects.toThrow('its digest is another');
    expect(done).toEqual(['deleted']);
    sink.abort('its digest is another');
    await settled();
    expect(done).toEqual(['deleted']);
    expect(offered).toEqual([]);
  });

  it('stays when the stream breaks after it was offered: its record may be durable', async () => {
    const { sink, done, offered, finish } = receiver();
    const ended = sink.finish(TOTALS);
    finish();
    await settled();
    expect(offered).toHaveLength(1);
    sink.abort('gone');
    await settled();
    expect(done).toEqual([]);
    offered[0]?.onInstalled();
    await ended;
    expect(done).toEqual([]);
  });

  it('is not offered when the stream breaks while its last rows are written', async () => {
    const { sink, done, offered, finish } = receiver();
    const ended = sink.finish(TOTALS);
    sink.abort('gone');
    finish();
    await expect(ended).rejects.toThrow('gone');
    expect(offered).toHaveLength(0);
    expect(done).toEqual(['deleted']);
  });

  it('is deleted when the core does not want it', async () => {
    const { sink, done, offered, finish } = receiver();
    const ended = sink.finish(TOTALS);
    finish();
    await settled();
    offered[0]?.onRejected('older than what is here');
    await expect(ended).rejects.toThrow('older');
    expect(done).toEqual(['deleted']);
  });
});

/** A leader in term 7 of a group with one member to send to. */
function sender(group = 1, role = 'voter') {
  const taken: number[] = [];
  const sent: number[] = [];
  const headers: SnapshotHeader[] = [];
  const done: string[] = [];
  const to = replicaId(2);
  const standing = { role: 'leader', term: term(7) };
  const replica = {
    self: replicaId(1),
    stopped: true,
    where: { nodeOf: () => nodeId(2) },
    view: () => standing,
    descriptor: { members: [{ replica: to, role }] },
  };
  async function* chunks() {
    yield new Uint8Array(3);
    yield new Uint8Array(4);
  }
  const descriptor = { applied: { index: logIndex(9), term: term(7) }, formatVersion: 1 };
  const snapshot = { descriptor, chunks: chunks(), close: async () => void done.push('closed') };
  const parts = {
    state: { snapshot: async () => snapshot, encodeDescriptor: () => new Uint8Array(0) },
    log: { hold: () => undefined },
    replica: () => replica,
    room: { clock: systemClock },
    pace: { take: async (bytes: number) => void taken.push(bytes) },
    say: (line: string) => void done.push(line),
    transport: {
      async sendSnapshot(_: number, header: SnapshotHeader, source: AsyncIterable<Uint8Array>) {
        headers.push(header);
        for await (const chunk of source) sent.push(chunk.length);
      },
    },
  } as unknown as SnapshotManagerDeps;
  new SnapshotManager(parts).send(groupId(group), to);
  return { taken, sent, headers, done, standing };
}

describe('a snapshot that goes out', () => {
  it.each([
    ['a new replica of a shard', 1, 'learner', [3, 4]],
    ['a voter that lags', 1, 'voter', []],
    ['a new replica of the catalogue', 0, 'learner', []],
  ])('keeps to the pace of jobs for %s', async (_, group, role, expected) => {
    const { taken, sent, headers } = sender(group, role);
    while (sent.length < 2) await settled();
    expect(taken).toEqual(expected);
    expect(headers).toMatchObject([{ term: 7 }]);
  });

  it('is given up when another term begins before it does: who sends it may not lead there', async () => {
    const { headers, done, standing } = sender();
    standing.term = term(8);
    while (!done.includes('closed')) await settled();
    await settled();
    expect(headers).toEqual([]);
    expect(done).toEqual(['closed', 'snapshot not delivered']);
  });
});
