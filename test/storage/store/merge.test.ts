/**
 * A merge must preserve both replicas' data and counters and persist them atomically, regardless of
 * flush timing.
 */
import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { type Epoch, type GroupId, groupId, replicaId } from '../../../src/common/ids.js';
import type { EntryPayload } from '../../../src/rpc/codec/entry/types.js';
import { KEYS, payload } from '../../kv/arbitraries.js';
import { type Arg, command, outcome, session } from '../../kv/driver.js';
import { plain } from '../../rpc/codec/entry/arbitraries.js';
import { placeOf, scanAll } from './helpers.js';
import { FEW_SESSIONS, type ReshardedNode, Resharding } from './resharded.js';

/** Split points that leave keys on both sides. */
const CUTS = [...new Set(KEYS.map((key) => placeOf(key).bucket))]
  .filter((at) => at > 0)
  .sort((a, b) => a - b);
const BORDERS = [CUTS[1], CUTS[2]] as [number, number];

const mishap = fc.constantFrom(
  ...['nothing', 'nothing', 'flush', 'begin a flush', 'begin a slow flush', 'wait', 'crash'],
);
const number = fc.nat(5);
const step = fc.oneof(
  { weight: 6, arbitrary: fc.record({ kind: fc.constant('entry' as const), number, payload }) },
  {
    weight: 2,
    arbitrary: fc.record({ kind: fc.constant('merge' as const), number, right: fc.boolean() }),
  },
  {
    weight: 2,
    arbitrary: fc.record({
      kind: fc.constant('split' as const),
      number,
      at: fc.constantFrom(...CUTS),
    }),
  },
);
type Step = typeof step extends fc.Arbitrary<infer T> ? T : never;

/** Sets each command's range epoch to the shard's current one. */
function believing(node: ReshardedNode, group: GroupId, one: EntryPayload): EntryPayload {
  if (one.kind !== 'commands') return one;
  const { rangeEpoch } = node.machine(group).state.descriptor;
  return { ...one, commands: one.commands.map((write) => ({ ...write, rangeEpoch })) };
}

async function keysOf(node: ReshardedNode): Promise<[string, string][]> {
  const parts = await Promise.all(node.groups.map((of) => scanAll(node.machine(of).state)));
  return parts.flat().sort();
}

async function upset(node: ReshardedNode, what: string): Promise<void> {
  node.lag = what === 'begin a slow flush' ? 3 : 0;
  if (what === 'flush') await node.node.flush();
  if (what.startsWith('begin')) {
    node.node.flush();
    // Let the flush run until it writes its batch.
    for (let i = 0; i < 20; i++) await undefined;
  }
  if (what === 'wait') await new Promise((resolve) => setImmediate(resolve));
  if (what === 'crash') await node.restart();
}

async function mustBeWhole({ node }: ReshardedNode): Promise<void> {
  for (const group of node.descriptors.keys()) {
    const { problem } = await node.scrub(group, { bytesPerSecond: 1e9 });
    expect(problem).toBeNull();
  }
}

describe('the merge of two replicas', () => {
  it('is deterministic across flushes, crashes and splits', async () => {
    const story = fc.array(fc.tuple(mishap, step, mishap), { minLength: 3, maxLength: 30 });
    await fc.assert(
      fc.asyncProperty(story, async (steps) => {
        const world = new Resharding();
        const calm = await world.open(BORDERS, FEW_SESSIONS);
        const wild = await world.open(BORDERS, FEW_SESSIONS);
        const act = async (one: Step, then: string): Promise<void> => {
          const group = world.pick(one.number);
          if (one.kind === 'entry') {
            const applied = await world.append(group, believing(calm, group, one.payload));
            const [expected, found] = applied.map(({ outcomes }) => plain(outcomes));
            expect(found).toEqual(expected);
            return;
          }
          if (one.kind === 'split') {
            await world.split(group, one.at);
            return;
          }
          const other = world.pick(one.number + 1);
          if (calm.groups.indexOf(other) !== calm.groups.indexOf(group) + 1) return;
          const [target, source] = one.right ? [other, group] : [group, other];
          await world.bind(target, source);
          await upset(wild, then);
          const before = await keysOf(calm);
          await world.takeOver(target, source);
          expect(await keysOf(calm)).toEqual(before);
        };
        for (const [first, one, then] of steps) {
          await upset(wild, first);
          await act(one, then);
          expect(wild.facts()).toEqual(calm.facts());
          await upset(wild, then);
        }
        expect(wild.facts()).toEqual(calm.facts());
        expect(await keysOf(wild)).toEqual(await keysOf(calm));
        await mustBeWhole(wild);
        await mustBeWhole(calm);
        await wild.restart();
        expect(wild.facts()).toEqual(calm.facts());
        await calm.node.close();
        await wild.node.close();
      }),
      { numRuns: 100 },
    );
  }, 240_000);
});

const LOW = groupId(1);
const HIGH = groupId(2);
/** Buckets 51, 115 and 242. */
const SOME = ['b', 'c', 'a'];

const write = (sequence: number, name: string, ...args: Arg[]): EntryPayload => ({
  kind: 'commands',
  timestamp: 0 as never,
  commands: [
    {
      command: command(name, ...args),
      rangeEpoch: 1 as Epoch,
      requestId: { session: session('one'), sequence, ackWatermark: 1, firstAttempt: 0 as never },
    },
  ],
});

/** Two shards with keys on both sides of bucket 128, flushed; then one more key on each. */
async function twoShards(nodes: number) {
  const world = new Resharding();
  const all: ReshardedNode[] = [];
  for (let i = 0; i < nodes; i++) all.push(await world.open([128]));
  const send = async (group: GroupId, ...words: Parameters<typeof write>): Promise<string> => {
    const one = believing(all[0] as ReshardedNode, group, write(...words));
    return outcome((await world.append(group, one))[0]?.outcomes[0]);
  };
  for (const [i, key] of SOME.entries()) await send(i < 2 ? LOW : HIGH, i + 1, 'set', key, 'v');
  for (const { node } of all) await node.flush();
  await send(LOW, 8, 'incr', '{b}1', 1);
  await send(HIGH, 9, 'incr', '{a}1', 1);
  return { world, all, send };
}

describe('a merge that is not on the disk yet', () => {
  it('leaves nothing of the source when the target is dropped', async () => {
    const { world, all } = await twoShards(1);
    const one = all[0] as ReshardedNode;
    await world.bind(LOW, HIGH);
    await world.takeOver(LOW, HIGH);
    one.node.drop(LOW);
    await one.node.close();
    await one.restart();
    expect([...one.node.descriptors.keys()]).toEqual([]);
    await one.node.close();
  });

  it('leaves nothing of the source when a snapshot replaces the target', async () => {
    const { world, all } = await twoShards(2);
    const [from, to] = all as [ReshardedNode, ReshardedNode];
    await world.bind(LOW, HIGH);
    await world.takeOver(LOW, HIGH);
    const snapshot = await from.node.snapshot(LOW);
    const encoded = from.node.encodeDescriptor(snapshot.descriptor);
    const incoming = to.node.receive(LOW, replicaId(7), encoded);
    for await (const chunk of snapshot.chunks) await incoming.chunk(chunk);
    await to.node.install(LOW, await incoming.finish(snapshot.summary()));
    await snapshot.close();
    await to.restart();
    expect([...to.node.descriptors.keys()]).toEqual([LOW]);
    expect(to.node.shard(LOW).digest()).toBe(from.node.shard(LOW).digest());
    expect(await keysOf(to)).toEqual(await keysOf(from));
    expect((await keysOf(to)).length).toBe(5);
    await mustBeWhole(to);
    for (const { node } of all) await node.close();
  });
});

describe('requests retried across a merge', () => {
  it('are deduplicated per bucket', async () => {
    const { world, all, send } = await twoShards(1);
    expect(await send(HIGH, 20, 'flush')).toBe('2');
    await send(HIGH, 21, 'set', 'a', 'later');
    await world.bind(LOW, HIGH);
    await world.takeOver(LOW, HIGH);
    expect(await send(LOW, 9, 'incr', '{a}1', 1)).toBe('1');
    // This request has not yet run on the target's original buckets.
    expect(await send(LOW, 20, 'flush', 'FIRST', 128, 'LAST', 255)).toBe('2');
    expect(await send(LOW, 20, 'flush', 'FIRST', 0, 'LAST', 127)).toBe('3');
    expect(await keysOf(all[0] as ReshardedNode)).toEqual([['a', 'later']]);
    // A retry over the entire range sums the stored replies and deletes nothing.
    expect(await send(LOW, 20, 'flush')).toBe('5');
    expect(await keysOf(all[0] as ReshardedNode)).toEqual([['a', 'later']]);
    expect(await send(LOW, 22, 'flush', 'FIRST', 9, 'LAST', 3)).toBe('moved');
    for (const { node } of all) await node.close();
  });

  it('stay acknowledged after a split and restart if only the source saw the ack watermark', async () => {
    const { world, all } = await twoShards(2);
    const ask = async (group: GroupId, one: EntryPayload): Promise<string[]> => {
      const applied = await world.append(group, believing(all[0] as ReshardedNode, group, one));
      return applied.map(({ outcomes }) => outcome(outcomes[0]));
    };
    const last = write(30, 'set', 'a', 'later');
    if (last.kind === 'commands')
      Object.assign(last.commands[0]?.requestId ?? {}, { ackWatermark: 30 });
    await ask(HIGH, last);
    await world.bind(LOW, HIGH);
    await world.takeOver(LOW, HIGH);
    await world.split(LOW, 128);
    await all[1]?.node.flush();
    await all[1]?.restart();
    // A delayed duplicate of a request that the client abandoned.
    expect(await ask(LOW, write(10, 'incr', '{b}1', 1))).toEqual(['settled', 'settled']);
    for (const { node } of all) await node.close();
  });
});
