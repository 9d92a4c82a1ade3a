/** A long range is read without locks, and shows one version of its tree whatever happens meanwhile. */
import { afterEach, expect, it, vi } from 'vitest';
import { isArrayReply, PackedReply } from '../../../src/api/reply.js';
import { WorkerRunner } from '../../../src/cluster/txn/long/worker-runner.js';
import { RkvError } from '../../../src/common/errors.js';
import { Reader } from '../../../src/kv/reads/reader.js';
import { ReplySpool } from '../../../src/redis/connection/spool.js';
import { RequestScheduler } from '../../../src/server/scheduler.js';
import { groupId } from '../../../src/shard/ids.js';
import { keyBucket } from '../../../src/shard/slot.js';
import { createSplitRequest } from '../../../src/shard/split.js';
import { PageStore, type Pin } from '../../../src/storage/store/pages/page-store.js';
import { pageMemory } from '../../../src/storage/tree/page.js';
import { buildExec } from '../workload/operation.js';
import { type Attempt, command } from './client.js';
import { call, connect, send } from './redis-client.js';
import { forEachSeed, SCENARIO_TIMEOUT_MS, Scenario, type ScenarioOptions } from './scenario.js';

vi.setConfig({ testTimeout: SCENARIO_TIMEOUT_MS });
afterEach(() => void vi.restoreAllMocks());

const OPTIONS = { shortCommandSteps: 10_000, pageBytes: 64, balanceMs: 0, flushAgeMs: 50 };
const ITEMS = Array.from({ length: 600 }, (_, i) => `${i}`);
const CHANGED = ITEMS.with(0, 'x').with(-1, 'x');
const CHANGE = ['MULTI', 'LSET l 0 x', 'LSET l -1 x', 'EXEC'];
const READ = 'LRANGE l 0 -1';

async function open(config: ScenarioOptions = {}): Promise<Scenario> {
  const scenario = await Scenario.open({ options: OPTIONS, ...config });
  await scenario.execute(command('rpush', 'l', ...ITEMS));
  await scenario.converge();
  return scenario;
}

/** Sends a pipeline to node 1, and holds its read after the first slice, as a slow spool would. */
async function startRead(scenario: Scenario, lines = [READ], connection = connect(scenario, 1)) {
  const { write } = ReplySpool.prototype;
  let release: (() => void) | null = null;
  vi.spyOn(ReplySpool.prototype, 'write').mockImplementationOnce(async function (
    this: ReplySpool,
    part,
  ) {
    await write.call(this, part);
    await new Promise<void>((resolve) => {
      release = resolve;
    });
  });
  const { replies } = connection;
  replies.length = 0;
  connection.send(lines);
  await scenario.until('the first slice is copied', () => release !== null);
  return async (replyCount = lines.length) => {
    const attempts = vi.spyOn(WorkerRunner.prototype, 'attempt');
    scenario.node(1).running!.process.schedule(0, 'spool', () => release?.());
    await scenario.until('the replies arrive', () => replies.length >= replyCount);
    return { replies, wasLong: attempts.mock.calls.length > 0 };
  };
}

it('shows none of the writes that it has not delayed', async () => {
  const scenario = await open();
  const finish = await startRead(scenario);
  await call(scenario, 2, [...CHANGE, 'LSET l -1 z', 'LINSERT l BEFORE 300 y', 'LREM l 1 400']);
  await scenario.makeLeader(3);
  await scenario.advance(500);
  expect(await finish()).toEqual({ replies: [ITEMS], wasLong: false });
});

it('charges the pages that it keeps to a quarter of the page cache, until it ends', async () => {
  const scenario = await open();
  const pin = vi.spyOn(PageStore.prototype, 'pin');
  const finish = await startRead(scenario);
  const { pageCache } = scenario.node(1).running!.store!;
  const cacheBytes = 8000;
  vi.spyOn(pageCache, 'resize').mockImplementation(() => undefined);
  Object.getPrototypeOf(pageCache).resize.call(pageCache, cacheBytes);
  const changes = ITEMS.filter((_, i) => i % 10 === 0).map((index) => `LSET l ${index} x`);
  await call(scenario, 1, changes);
  await scenario.converge();
  const { replaced } = pin.mock.results[0]!.value as Pin;
  const keptBytes = [...replaced.values()].reduce((sum, page) => sum + pageMemory(page), 0);
  expect(keptBytes).toBeGreaterThan(cacheBytes / 8);
  expect(keptBytes).toBeLessThanOrEqual(cacheBytes / 4);
  Object.getPrototypeOf(pageCache).resize.call(pageCache, 0);
  expect(pageCache.cachedBytes).toBe(keptBytes);
  expect((await finish()).wasLong).toBe(true);
  expect(pageCache.cachedBytes).toBe(0);
});

it('ignores the pages of a deposed leader, whose versions and tree IDs are used again', async () => {
  const scenario = await open();
  await scenario.makeLeader(1);
  const finish = await startRead(scenario);
  const replace = (items: string[]) => ['MULTI', 'DEL m', `RPUSH m ${items.join(' ')}`, 'EXEC'];
  scenario.isolate(1);
  const abandoned = connect(scenario, 1);
  abandoned.send(['LSET l -1 lost', ...replace(ITEMS.toReversed())]);
  await scenario.advance(100);
  await scenario.until('another node leads', () => (scenario.leader()?.id ?? 1) !== 1);
  await call(scenario, 2, ['LSET l -1 x', ...replace(CHANGED)]);
  await scenario.until('the deposed leader gives up', () => abandoned.replies.length === 5, 60_000);
  scenario.reconnect(1);
  await scenario.converge();
  expect(await finish()).toEqual({ replies: [ITEMS], wasLong: false });
  await scenario.makeLeader(1);
  expect(await call(scenario, 1, [READ, 'LRANGE m 0 -1'])).toEqual([ITEMS.with(-1, 'x'), CHANGED]);
});

it('does not see a write that was sent together with it', async () => {
  const scenario = await open();
  for (const id of [1, 2, 3]) {
    const lines = [READ, 'LSET l -1 x', READ, 'LSET l -1 599'];
    expect(await call(scenario, id, lines)).toEqual([ITEMS, '+OK', ITEMS.with(-1, 'x'), '+OK']);
  }
});

it('starts over as a long command if a replaced page was not kept', async () => {
  const scenario = await open();
  const finish = await startRead(scenario);
  const { pageCache } = scenario.node(1).running!.store!;
  vi.spyOn(pageCache, 'resize').mockImplementation(() => undefined);
  Object.getPrototypeOf(pageCache).resize.call(pageCache, 0);
  await call(scenario, 1, CHANGE);
  await scenario.converge();
  expect(pageCache.cachedBytes).toBe(0);
  const [spool] = vi.mocked(ReplySpool.prototype.write).mock.contexts;
  const close = vi.spyOn(spool as ReplySpool, 'close');
  expect(await finish()).toEqual({ replies: [CHANGED], wasLong: true });
  expect(close).toHaveBeenCalledBefore(vi.mocked(WorkerRunner.prototype.attempt));
});

it.each(['DEL l', 'FLUSHDB'])('never shows a part of a list after %s', async (line) => {
  const scenario = await open();
  await scenario.advance(500);
  scenario.kill(1);
  await scenario.start(1);
  await scenario.converge();
  const finish = await startRead(scenario);
  await call(scenario, 1, [line, 'RPUSH l new']);
  await scenario.advance(5000);
  expect(await finish()).toEqual({ replies: [['new']], wasLong: true });
});

it('starts over after a split has taken its bucket, and before the next write of its pipeline', async () => {
  const scenario = await open();
  const connection = connect(scenario, 1);
  const finish = await startRead(scenario, [READ], connection);
  connection.send(['DEL l']);
  const leader = scenario.leader()!.running!;
  const replica = leader.raftStore!.replicas.get(groupId(1))!;
  const request = createSplitRequest(replica.descriptor, keyBucket(Buffer.from('l')), groupId(2))!;
  const timestamp = replica.stateMachine!.clusterTime;
  leader.process.schedule(0, 'split', () =>
    replica.proposeInternal({ kind: 'split', timestamp, request }),
  );
  await scenario.advance(1000);
  expect(await finish(2)).toEqual({ replies: [ITEMS, 1], wasLong: true });
});

it('keeps a field that expires during the read', async () => {
  const scenario = await open();
  await scenario.execute(command('hset', 'h', ...ITEMS.flatMap((item) => [item, 'v'])));
  await scenario.execute(command('hpexpire', 'h', '3000', 'FIELDS', '600', ...ITEMS));
  const finish = await startRead(scenario, ['HVALS h']);
  await scenario.advance(5000);
  expect(await finish()).toEqual({ replies: [ITEMS.map(() => 'v')], wasLong: false });
});

it('invalidates a tracked key after the reply if it has changed during the read', async () => {
  const scenario = await open();
  const connection = connect(scenario, 1);
  connection.send(['HELLO 3', 'CLIENT TRACKING ON']);
  await scenario.until('tracking is on', () => connection.replies.length === 2);
  await scenario.advance(1500);
  const finish = await startRead(scenario, [READ], connection);
  await call(scenario, 2, CHANGE);
  await scenario.advance(500);
  expect((await finish(2)).replies).toEqual([ITEMS, ['invalidate', ['l']]]);
});

it('gives every node the same reply in both protocols, also without a replica', async () => {
  const scenario = await open({ nodes: 4, replicas: 3 });
  const scores = ['-inf', '-1.5', '1e-7', '0', '12345.678901234', '1e30'];
  await scenario.execute(command('zadd', 'z', ...ITEMS.flatMap((x, i) => [scores[i % 6]!, x])));
  await scenario.execute(command('hset', 'h', ...ITEMS.flatMap((item) => [item, ''])));
  await call(scenario, 1, [
    'XADD s 1-1 a b c d',
    'XADD s 18446744073709551615-7 e f',
    'SADD t 2 1',
  ]);
  const reads = [READ, 'ZREVRANGE z 0 -1 WITHSCORES', 'HGETALL h', 'XRANGE s - +', 'SMEMBERS t'];
  for (const hello of ['HELLO 2', 'HELLO 3']) {
    const expected = (await call(scenario, 1, [hello, 'MULTI', ...reads, 'EXEC'])).at(-1);
    const attempts = vi.spyOn(WorkerRunner.prototype, 'attempt').mockClear();
    for (const { id } of scenario.cluster.nodes)
      expect((await call(scenario, id, [hello, ...reads])).slice(1)).toEqual(expected);
    expect(attempts).not.toHaveBeenCalled();
  }
  const script = command('eval_ro', 'return redis.call("lrange", KEYS[1], 0, 1)', '1', 'l');
  expect(String(await scenario.execute(script))).toBe('0,1');
});

it('answers a bystander during more reads than a node admits', async () => {
  const scenario = await open({ nodes: 1 });
  const reads = Array.from({ length: 270 }, () => send(scenario, 1, [READ]));
  expect(await call(scenario, 1, ['LPOS l 1'])).toEqual([1]);
  await scenario.until('all reads end', () => reads.every(({ length }) => length > 0));
  expect(new Set(reads.map(String))).toEqual(new Set([ITEMS.join()]));
});

it('keeps one slice at a time in the queue that other requests wait in', async () => {
  const scenario = await open({ nodes: 1 });
  const { runTimed } = RequestScheduler.prototype;
  const queueLengths: number[] = [];
  let queued = 0;
  vi.spyOn(RequestScheduler.prototype, 'runTimed').mockImplementation(async function (
    this: RequestScheduler,
    work,
  ) {
    queueLengths.push(++queued);
    const result = await runTimed.call(this, work);
    queued--;
    return result;
  });
  const reads = Array.from({ length: 10 }, () => send(scenario, 1, [READ]));
  await scenario.until('all reads end', () => reads.every(({ length }) => length > 0));
  expect(new Set(queueLengths)).toEqual(new Set([1]));
});

it('repeats a read whose response was lost, and finds the checksum of its logged reply', async () => {
  const scenario = await open();
  await scenario.makeLeader(1);
  await scenario.execute(command('zadd', 'z', ...ITEMS.slice(0, 20).flatMap((x) => [`${x}.5`, x])));
  const reads = ['LRANGE l 0 99', 'ZRANGE z 0 -1 WITHSCORES'];
  const expected = await call(scenario, 1, reads);
  scenario.cluster.network.cut(scenario.node(1).id, scenario.node(3).id);
  const replies = send(scenario, 3, [...reads, 'INCR n']);
  await scenario.advance(100);
  expect([replies, await call(scenario, 1, ['GET n'])]).toEqual([[], ['1']]);
  scenario.kill(1);
  await scenario.until('the replies arrive', () => replies.length === 3);
  expect(replies).toEqual([...expected, 1]);
});

it('neither packs nor slices a reply while a node of an earlier release may receive it', async () => {
  const scenario = await open({ options: { ...OPTIONS, holdClusterVersion: true } });
  const reads = vi.spyOn(Reader.prototype, 'read');
  expect(await call(scenario, 2, ['LRANGE l 0 1'])).toEqual([['0', '1']]);
  expect(await call(scenario, 2, [READ])).toEqual([ITEMS]);
  const results = reads.mock.results.map(({ value }) => value);
  expect(results).toContainEqual({ kind: 'over-budget' });
  expect(results.filter(({ reply }) => reply instanceof PackedReply)).toEqual([]);
});

it('sees each write whole, on cold data and while nodes fail', () =>
  forEachSeed(2, async (seed) => {
    const osCache = { records: 16, readMs: 1, queueDepth: 16 };
    const scenario = await open({ seed, osCache });
    const { rng } = scenario.cluster;
    const reads: Attempt[] = [];
    await call(scenario, 1, CHANGE);
    for (let round = 0; round < 60; round++) {
      const id = 1 + rng.below(3);
      if (round % 20 === 0) {
        scenario.cutPower(id);
        await scenario.start(id);
        await scenario.converge();
      }
      reads.push(scenario.send(command('lrange', 'l', '0', '-1'), scenario.node(id)));
      const writes = ['0', '-1'].map((index) => command('lset', 'l', index, `round ${round}`));
      scenario.send(buildExec(writes));
      await scenario.advance(rng.below(4));
    }
    await scenario.advance(1000);
    const lists = reads
      .map(({ reply }) => (reply instanceof RkvError || !isArrayReply(reply) ? null : reply))
      .filter((list) => list !== null)
      .map((list) => list.map(String));
    expect(lists.length).toBeGreaterThan(reads.length / 2);
    for (const list of lists) expect(list).toEqual(ITEMS.with(0, list[0]!).with(-1, list[0]!));
  }));
