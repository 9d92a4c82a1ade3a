/**
 * A split must assign each bucket's data and counters to one side and persist both sides
 * atomically, regardless of flush timing.
 */
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { encodeEntry } from '../../../src/kv/entry/codec.js';
import type { EntryPayload } from '../../../src/kv/entry/types.js';
import {
  type AppliedEntry,
  createStateMachine,
  type StateMachine,
} from '../../../src/kv/state-machine.js';
import { groupId, type LogIndex, replicaId, type Term } from '../../../src/shard/ids.js';
import { createSplitRequest } from '../../../src/shard/split.js';
import { openMemoryStore } from '../../../src/storage/engine/memory-store.js';
import type { OrderedStore } from '../../../src/storage/engine/ordered-store.js';
import { encodeDescriptor } from '../../../src/storage/store/encoding/descriptor.js';
import { KEYS, writeStep } from '../../kv/arbitraries.js';
import { command, evaluateStep, session, type WriteStep } from '../../kv/driver.js';
import { until } from './collection-helpers.js';
import {
  countByPrefix,
  descriptorAt,
  GROUP,
  killable,
  openState,
  refFor,
  scanAll,
} from './helpers.js';
import { CACHE_BYTES, FEW_SESSIONS, replicatedState } from './resharding-harness.js';

const CHILD = groupId(9);
type OpenState = Awaited<ReturnType<typeof openState>>['state'];

/** A replica and its child, driven by one list of entries; the child has a log of its own. */
class Pair {
  node: OpenState;
  parent: StateMachine;
  child: StateMachine | null = null;
  split: AppliedEntry | null = null;

  readonly store: OrderedStore;
  private instance: ReturnType<typeof killable>;

  private constructor(store: OrderedStore, instance: ReturnType<typeof killable>, node: OpenState) {
    this.store = store;
    this.instance = instance;
    this.node = node;
    this.parent = null as never;
  }

  static async open(): Promise<Pair> {
    const store = await openMemoryStore();
    const instance = killable(store);
    const { state } = await openState({ store: instance.store, keyCacheBytes: CACHE_BYTES });
    const records = state.create(descriptorAt(state.allocatePrefix()));
    await state.flush();
    const pair = new Pair(store, instance, state);
    pair.parent = await createStateMachine({ state: records, sessions: FEW_SESSIONS });
    return pair;
  }

  async apply(machine: StateMachine, item: EntryPayload): Promise<AppliedEntry> {
    const index = (machine.state.descriptor.applied.index + 1) as LogIndex;
    const bytes = encodeEntry(item);
    const entry = { index, term: 5 as Term, kind: 'normal' as const, bytes };
    await machine.prefetch(entry);
    return machine.apply(entry);
  }

  async write(machine: StateMachine, step: WriteStep): Promise<string[]> {
    const { payload, outcomes } = await evaluateStep(machine, step);
    await this.apply(machine, payload);
    return outcomes;
  }

  async applyToBoth(step: WriteStep): Promise<unknown> {
    const replies = [];
    for (const machine of this.all) replies.push(await this.write(machine, step));
    return replies;
  }

  async splitAt(at: number, expected = true): Promise<void> {
    const request = createSplitRequest(this.parent.state.descriptor, at, CHILD);
    if (request === null) throw new Error('no such split');
    if (expected) this.node.expectSplitChild(CHILD);
    this.split = await this.apply(this.parent, { kind: 'split', timestamp: 0 as never, request });
    this.child = (this.split.split?.stateMachine as StateMachine | null) ?? null;
  }

  /** Reopens the child from its stored state. */
  async openChild(): Promise<void> {
    if (!this.node.descriptors.has(CHILD)) return;
    this.child = await createStateMachine({
      state: this.node.shard(CHILD),
      sessions: FEW_SESSIONS,
    });
  }

  /** Crashes and restarts the node. */
  async restart(): Promise<void> {
    await this.instance.kill();
    this.instance = killable(this.store);
    this.node = (await openState({ store: this.instance.store, keyCacheBytes: CACHE_BYTES })).state;
    this.parent = await createStateMachine({
      state: this.node.shard(GROUP),
      sessions: FEW_SESSIONS,
    });
    this.child = null;
    await this.openChild();
  }

  get all(): readonly StateMachine[] {
    return this.child === null ? [this.parent] : [this.parent, this.child];
  }

  summary(): unknown {
    return this.all.map(replicatedState);
  }
}

async function expectCleanScrub(node: OpenState): Promise<void> {
  for (const group of node.descriptors.keys()) {
    const { problem } = await node.scrub(group, { bytesPerSecond: 1e9 });
    expect(problem).toBeNull();
  }
}

/** Split points that leave keys on both sides. */
const SPLIT_POINTS = [...new Set(KEYS.map((key) => refFor(key).bucket))].filter((at) => at > 0);
const fault = fc.constantFrom('nothing', 'nothing', 'nothing', 'flush', 'begin a flush', 'crash');
const scenario = fc.record({
  before: fc.array(fc.tuple(writeStep, fault), { minLength: 1, maxLength: 20 }),
  at: fc.constantFrom(...SPLIT_POINTS),
  split: fault,
  after: fc.array(fc.tuple(writeStep, fault), { maxLength: 20 }),
});

const NAMES = ['a', 'b', 'c', 'd', 'e', 'f'];
const set = (key: string): WriteStep => {
  const requestId = {
    session: session('one'),
    sequence: 0,
    ackWatermark: 0,
    firstAttemptAt: 0 as never,
  };
  return { time: 0, writes: [{ command: command('set', key, 'v'), requestId }] };
};

describe('the split of a replica', () => {
  it('is deterministic across flushes and crashes', async () => {
    await fc.assert(
      fc.property(scenario, async ({ before, at, split, after }) => {
        const reference = await Pair.open();
        const faulty = await Pair.open();
        const log: (WriteStep | 'split')[] = [];
        /** Each shard replays its unflushed entries from its own log. */
        const crash = async (): Promise<void> => {
          await faulty.restart();
          const { index } = faulty.parent.state.descriptor.applied;
          const done = faulty.child?.state.descriptor.applied.index ?? 10;
          const splitIndex = log.indexOf('split');
          for (const item of log.slice(index - 10)) {
            if (item === 'split') await faulty.splitAt(at);
            else await faulty.write(faulty.parent, item);
          }
          if (faulty.child === null) return;
          for (const item of log.slice(splitIndex + 1 + done - 10)) {
            await faulty.write(faulty.child, item as WriteStep);
          }
        };
        const injectFault = async (faultKind: string): Promise<void> => {
          if (faultKind === 'flush') await faulty.node.flush();
          if (faultKind === 'begin a flush') faulty.node.flush();
          if (faultKind === 'crash') await crash();
        };
        for (const [item, faultKind] of before) {
          await injectFault(faultKind);
          log.push(item);
          expect(await faulty.applyToBoth(item)).toEqual(await reference.applyToBoth(item));
        }
        await injectFault(split);
        const keys = (await scanAll(reference.parent.state)).length;
        await reference.splitAt(at);
        await faulty.splitAt(at);
        log.push('split');
        const parts = await Promise.all(reference.all.map(({ state }) => scanAll(state)));
        expect(parts.flat().length).toBe(keys);
        expect(faulty.summary()).toEqual(reference.summary());
        for (const [item, faultKind] of after) {
          await injectFault(faultKind);
          log.push(item);
          expect(await faulty.applyToBoth(item)).toEqual(await reference.applyToBoth(item));
        }
        expect(faulty.summary()).toEqual(reference.summary());
        await expectCleanScrub(faulty.node);
        await expectCleanScrub(reference.node);
        const summary = faulty.summary();
        await faulty.restart();
        expect(faulty.summary()).toEqual(summary);
        await reference.node.close();
        await faulty.node.close();
      }),
      { numRuns: 60 },
    );
  }, 120_000);

  it('only shrinks the parent if no child is expected on this node', async () => {
    const pair = await Pair.open();
    for (const key of NAMES.slice(0, 3)) await pair.applyToBoth(set(key));
    await pair.node.flush();
    for (const key of NAMES.slice(3)) await pair.applyToBoth(set(key));
    await pair.splitAt(128, false);
    expect(pair.split?.split?.stateMachine).toBeNull();
    const left = (await scanAll(pair.parent.state)).map(([key]) => key);
    expect(left).toEqual(NAMES.filter((key) => refFor(key).bucket < 128));
    await pair.node.close();
    await pair.restart();
    await pair.node.sweep();
    await expectCleanScrub(pair.node);
    expect((await scanAll(pair.parent.state)).map(([key]) => key)).toEqual(left);
    await pair.node.close();
  });

  /** Ways for the child to discard the data inherited from its parent. */
  const childRemovals: Record<string, (pair: Pair) => unknown> = {
    'is dropped': ({ node }) => node.drop(CHILD),
    'takes a snapshot': async ({ node }) => {
      const other = await Pair.open();
      await other.splitAt(128);
      const { descriptor, chunks, summary, close } = await other.node.snapshot(CHILD);
      const incoming = node.receive(CHILD, replicaId(1), encodeDescriptor(descriptor));
      for await (const chunk of chunks) await incoming.chunk(Buffer.from(chunk));
      await node.install(CHILD, await incoming.finish(summary()));
      await close();
      await other.node.close();
    },
  };

  it.each(Object.keys(childRemovals))(
    'is durable before deleting the data of a child that %s',
    async (name) => {
      const pair = await Pair.open();
      for (const key of NAMES) await pair.applyToBoth(set(key));
      await pair.node.flush();
      await pair.splitAt(128);
      const { storagePrefix } = pair.parent.state.descriptor.spans[0]!;
      const records = async () => (await countByPrefix(pair.store)).get(storagePrefix);
      const before = await records();
      const stay = NAMES.filter((key) => refFor(key).bucket < 128);
      await childRemovals[name]?.(pair);
      await until(async () => (await records()) !== before);
      await pair.restart();
      expect(pair.parent.state.descriptor.range.last).toBe(127);
      expect((await scanAll(pair.parent.state)).map(([key]) => key)).toEqual(stay);
      await expectCleanScrub(pair.node);
      await pair.node.close();
    },
  );

  it('persists the child if the parent is dropped before the next flush', async () => {
    const pair = await Pair.open();
    for (const key of NAMES) await pair.applyToBoth(set(key));
    await pair.node.flush();
    await pair.splitAt(128);
    pair.node.drop(GROUP);
    await until(async () => !(await openState({ store: pair.store })).state.descriptors.has(GROUP));
    const { state } = await openState({ store: pair.store });
    const left = (await scanAll(state.shard(CHILD))).map(([key]) => key);
    expect(left).toEqual(NAMES.filter((key) => refFor(key).bucket >= 128));
    await expectCleanScrub(state);
    await state.close();
    await pair.node.close();
  });
});
