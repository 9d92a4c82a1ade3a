/** Followers that catch up under load. Sizes are 1/128 of the defaults, and links limit the rates. */
import { describe, expect, it, vi } from 'vitest';
import { RkvError } from '../../../src/common/errors.js';
import type { Options } from '../../../src/config/options.js';
import { groupId } from '../../../src/shard/ids.js';
import { type Attempt, command } from './client.js';
import { SCENARIO_TIMEOUT_MS, Scenario } from './scenario.js';

vi.setConfig({ testTimeout: SCENARIO_TIMEOUT_MS });

const SCALED_MIB = 8 * 1024;
const LINK_BYTES_PER_SECOND = 16 * SCALED_MIB;
const SIZES = {
  maxBatchBytes: SCALED_MIB / 4,
  maxAppendBytes: SCALED_MIB,
  maxInflightBytes: 8 * SCALED_MIB,
  segmentBytes: 8 * SCALED_MIB,
  logBytesPerGroup: 1024 * SCALED_MIB,
  balanceMs: 0,
};

/** Node 1 leads every group, and its clients keep the link to node 2 saturated. */
async function underLoad(
  options: Partial<Options> = {},
  { clients = 4, valueBytes = SCALED_MIB, keys = 1000 } = {},
) {
  const scenario = await Scenario.open({ spreadLeaders: false, options: { ...SIZES, ...options } });
  await scenario.makeLeader(1);
  const { network, timeline } = scenario.cluster;
  const setLink = (id: number, share: number): void => {
    network.wire(1, id).bytesPerSecond = share * LINK_BYTES_PER_SECOND;
  };
  for (const id of [2, 3]) setLink(id, 1);
  const store = (id: number) => scenario.node(id).running!.raftStore!;
  const attempts: (Attempt | null)[] = Array(clients).fill(null);
  let writes = 0;
  /** Returns the share of the link's bandwidth that the clients got. */
  async function write(ms: number): Promise<number> {
    const [end, before] = [timeline.now + ms, writes];
    while (timeline.now < end) {
      for (const [i, attempt] of attempts.entries()) {
        if (attempt !== null && attempt.reply === undefined) continue;
        if (attempt?.reply instanceof RkvError) throw attempt.reply;
        const set = command('set', `k${writes++ % keys}`, 'v'.repeat(valueBytes));
        attempts[i] = scenario.send(set, scenario.node(1));
      }
      await scenario.advance(20);
    }
    return ((writes - before) * valueBytes * 1000) / ms / LINK_BYTES_PER_SECOND;
  }
  const terms = () => [...store(1).replicas.values()].map((replica) => replica.view().term);
  const initialTerms = terms();
  /** Writes until node 3 has applied what was committed a second before. Returns the snapshots sent. */
  async function catchUp(maxSeconds: number): Promise<number> {
    for (let seconds = 1, total = 0; seconds <= maxSeconds; seconds++) {
      const goals = [...store(1).replicas.values()].map(({ group, applied }) => ({
        group,
        applied,
      }));
      total += await write(1000);
      if (goals.some(({ group, applied }) => store(3).replicas.get(group)!.applied < applied))
        continue;
      expect(total / seconds).toBeGreaterThan(0.3);
      expect(terms()).toEqual(initialTerms);
      return store(1).snapshots.stats.sent;
    }
    throw new Error('node 3 has not caught up');
  }
  async function freeze(id: number, ms: number): Promise<number> {
    const { process } = scenario.node(id).running!;
    process.pause();
    const share = await write(ms);
    process.resume();
    return share;
  }
  await write(1000);
  return { scenario, setLink, store, write, freeze, catchUp };
}

describe('a follower that is no faster than the writers', () => {
  it('catches up from the log after a freeze, and then the writers regain their rate', async () => {
    const { write, freeze, catchUp } = await underLoad();
    expect(await freeze(3, 8000)).toBeGreaterThan(0.9);
    expect(await catchUp(25)).toBe(0);
    await write(3000);
    expect(await write(3000)).toBeGreaterThan(0.9);
  });

  it('catches up from the log of many shards after a restart', async () => {
    const { scenario, write, catchUp } = await underLoad({ shards: 12 });
    scenario.kill(3);
    await write(8000);
    await scenario.start(3);
    expect(await catchUp(30)).toBe(0);
  });

  it('catches up with many small writes', async () => {
    const { freeze, catchUp } = await underLoad({}, { clients: 24, valueBytes: 1000 });
    await freeze(3, 3000);
    expect(await catchUp(12)).toBe(0);
  });

  it('catches up over a slower link', async () => {
    const { setLink, freeze, catchUp } = await underLoad();
    setLink(3, 0.7);
    await freeze(3, 3000);
    expect(await catchUp(25)).toBe(0);
  });

  it('needs one snapshot, even if it falls silent afterwards', async () => {
    const { scenario, store, write, freeze, catchUp } = await underLoad({
      logBytesPerGroup: 8 * SCALED_MIB,
    });
    scenario.kill(3);
    await write(3000);
    await scenario.start(3);
    while (store(1).snapshots.stats.sent === 0) await write(20);
    await freeze(3, 3000);
    expect(await catchUp(20)).toBe(1);
  });

  it('gets a snapshot if the shard is much smaller than the missed log', async () => {
    const { freeze, catchUp } = await underLoad({}, { keys: 4 });
    await freeze(3, 10_000);
    expect(await catchUp(5)).toBe(1);
  });
});

it('promotes a new learner after one slow snapshot', async () => {
  const { scenario, setLink, store, write } = await underLoad({ logBytesPerGroup: 8 * SCALED_MIB });
  await scenario.addNode();
  await write(2000);
  const { sent } = store(1).snapshots.stats;
  const move = { kind: 'move', shard: 1, from: 3, to: 4 } as const;
  Object.assign(scenario.cluster.network.wire(4, 1), { minLatencyMs: 300, maxLatencyMs: 300 });
  await scenario.administer(({ jobs }) => jobs.start('move', move, 5000));
  const isVoter = () =>
    store(1)
      .replicas.get(groupId(1))!
      .descriptor.members.some(({ node, role }) => node === 4 && role === 'voter');
  for (let ms = 0; ms < 20_000 && !isVoter(); ms += 100) {
    // Latency slows the snapshot, and bandwidth the log that follows it.
    if (store(4).replicas.get(groupId(1))?.applied) setLink(4, 1);
    await write(100);
  }
  expect(isVoter()).toBe(true);
  expect(store(1).snapshots.stats.sent - sent).toBe(1);
});

describe('a very slow follower', () => {
  it.each([
    ['the limit of the node', { snapshotLogBytes: 32 * SCALED_MIB }, null],
    ['the free disk space', {}, 160 * SCALED_MIB],
  ])('does not slow the writers, and its log stays within %s', async (_, options, freeBytes) => {
    const { scenario, setLink, write } = await underLoad(options);
    scenario.node(1).disk.faults.freeBytes = freeBytes;
    setLink(3, 0.2);
    expect(await write(15_000)).toBeGreaterThan(0.9);
    expect(scenario.segments(1).length).toBeLessThanOrEqual(18);
  });
});

it('does not throttle writes for a follower that counts as slow', async () => {
  const { scenario, setLink, store, write } = await underLoad();
  setLink(3, 0.7);
  scenario.slowDisk(3);
  await write(12_000);
  expect(store(3).health.slowness?.cause).toBe('disk');
  expect(await write(8000)).toBeGreaterThan(0.9);
});

it('holds no election when the whole machine stalls while a follower is frozen', async () => {
  const { scenario, store, write } = await underLoad();
  const view = () => store(1).replicas.get(groupId(1))!.view();
  const { term } = view();
  const [leader, follower, frozen] = [1, 2, 3].map((id) => scenario.node(id).running!.process);
  for (const id of [1, 2]) scenario.slowDisk(id);
  frozen!.pause();
  for (let i = 0; i < 10; i++) {
    await write(700 + 20 * i);
    for (const process of [leader, follower]) process!.pause();
    await scenario.advance(1500);
    for (const process of [leader, follower]) process!.resume();
  }
  expect(view()).toMatchObject({ role: 'leader', term });
});
