/**
 * A merge must preserve both replicas' data and counters and persist them atomically, regardless of
 * flush timing.
 */
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { type GroupId, groupId, replicaId } from '../../../src/shard/ids.js';
import { encodeDescriptor } from '../../../src/storage/store/encoding/descriptor.js';
import { KEYS, writeStep } from '../../kv/arbitraries.js';
import { type Arg, command, session, type WriteStep } from '../../kv/driver.js';
import { refFor, scanAll } from './helpers.js';
import { FEW_SESSIONS, type ReshardedNode, Resharding } from './resharding-harness.js';

/** Split points that leave keys on both sides. */
const SPLIT_POINTS = [...new Set(KEYS.map((key) => refFor(key).bucket))]
  .filter((at) => at > 0)
  .sort((a, b) => a - b);
const BORDERS = [SPLIT_POINTS[1], SPLIT_POINTS[2]] as [number, number];

const fault = fc.constantFrom(
  ...['nothing', 'nothing', 'flush', 'begin a flush', 'begin a slow flush', 'wait', 'crash'],
);
const number = fc.nat(5);
const step = fc.oneof(
  { weight: 6, arbitrary: fc.record({ kind: fc.constant('entry' as const), number, writeStep }) },
  {
    weight: 2,
    arbitrary: fc.record({ kind: fc.constant('merge' as const), number, right: fc.boolean() }),
  },
  {
    weight: 2,
    arbitrary: fc.record({
      kind: fc.constant('split' as const),
      number,
      at: fc.constantFrom(...SPLIT_POINTS),
    }),
  },
);
type Step = typeof step extends fc.Arbitrary<infer T> ? T : never;

async function allKeys(node: ReshardedNode): Promise<[string, string][]> {
  const parts = await Promise.all(node.groups.map((of) => scanAll(node.machine(of).state)));
  return parts.flat().sort();
}

async function injectFault(node: ReshardedNode, faultKind: string): Promise<void> {
  node.lag = faultKind === 'begin a slow flush' ? 3 : 0;
  if (faultKind === 'flush') await node.node.flush();
  if (faultKind.startsWith('begin')) {
    node.node.flush();
    // Let the flush run until it writes its batch.
    for (let i = 0; i < 20; i++) await undefined;
  }
  if (faultKind === 'wait') await new Promise((resolve) => setImmediate(resolve));
  if (faultKind === 'crash') await node.restart();
}

async function expectCleanScrub({ node }: ReshardedNode): Promise<void> {
  for (const group of node.descriptors.keys()) {
    const { problem } = await node.scrub(group, { bytesPerSecond: 1e9 });
    expect(problem).toBeNull();
  }
}

describe('the merge of two replicas', () => {
  it('is deterministic across flushes, crashes and splits', async () => {
    const scenario = fc.array(fc.tuple(fault, step, fault), { minLength: 3, maxLength: 30 });
    await fc.assert(
      fc.property(scenario, async (steps) => {
        const world = new Resharding();
        const reference = await world.open(BORDERS, FEW_SESSIONS);
        const faulty = await world.open(BORDERS, FEW_SESSIONS);
        const act = async (action: Step, then: string): Promise<void> => {
          const group = world.pick(action.number);
          if (action.kind === 'entry') {
            const [expected, found] = await world.write(group, action.writeStep);
            expect(found).toEqual(expected);
            return;
          }
          if (action.kind === 'split') {
            await world.split(group, action.at);
            return;
          }
          const other = world.pick(action.number + 1);
          if (reference.groups.indexOf(other) !== reference.groups.indexOf(group) + 1) return;
          const [target, source] = action.right ? [other, group] : [group, other];
          await world.prepareMerge(target, source);
          await injectFault(faulty, then);
          const before = await allKeys(reference);
          await world.commitMerge(target, source);
          expect(await allKeys(reference)).toEqual(before);
        };
        for (const [first, item, then] of steps) {
          await injectFault(faulty, first);
          await act(item, then);
          expect(faulty.summary()).toEqual(reference.summary());
          await injectFault(faulty, then);
        }
        expect(faulty.summary()).toEqual(reference.summary());
        expect(await allKeys(faulty)).toEqual(await allKeys(reference));
        await expectCleanScrub(faulty);
        await expectCleanScrub(reference);
        await faulty.restart();
        expect(faulty.summary()).toEqual(reference.summary());
        await reference.node.close();
        await faulty.node.close();
      }),
      { numRuns: 100 },
    );
  }, 240_000);
});

const LOW = groupId(1);
const HIGH = groupId(2);
/** Buckets 51, 115 and 242. */
const SAMPLE_KEYS = ['b', 'c', 'a'];

const write = (sequence: number, name: string, ...args: Arg[]): WriteStep => ({
  time: 0,
  writes: [
    {
      command: command(name, ...args),
      requestId: { session: session('one'), sequence, ackWatermark: 1, firstAttemptAt: 0 as never },
    },
  ],
});

/** Two shards with keys on both sides of bucket 128, flushed; then one more key on each. */
async function twoShards(nodes: number) {
  const world = new Resharding();
  const all: ReshardedNode[] = [];
  for (let i = 0; i < nodes; i++) all.push(await world.open([128]));
  const send = async (group: GroupId, ...args: Parameters<typeof write>): Promise<string> => {
    return String((await world.write(group, write(...args)))[0]);
  };
  for (const [i, key] of SAMPLE_KEYS.entries())
    await send(i < 2 ? LOW : HIGH, i + 1, 'set', key, 'v');
  for (const { node } of all) await node.flush();
  await send(LOW, 8, 'incrby', '{b}1', 1);
  await send(HIGH, 9, 'incrby', '{a}1', 1);
  return { world, all, send };
}

describe('a merge that is not on the disk yet', () => {
  it('leaves nothing of the source when the target is dropped', async () => {
    const { world, all } = await twoShards(1);
    const item = all[0] as ReshardedNode;
    await world.prepareMerge(LOW, HIGH);
    await world.commitMerge(LOW, HIGH);
    item.node.drop(LOW);
    await item.node.close();
    await item.restart();
    expect([...item.node.descriptors.keys()]).toEqual([]);
    await item.node.close();
  });

  it('leaves nothing of the source when a snapshot replaces the target', async () => {
    const { world, all } = await twoShards(2);
    const [from, to] = all as [ReshardedNode, ReshardedNode];
    await world.prepareMerge(LOW, HIGH);
    await world.commitMerge(LOW, HIGH);
    const snapshot = await from.node.snapshot(LOW);
    const encoded = encodeDescriptor(snapshot.descriptor);
    const incoming = to.node.receive(LOW, replicaId(7), encoded);
    for await (const chunk of snapshot.chunks) await incoming.chunk(chunk);
    await to.node.install(LOW, await incoming.finish(snapshot.summary()));
    await snapshot.close();
    await to.restart();
    expect([...to.node.descriptors.keys()]).toEqual([LOW]);
    expect(to.node.shard(LOW).digest()).toBe(from.node.shard(LOW).digest());
    expect(await allKeys(to)).toEqual(await allKeys(from));
    expect((await allKeys(to)).length).toBe(5);
    await expectCleanScrub(to);
    for (const { node } of all) await node.close();
  });
});

describe('requests retried across a merge', () => {
  it('are deduplicated per bucket', async () => {
    const { world, all, send } = await twoShards(1);
    await send(HIGH, 20, 'flushdb');
    await send(HIGH, 21, 'set', 'a', 'later');
    await world.prepareMerge(LOW, HIGH);
    await world.commitMerge(LOW, HIGH);
    expect(await send(LOW, 9, 'incrby', '{a}1', 1)).toBe('1');
    // This request has not yet run on the target's original buckets.
    expect(await send(LOW, 20, 'flushdb')).toBe('OK');
    expect(await allKeys(all[0] as ReshardedNode)).toEqual([['a', 'later']]);
    await send(LOW, 22, 'set', 'b', 'later');
    expect(await send(LOW, 20, 'flushdb')).toBe('OK');
    expect(await allKeys(all[0] as ReshardedNode)).toHaveLength(2);
    for (const { node } of all) await node.close();
  });

  it('stay acknowledged after a split and restart if only the source saw the ack watermark', async () => {
    const { world, all } = await twoShards(2);
    const appendOnAll = async (group: GroupId, writes: WriteStep) =>
      (await world.write(group, writes)).flat();
    const last = write(30, 'set', 'a', 'later');
    Object.assign(last.writes[0]?.requestId ?? {}, { ackWatermark: 30 });
    await appendOnAll(HIGH, last);
    await world.prepareMerge(LOW, HIGH);
    await world.commitMerge(LOW, HIGH);
    await world.split(LOW, 128);
    await all[1]?.node.flush();
    await all[1]?.restart();
    // A delayed duplicate of a request that the client abandoned.
    expect(await appendOnAll(LOW, write(10, 'incrby', '{b}1', 1))).toEqual([
      'ALREADY_COMPLETED',
      'ALREADY_COMPLETED',
    ]);
    for (const { node } of all) await node.close();
  });
});
