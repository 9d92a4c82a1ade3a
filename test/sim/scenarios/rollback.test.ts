/** Node 3 gets its disk back from a snapshot that was taken while it was running. */
import { describe, expect, it, vi } from 'vitest';
import { groupId } from '../../../src/shard/ids.js';
import {
  decodeSegmentHeader,
  FRAME_HEADER_BYTES,
  readFrame,
  SEGMENT_HEADER_BYTES,
  segmentKey,
} from '../../../src/storage/wal/format.js';
import { replaceDisk } from '../faults/lost-disk.js';
import { apply, openCluster, plan } from '../recovery/harness.js';
import { command } from './client.js';
import { forEachSeed, SCENARIO_TIMEOUT_MS, Scenario } from './scenario.js';

vi.setConfig({ testTimeout: SCENARIO_TIMEOUT_MS });

const SHARD = groupId(1);
const replicaOn = (s: Scenario, id: number) => s.node(id).running!.raftStore!.replicas.get(SHARD)!;

async function write(s: Scenario, key: string, count: number): Promise<void> {
  for (let i = 1; i <= count; i++) await s.set(key, `${i}`, [], s.node(3));
}

async function expectFenced(s: Scenario, id: number, text: string): Promise<void> {
  s.node(id).start();
  await s.until(`node ${id} exits`, () => !s.node(id).up);
  expect(s.node(id).lastError).toMatchObject({
    exitCode: 7,
    message: expect.stringContaining(text),
  });
  expect(s.node(id).isFenced).toBe(true);
}

describe('a restored node that a peer can expose', () => {
  it.each([
    ['a follower', 1, 1, 0],
    ['the leader', 3, 2, 0],
    ['a follower of a shard that is now idle', 1, 1, 20_000],
  ])('stays out until it is replaced, if it was %s', async (_, leader, writes, idleMs) => {
    const s = await Scenario.open({ spreadLeaders: false });
    await s.makeLeader(leader);
    const { self } = replicaOn(s, 3);
    const restore = s.node(3).snapshotDisk();
    s.kill(2);
    await write(s, 'k', writes);
    await s.advance(idleMs);
    restore(s.cluster.groupIds);
    await expectFenced(s, 3, 'rkv node replace 3');

    s.kill(1);
    await s.start(2);
    await expectFenced(s, 3, 'rkv node replace 3');

    await s.start(1);
    replaceDisk(s.cluster, 2);
    await s.advance(10_000);
    await s.converge();
    expect(replicaOn(s, 3).self).toBeGreaterThan(self);
    expect(await s.get('k', s.node(3))).toBe(`${writes}`);
  });

  it('forms no majority with a lagging peer that connects first', () =>
    forEachSeed(3, async (seed) => {
      const s = await Scenario.open({ seed, options: { shards: 3 } });
      const restore = s.node(3).snapshotDisk();
      s.kill(2);
      await write(s, 'k', 3);
      restore(s.cluster.groupIds);
      await s.advance(3_000);
      s.isolate(1);
      // Node 2 must already be campaigning, or no election would start this early anyway.
      await s.start(2);
      await s.advance(3_000);
      await s.start(3);
      await s.advance(400);
      expect(s.cluster.groupIds.map((group) => s.leader(group)?.id).filter(Boolean)).toEqual([]);
    }));

  it('can be recovered together with that peer, which supplies the lost writes', async () => {
    const s = await openCluster({});
    const restore = s.node(3).snapshotDisk();
    await write(s, 'k', 10);
    await s.advance(3_000);
    for (const id of [1, 2, 3]) s.kill(id);
    restore(s.cluster.groupIds);
    await apply(s, await plan(s, [1, 2, 3]));
    await s.start(1, 2, 3);
    await s.advance(3_000);
    expect(await s.get('k', s.node(3))).toBe('10');
  });

  it('is exposed after all nodes lose power, however often it restarts first', async () => {
    const s = await Scenario.open();
    const restore = s.node(3).snapshotDisk();
    await write(s, 'k', 2);
    await s.advance(3_000);
    for (const id of [1, 2, 3]) s.cutPower(id);
    restore(s.cluster.groupIds);
    for (let i = 0; i < 20; i++) {
      await s.start(3);
      await s.advance(300);
      s.kill(3);
    }
    await s.start(2);
    await expectFenced(s, 3, 'old copy');
  });
});

describe('the current disk, put back after a snapshot was fenced', () => {
  /** Returns when the snapshot has connected to node 2, which cannot expose it, but not to node 1. */
  async function startSnapshot(leader: number) {
    const s = await Scenario.open({ spreadLeaders: false });
    s.kill(2);
    const restoreSnapshot = s.node(3).snapshotDisk();
    await write(s, 'k', 3);
    s.kill(3);
    const restoreCurrent = s.node(3).snapshotDisk();
    await s.start(2);
    await s.makeLeader(leader);
    restoreSnapshot(s.cluster.groupIds);
    const [witness, restored] = [s.node(1).id, s.node(3).id];
    s.cluster.network.cut(witness, restored);
    s.cluster.network.cut(restored, witness);
    await s.start(3);
    await s.until('node 2 connects', () => s.node(2).running!.transport!.connected(restored));
    const exposeAndPutBack = async () => {
      s.reconnect(3);
      await expectFenced(s, 3, 'current directory');
      restoreCurrent(s.cluster.groupIds);
    };
    return { s, exposeAndPutBack };
  }

  it.each([
    [1, 3_000],
    [2, 100],
  ])('rejoins if node %i leads and the snapshot runs for %i ms', async (leader, runMs) => {
    const { s, exposeAndPutBack } = await startSnapshot(leader);
    await s.advance(runMs);
    expect(s.node(3).running!.log!.syncedFrame).toBe(0);
    await exposeAndPutBack();
    await s.start(3);
    await s.converge();
    s.kill(1);
    expect(await s.get('k', s.node(3))).toBe('3');
  });

  it('must be replaced if the snapshot has acknowledged entries', async () => {
    const { s, exposeAndPutBack } = await startSnapshot(2);
    await write(s, 'later', 2);
    await s.advance(2_000);
    await exposeAndPutBack();
    await expectFenced(s, 3, 'rkv node replace 3');
    replaceDisk(s.cluster, 2);
    await s.advance(10_000);
    await s.converge();
    expect([await s.get('k', s.node(3)), await s.get('later', s.node(3))]).toEqual(['3', '2']);
  });
});

describe('a node whose last WAL frame is damaged after it was synced and acknowledged', () => {
  /** Flips a bit in the last frame of a stopped node's WAL, and returns the frame's sequence. */
  function damageLastFrame(s: Scenario, id: number): number {
    const { cache, durable } = s.segments(id).at(-1)!;
    const key = segmentKey(decodeSegmentHeader(cache, 'segment'));
    let last = { sequence: 0, end: SEGMENT_HEADER_BYTES };
    for (;;) {
      const frame = readFrame(cache, last.end, key, last.end);
      if (frame === null) break;
      last = {
        sequence: frame.sequence,
        end: last.end + FRAME_HEADER_BYTES + frame.payload.length,
      };
    }
    for (const bytes of [cache, durable]) bytes[last.end - 1]! ^= 1;
    return last.sequence;
  }

  it('is fenced, although the damage looks like a torn tail', async () => {
    const s = await Scenario.open({ spreadLeaders: false });
    await s.makeLeader(1);
    // Without node 2, the write commits only once node 3 has synced and acknowledged it.
    s.kill(2);
    await s.set('k', 'acknowledged', [], s.node(1));
    const { syncedFrame } = s.node(3).running!.log!;
    s.cutPower(3);
    expect(damageLastFrame(s, 3)).toBe(syncedFrame);
    // Restoring the disk as it is now tells the simulator's invariants that the loss is deliberate.
    s.node(3).snapshotDisk()(s.cluster.groupIds);
    await expectFenced(s, 3, 'old copy');

    s.kill(1);
    await expectFenced(s, 3, 'rkv node replace 3');
  });
});

describe('a node that has lost nothing it acknowledged', () => {
  it('rejoins from a snapshot of an idle disk', async () => {
    const s = await Scenario.open();
    await s.advance(5_000);
    await s.makeLeader(1);
    await write(s, 'k', 1);
    await s.advance(30);
    const restore = s.node(3).snapshotDisk();
    // The commit index and a seal are written meanwhile.
    await s.advance(500);
    restore(s.cluster.groupIds);
    await s.start(3);
    await write(s, 'k', 1);
    await s.converge();
  });

  it('rejoins after losing entries that it sent before its own sync', () =>
    forEachSeed(4, async (seed) => {
      const s = await Scenario.open({ seed, spreadLeaders: false });
      await s.makeLeader(3);
      const { commit } = replicaOn(s, 3).view();
      s.node(3).disk.faults.hangs = true;
      s.send(command('set', 'k', 'v'.repeat(4000)), s.node(3));
      await s.until('the followers commit', () => replicaOn(s, 1).view().commit > commit);
      s.cutPower(3);
      s.node(3).disk.unhang();
      await s.start(3);
      await write(s, 'k', 1);
      await s.converge();
    }));
});

describe('a restored node that forms a majority without its lost writes', () => {
  /** Node 1 ends up as the only holder of `old`, and returns after nodes 2 and 3 have written `new`. */
  async function diverge(oldWrites: number, newWrites: number, holderForgets: boolean) {
    const s = await openCluster({ seed: oldWrites });
    await s.makeLeader(1);
    await s.converge();
    const restore = s.node(3).snapshotDisk();
    const forget = s.node(1).dataDir.snapshot();
    s.kill(2);
    await write(s, 'old', oldWrites);
    await s.advance(3_000);
    s.kill(1);
    if (holderForgets) forget();
    restore(s.cluster.groupIds);
    await s.start(2, 3);
    await s.makeLeader(2);
    await write(s, 'new', newWrites);
    expect(await s.get('old')).toBeNull();
    s.node(1).mayBeFenced = true;
    if (!holderForgets) {
      // The holder reaches the restored node before it hears from the leader.
      s.isolate(2);
      await s.start(1);
      await expectFenced(s, 3, 'old copy');
      s.reconnect(2);
    }
    await expectFenced(s, 1, 'rkv recover plan');
    await expectFenced(s, 1, 'Acknowledged writes');
    expect(s.node(2).serving).toBe(true);
    return s;
  }

  it.each([
    [20, 2, true],
    [2, 20, true],
    [6, 5, false],
  ])('stops the holder with its data intact (%i and %i writes)', async (old, fresh, forgets) => {
    const s = await diverge(old, fresh, forgets);
    for (const id of [2, 3]) s.kill(id);
    await expect(plan(s, [1, 2])).rejects.toThrow('different histories');
    await apply(s, await plan(s, [1]));
    await s.start(1);
    expect([await s.get('old'), await s.get('new')]).toEqual([`${old}`, null]);
  });

  it('stops the holder although both histories use the same term', async () => {
    const s = await openCluster({});
    await s.makeLeader(2);
    await s.converge();
    const restore = s.node(3).snapshotDisk();
    s.kill(2);
    await write(s, 'old', 5);
    await s.advance(1_000);
    const { term } = replicaOn(s, 1).view();
    s.kill(1);
    restore(s.cluster.groupIds);
    await s.start(2, 3);
    await write(s, 'a longer key', 2);
    expect(replicaOn(s, 2).view().term).toBe(term);
    s.node(1).mayBeFenced = true;
    await expectFenced(s, 1, 'conflicts with committed entry');
  });

  it('keeps serving while the holder is replaced', async () => {
    const s = await diverge(3, 3, true);
    replaceDisk(s.cluster, 0);
    await s.advance(10_000);
    await s.converge();
    expect(await s.get('new', s.node(1))).toBe('3');
  });

  it('is exposed by the returning holder, and its side can be recovered', async () => {
    const s = await diverge(3, 3, false);
    s.kill(2);
    const recovery = await plan(s, [2, 3]);
    expect(recovery.shards.map(({ fate }) => fate)).toEqual(['kept']);
    await apply(s, recovery);
    await s.start(2, 3);
    expect(await s.get('new')).toBe('3');
  });
});
