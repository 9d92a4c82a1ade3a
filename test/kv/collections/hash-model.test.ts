/**
 * Compares hashes on two real stores with a Map model. The second store randomly flushes, crashes
 * and reinstalls its own snapshot.
 */
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import fc from 'fast-check';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import type { Epoch, EpochMs, LogIndex, Term } from '../../../src/common/ids.js';
import { replicaId } from '../../../src/common/ids.js';
import type { Command } from '../../../src/common/request.js';
import { createStateMachine, type ShardStateMachine } from '../../../src/kv/state-machine.js';
import type { CommittedEntry } from '../../../src/kv/state-machine-types.js';
import { encodeEntry } from '../../../src/rpc/codec/entry/codec.js';
import { openLevelStore } from '../../../src/storage/engine/level-store.js';
import { openMemoryStore } from '../../../src/storage/engine/memory-store.js';
import type { OrderedStore } from '../../../src/storage/engine/ordered-store.js';
import type { OpenedNodeState } from '../../../src/storage/store/node-state.js';
import type { NodeState } from '../../../src/storage/store/types.js';
import { descriptorAt, GROUP, killable, openState } from '../../storage/store/helpers.js';
import { descriptorWith } from '../../support/descriptor.js';
import { command, outcome, session, show } from '../driver.js';

const KEYS = ['a', 'b', '{a}', '{a}\0'];
const key = fc.constantFrom(...KEYS);
const field = fc.constantFrom('f', 'g', 'h', 'i', '', '\0');
const value = fc.constantFrom('1', '2', 'x', '');
const TIME = 1_000_000;

const hashCommand: fc.Arbitrary<Command> = fc.oneof(
  {
    weight: 5,
    arbitrary: fc
      .tuple(key, fc.array(fc.tuple(field, value), { minLength: 1, maxLength: 4 }))
      .map(([at, pairs]) => command('hset', at, ...pairs.flat())),
  },
  {
    weight: 4,
    arbitrary: fc
      .tuple(
        fc.constantFrom('hdel', 'hgetdel'),
        key,
        fc.array(field, { minLength: 1, maxLength: 3 }),
      )
      .map(([name, at, fields]) => command(name, at, ...fields)),
  },
  fc.tuple(key, field, value).map(([at, f, v]) => command('hsetnx', at, f, v)),
  fc.tuple(key).map(([at]) => command('del', at)),
  {
    weight: 3,
    arbitrary: fc
      .tuple(fc.constantFrom('rename', 'copy'), key, key)
      .map(([name, from, to]) => command(name, from, to, ...(name === 'copy' ? ['REPLACE'] : []))),
  },
);

type Event = 'nothing' | 'flush' | 'await-flush' | 'crash' | 'snapshot';
const event = fc.constantFrom<Event>(
  'nothing',
  'nothing',
  'flush',
  'await-flush',
  'crash',
  'snapshot',
);

/** The HSET's field must be prefetched under the key's old name. */
const WRITE_AFTER_RENAME: [Command[], Event][] = [
  [[command('hset', 'a', 'f', '1')], 'nothing'],
  [[command('rename', 'a', '{a}'), command('hset', '{a}', 'f', '1')], 'await-flush'],
];

type Model = Map<string, Map<string, string>>;

function applyTo(model: Model, { code, args }: Command): void {
  const texts = args.map((arg) => Buffer.from(arg).toString('latin1'));
  const at = texts[0] as string;
  const hash = model.get(at) ?? new Map<string, string>();
  const is = (name: string): boolean => code === command(name).code;
  if (is('del')) hash.clear();
  else if (is('rename') || is('copy')) {
    const to = texts[1] as string;
    if (model.has(at) && to !== at) {
      model.set(to, new Map(hash));
      if (is('rename')) hash.clear();
    }
  } else if (is('hset')) {
    for (let i = 1; i < texts.length; i += 2) hash.set(texts[i] as string, texts[i + 1] as string);
  } else if (is('hsetnx')) {
    if (!hash.has(texts[1] as string)) hash.set(texts[1] as string, texts[2] as string);
  } else for (const name of texts.slice(1)) hash.delete(name);
  if (hash.size === 0) model.delete(at);
  else model.set(at, hash);
}

/** A state machine and store that can crash and restart. */
class Node {
  readonly store: OrderedStore;
  state: OpenedNodeState;
  machine: ShardStateMachine;
  private kill: () => Promise<void>;

  constructor(
    store: OrderedStore,
    kill: () => Promise<void>,
    state: OpenedNodeState,
    machine: ShardStateMachine,
  ) {
    this.store = store;
    this.kill = kill;
    this.state = state;
    this.machine = machine;
  }

  static async open(base: OrderedStore): Promise<Node> {
    const { store, kill } = killable(base);
    const { state } = await openState({ store });
    const { applied } = descriptorWith();
    const shard = state.create({ ...descriptorAt(state.allocatePrefix()), applied });
    await state.flush();
    return new Node(base, kill, state, await createStateMachine({ state: shard }));
  }

  async apply(entry: CommittedEntry): Promise<string> {
    await this.machine.prefetch(entry);
    return this.machine.apply(entry).outcomes.map(outcome).join(' ');
  }

  async read(name: string, ...args: string[]): Promise<string> {
    const result = await this.machine.read(command(name, ...args), TIME as EpochMs, true);
    return result.kind === 'reply' ? show(result.reply) : result.kind;
  }

  /** Crashes without flushing, then replays the log. */
  async crash(entries: readonly CommittedEntry[]): Promise<void> {
    await this.kill();
    const { store, kill } = killable(this.store);
    this.kill = kill;
    const { state } = await openState({ store });
    expect(state.damage).toBeNull();
    await this.attach(state);
    for (const entry of entries.slice(this.machine.state.descriptor.applied.index)) {
      await this.apply(entry);
    }
  }

  async reinstallSnapshot(): Promise<void> {
    const { state } = this;
    const snapshot = await state.snapshot(GROUP);
    const encoded = state.encodeDescriptor(snapshot.descriptor);
    const incoming = state.receive(GROUP, replicaId(1), encoded);
    for await (const chunk of snapshot.chunks) await incoming.chunk(Buffer.from(chunk));
    const descriptor = await incoming.finish(snapshot.summary());
    await snapshot.close();
    await state.install(GROUP, descriptor);
    await this.attach(state);
  }

  private async attach(state: OpenedNodeState): Promise<void> {
    this.state = state;
    const nodeState: NodeState = state;
    this.machine = await createStateMachine({ state: nodeState.shard(GROUP) });
  }
}

async function expectModel(node: Node, model: Model): Promise<void> {
  for (const at of KEYS) {
    const hash = model.get(at) ?? new Map<string, string>();
    expect(await node.read('hlen', at)).toBe(`${hash.size}`);
    const all = await node.machine.read(command('hgetall', at), TIME as EpochMs, true);
    const items = all.kind === 'reply' && all.reply.kind === 'list' ? all.reply.items : [];
    const found: [string, string][] = [];
    for (let i = 0; i < items.length; i += 2)
      found.push([show(items[i] ?? null), show(items[i + 1] ?? null)]);
    expect(found.sort()).toEqual([...hash].sort());
    for (const name of ['f', '', '\0']) {
      expect(await node.read('hget', at, name)).toBe(hash.get(name) ?? 'null');
    }
  }
}

describe('hashes on two stores', () => {
  let folder: string;
  beforeEach(async () => {
    folder = await mkdtemp(join(tmpdir(), 'rkv-hashes-'));
  });
  afterEach(() => rm(folder, { recursive: true }));

  it('agree on replies and digests, and match the model', async () => {
    let runs = 0;
    await fc.assert(
      fc.asyncProperty(
        fc.array(fc.tuple(fc.array(hashCommand, { minLength: 1, maxLength: 3 }), event), {
          maxLength: 20,
        }),
        fc.nat(3).map((n) => n === 0),
        async (steps, onDisk) => {
          const first = await Node.open(await openMemoryStore());
          const store = onDisk
            ? await openLevelStore(join(folder, `${runs++}`))
            : await openMemoryStore();
          const second = await Node.open(store);
          const model: Model = new Map();
          const entries: CommittedEntry[] = [];
          let sequence = 0;
          for (const [commands, action] of steps) {
            if (action === 'flush') void second.state.flush();
            if (action === 'await-flush') await second.state.flush();
            if (action === 'crash') await second.crash(entries);
            if (action === 'snapshot') await second.reinstallSnapshot();
            const writes = commands.map((each) => {
              sequence++;
              const firstAttemptAt = TIME as EpochMs;
              const requestId = {
                session: session('s'),
                sequence,
                ackWatermark: sequence,
                firstAttemptAt,
              };
              return { command: each, requestId, rangeEpoch: 1 as Epoch };
            });
            const entry: CommittedEntry = {
              index: (entries.length + 1) as LogIndex,
              term: 1 as Term,
              kind: 'normal',
              bytes: encodeEntry({
                kind: 'commands',
                timestamp: TIME as EpochMs,
                commands: writes,
              }),
            };
            entries.push(entry);
            for (const each of commands) applyTo(model, each);
            expect(await second.apply(entry)).toBe(await first.apply(entry));
            expect(second.machine.state.digest()).toBe(first.machine.state.digest());
          }
          await expectModel(second, model);
          expect(second.state.stats().syncElementReads).toBe(0);
          await second.crash(entries);
          await expectModel(second, model);
          expect((await second.state.scrub(GROUP, { bytesPerSecond: 1e9 })).problem).toBeNull();
          await first.state.close();
          await second.state.close();
          await store.close();
        },
      ),
      { numRuns: 40, examples: [[WRITE_AFTER_RENAME, true]] },
    );
  });
});
