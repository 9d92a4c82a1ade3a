/** Leader changes on nodes that are too busy to apply their logs. */
import { describe, expect, it, vi } from 'vitest';
import { type Command, LINEARIZABLE } from '../../../src/api/request.js';
import type { MonoMs } from '../../../src/common/time.js';
import { toRequest } from '../../../src/kv/request.js';
import { groupId, nodeId } from '../../../src/shard/ids.js';
import { type Attempt, command } from './client.js';
import { SCENARIO_TIMEOUT_MS, Scenario } from './scenario.js';

vi.setConfig({ testTimeout: SCENARIO_TIMEOUT_MS });

const SHARD = groupId(1);
const TIMEOUT_MS = 5_000;

/** Node 1 leads both shards. Key `b` is in the first, and `a` in the second. */
async function open() {
  const options = { shards: 2, balanceMs: 0, requestTimeoutMs: TIMEOUT_MS };
  const scenario = await Scenario.open({ spreadLeaders: false, options });
  await scenario.execute(command('mset', '{b}first', '1', '{a}first', '1'));
  await scenario.advance(1_000);
  const store = (id: number) => scenario.node(id).running!.raftStore!;
  const runOn = (id: number, action: () => void) =>
    scenario.node(id).running!.process.schedule(0, 'scenario', action);

  /** The node keeps acknowledging the first shard's entries, but applies none for this long. */
  function delayApply(id: number, ms: number): void {
    const { process } = scenario.node(id).running!;
    const loaded = new Promise<void>((resolve) => process.schedule(ms, 'load', resolve));
    vi.spyOn(store(id).replicas.get(SHARD)!.stateMachine!, 'prefetch').mockReturnValueOnce(loaded);
  }

  async function fallBehind(...ids: number[]): Promise<void> {
    for (const id of ids) delayApply(id, 12_000);
    await scenario.set('b', '1');
    await scenario.advance(2_000);
  }

  /** Sends a command through node 3 without a deadline of its own, as a Redis client does. */
  function sendPatiently(request: Command): Attempt {
    const attempt: Attempt = { reply: undefined };
    const { grpc, process } = scenario.node(3).running!;
    const deadline = (process.monotonic() + TIMEOUT_MS) as MonoMs;
    const requester = { hasLeft: false, isPatient: true };
    const routed = {
      work: toRequest(request),
      requestId: null,
      read: LINEARIZABLE,
      deadline,
      requester,
    };
    runOn(3, () => grpc!.router.execute(routed, (reply) => Object.assign(attempt, { reply })));
    return attempt;
  }

  /** Makes node 2 lead the first shard, however far behind it is. */
  function forceTransfer(): void {
    const leader = store(1).replicas.get(SHARD)!;
    runOn(1, () => {
      leader.raft.transferLeader(leader.replicaOnNode(nodeId(2))!);
      leader.wake();
    });
  }

  return { scenario, store, runOn, forceTransfer, delayApply, fallBehind, sendPatiently };
}

describe('a follower that is behind in applying', () => {
  it('gets the leadership only once it has caught up, but that of another shard at once', async () => {
    const { scenario, fallBehind } = await open();
    await fallBehind(2);
    const transfer = (shard: number) =>
      scenario.administer((admin) =>
        admin.transferLeader(shard, 2, 1_000).catch(({ code }) => code),
      );
    expect(await transfer(1)).toBe('OUTCOME_UNKNOWN');
    expect(await transfer(2)).toBeUndefined();
    await scenario.advance(5_000);
    expect(scenario.leader()?.id).toBe(1);
    await scenario.until('node 2 leads', () => scenario.leader()?.id === 2);
  });

  describe.each(['shuts down', 'is low on disk space'])('when the leader %s', (cause) => {
    it.each([
      { behind: [2], successors: [3] },
      { behind: [3], successors: [2] },
      { behind: [2, 3], successors: [2, 3] },
    ])('is the last choice: $behind', async ({ behind, successors }) => {
      const { scenario, store, runOn, fallBehind } = await open();
      await fallBehind(...behind);
      if (cause === 'shuts down') runOn(1, () => store(1).drainLeaders());
      else vi.spyOn(store(1).health, 'diskSpaceLow', 'get').mockReturnValue(true);
      await scenario.until('another node leads', () => (scenario.leader()?.id ?? 1) !== 1, 4_000);
      expect(successors).toContain(scenario.leader()?.id);
    });
  });
});

describe.each([
  { request: command('incr', 'b'), reply: '1' },
  { request: command('msetnx', 'b', '1', 'a', '1'), reply: '1' },
])('$request.name without a deadline', ({ request, reply }) => {
  it('runs once, although the old and the new leader together take over a timeout', async () => {
    const { scenario, forceTransfer, delayApply, sendPatiently } = await open();
    for (const id of [1, 2]) delayApply(id, 7_000);
    const attempt = sendPatiently(request);
    await scenario.advance(3_500);
    forceTransfer();
    expect(await scenario.awaitReply(attempt)).toBe(reply);
    expect(await scenario.get('b')).toBe('1');
  });

  it('fails after one timeout if its shard is stuck', async () => {
    const { scenario, delayApply, sendPatiently } = await open();
    delayApply(1, 30_000);
    const attempt = sendPatiently(request);
    await scenario.advance(TIMEOUT_MS + 500);
    expect(attempt.reply).toMatchObject({ code: 'OUTCOME_UNKNOWN' });
  });
});

it('answers an MGET of an idle shard and of one whose leader changes slowly', async () => {
  const { scenario, forceTransfer, delayApply, sendPatiently } = await open();
  for (const id of [1, 2, 3]) delayApply(id, 7_000);
  sendPatiently(command('set', 'b', '1'));
  await scenario.advance(100);
  const attempt = sendPatiently(command('mget', '{b}first', '{a}first'));
  await scenario.advance(3_500);
  forceTransfer();
  expect(await scenario.awaitReply(attempt)).toBe('1,1');
});

it('fails commands after one timeout if a new leader loses its quorum', async () => {
  const { scenario, sendPatiently } = await open();
  await scenario.makeLeader(3);
  for (const id of [1, 2]) scenario.isolate(id);
  const attempts = [command('incr', '{b}n'), command('mset', 'b', '1', 'a', '1')].map(
    sendPatiently,
  );
  await scenario.advance(TIMEOUT_MS + 500);
  for (const { reply } of attempts) expect(reply).toBeInstanceOf(Error);
});

it('fails commands after one timeout if one shard is stuck, while the other replies', async () => {
  const { scenario, delayApply, sendPatiently } = await open();
  for (const id of [1, 2, 3]) delayApply(id, 30_000);
  sendPatiently(command('set', 'b', '1'));
  await scenario.advance(100);
  const attempts = [command('mget', 'b', 'a'), command('mset', '{b}x', '1', '{a}x', '1')].map(
    sendPatiently,
  );
  for (let ms = 0; ms <= TIMEOUT_MS; ms += 500) {
    sendPatiently(command('incr', '{a}n'));
    await scenario.advance(500);
  }
  for (const { reply } of attempts) expect(reply).toBeInstanceOf(Error);
});
