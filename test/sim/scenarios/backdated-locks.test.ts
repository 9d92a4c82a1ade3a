/**
 * A long write's lock on a missing key counts from the key's last use. It must never count from before
 * that, even if the leader has lost its record of the use.
 *
 * @see docs/internals/transactions.md, "Locks on missing keys"
 */

import { describe, expect, it, onTestFinished, vi } from 'vitest';
import { TimestampCache } from '../../../src/kv/source/timestamp-cache.js';
import { groupId } from '../../../src/shard/ids.js';
import { keyBucket } from '../../../src/shard/slot.js';
import { requestJob, requestMerge } from '../jobs.js';
import { command } from './client.js';
import { SCENARIO_TIMEOUT_MS, Scenario } from './scenario.js';

vi.setConfig({ testTimeout: SCENARIO_TIMEOUT_MS });

/** Of three shards, the first has `{b}`, the second `{c}`, and the third `{a}`. */
const KEY = '{c}missing';
const SHARD = groupId(2);
const NEIGHBOR = groupId(1);
const BUCKET = keyBucket(Buffer.from(KEY));
const READ_TIME = "local t = redis.call('time') local now = t[1] * 1000 + t[2] / 1000";

/** Returns the time of the deletion. */
async function createAndDelete(scenario: Scenario): Promise<number> {
  await scenario.set(KEY, '41');
  await scenario.advance(10);
  const source = `${READ_TIME} redis.call('del', KEYS[1]) return now`;
  return Number(await scenario.execute(command('eval', source, '1', KEY)));
}

/** Records uses directly, since tens of thousands of simulated writes would take seconds. */
function overflow(cache: TimestampCache): void {
  for (let i = 0; i < 40_000; i++) cache.record(`other ${i}`);
}

const hasLeftShard = ({ cluster }: Scenario): boolean =>
  cluster.nodes.every(
    ({ running }) => (running!.raftStore!.replicas.get(SHARD)?.descriptor.range.last ?? 0) < BUCKET,
  );

const FAULTS: Record<string, (scenario: Scenario) => Promise<void>> = {
  'a leader change': (scenario) => scenario.makeLeader(3, [SHARD]),
  'a split': (scenario) => {
    const args = { shard: SHARD, at: BUCKET, into: 2 };
    requestJob(scenario.cluster, { kind: 'split', args }, 'split');
    return scenario.until('the shard has split', () => hasLeftShard(scenario));
  },
  'a merge': (scenario) => {
    requestMerge(scenario.cluster, NEIGHBOR, SHARD);
    return scenario.until('the shards have merged', () => hasLeftShard(scenario));
  },
};

describe.for([
  ['blocks on a missing key', 0],
  ['speculates that a key is missing', 40],
] as const)('a long write that %s', ([, earlierMisses]) => {
  /** Starts a script that reads the time and then increments `KEY`, and holds back its lock on `KEY`. */
  async function start(declaredKey: string) {
    const options = { shards: 3, balanceMs: 0, shortCommandSteps: 50_000 };
    const scenario = await Scenario.open({ options });
    await scenario.makeLeader(1);
    // A leader records uses only after its first transaction.
    await scenario.execute(command('del', '{a}', '{b}', '{c}'));
    await scenario.advance(20);
    const keepDetail = vi.spyOn(TimestampCache.prototype, 'keepDetail');
    onTestFinished(() => keepDetail.mockRestore());
    const attempts = new Set<string>();
    let resume: (() => void) | undefined;
    scenario.cluster.steps.active.add(({ node, pending, write }) => {
      const { work } = pending;
      if (work.kind !== 'lock' || !work.isLong) return false;
      attempts.add(work.id);
      if (resume || !work.items.some((item) => 'key' in item && item.key?.endsWith(KEY)))
        return false;
      resume = () => node.running?.process.receive('request', () => write(pending));
      return true;
    });
    const source = `for i = 1, 60000 do end ${READ_TIME}
      for i = 1, ${earlierMisses} do redis.call('incr', KEYS[1] .. i) end
      redis.call('incr', '${KEY}') return now`;
    const attempt = scenario.send(command('eval', source, '1', declaredKey), scenario.node(2));
    await scenario.until('the script asks for the lock', () => resume !== undefined);
    await scenario.advance(20);

    /** Returns the script's time. */
    async function finish(): Promise<number> {
      resume!();
      const time = Number(await scenario.awaitReply(attempt));
      expect(await scenario.get(KEY)).toBe('1');
      // A second attempt would have a later time, whatever the leader had answered.
      expect(attempts.size).toBe(1);
      return time;
    }
    return { scenario, finish, cache: keepDetail.mock.contexts[0] as TimestampCache };
  }

  it('keeps its time if the key stays unused', async () => {
    const { scenario, finish } = await start('{a}');
    const beforeLock = Number(
      await scenario.execute(command('eval', `${READ_TIME} return now`, '0')),
    );
    expect(await finish()).toBeLessThan(beforeLock);
  });

  it.for(Object.keys(FAULTS))('follows a deletion before %s', async (fault) => {
    // The script's other locks are in another shard, and survive the fault.
    const { scenario, finish } = await start('{a}');
    const deletedAt = await createAndDelete(scenario);
    await FAULTS[fault]!(scenario);
    expect(await finish()).toBeGreaterThanOrEqual(deletedAt);
  });

  it.for(['without', 'before', 'after'])(
    'follows a deletion %s an overflow of the record',
    async (when) => {
      // The script's first lock starts the detailed record in the key's shard.
      const { scenario, finish, cache } = await start('{c}');
      if (when === 'after') overflow(cache);
      const deletedAt = await createAndDelete(scenario);
      if (when === 'before') overflow(cache);
      const hasDetail = cache.detailBytes > 0;
      expect(await finish()).toBeGreaterThanOrEqual(deletedAt);
      expect(hasDetail).toBe(when === 'without');
    },
  );
});
