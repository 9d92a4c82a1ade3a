/** Renaming a hash within its bucket reuses its element records, regardless of its size. */
import { expect, it } from 'vitest';
import { encodeExec } from '../../../src/common/commands/exec.js';
import type { Epoch, EpochMs, LogIndex, Term } from '../../../src/common/ids.js';
import type { Command } from '../../../src/common/request.js';
import { createStateMachine, type ShardStateMachine } from '../../../src/kv/state-machine.js';
import { encodeEntry } from '../../../src/rpc/codec/entry/codec.js';
import type { EntryPayload } from '../../../src/rpc/codec/entry/types.js';
import { openMemoryStore } from '../../../src/storage/engine/memory-store.js';
import { TABLE_CODES } from '../../../src/storage/store/encoding/keys.js';
import type { OpenedNodeState } from '../../../src/storage/store/node-state.js';
import { countRecords, until } from '../../storage/store/collection-helpers.js';
import { descriptorAt, GROUP, killable, openState } from '../../storage/store/helpers.js';
import { descriptorWith } from '../../support/descriptor.js';
import { command, outcome, session, show } from '../driver.js';

const exec = (...commands: Command[]): Command => encodeExec({ watched: [], commands }, 0);
const inDatabase = (database: number, cmd: Command): Command => ({ ...cmd, database });
/** Three of these exceed the copy limit. */
const BIG = 'x'.repeat(3_000_000);

class Node {
  readonly store = openMemoryStore();
  time = 1_000_000 as EpochMs;
  #state: OpenedNodeState | null = null;
  #machine: ShardStateMachine | null = null;
  #kill = async () => {};
  #sequence = 0;

  static async open(): Promise<Node> {
    const node = new Node();
    await node.#open((state) => {
      const { applied } = descriptorWith();
      state.create({ ...descriptorAt(state.allocatePrefix()), applied });
    });
    await node.state.flush();
    return node;
  }

  get state(): OpenedNodeState {
    return this.#state as OpenedNodeState;
  }

  get machine(): ShardStateMachine {
    return this.#machine as ShardStateMachine;
  }

  async #open(begin: (state: OpenedNodeState) => void = () => {}): Promise<void> {
    const { store, kill } = killable(await this.store);
    this.#kill = kill;
    const { state } = await openState({ store });
    begin(state);
    this.#state = state;
    this.#machine = await createStateMachine({ state: state.shard(GROUP) });
  }

  /** Discards unflushed state. */
  async crash(): Promise<void> {
    await this.#kill();
    await this.#open();
  }

  async apply(payload: EntryPayload): Promise<string> {
    const index = (this.machine.state.descriptor.applied.index + 1) as LogIndex;
    const entry = { index, term: 1 as Term, kind: 'normal', bytes: encodeEntry(payload) } as const;
    await this.machine.prefetch(entry);
    return this.machine.apply(entry).outcomes.map(outcome).join(' ');
  }

  async send(cmd: Command): Promise<string> {
    const sequence = ++this.#sequence;
    const requestId = {
      session: session('s'),
      sequence,
      ackWatermark: sequence,
      firstAttemptAt: this.time,
    };
    const commands = [{ command: cmd, requestId, rangeEpoch: 1 as Epoch }];
    return this.apply({ kind: 'commands', timestamp: this.time, commands });
  }

  write(name: string, ...args: (string | number)[]): Promise<string> {
    return this.send(command(name, ...args));
  }

  async query(cmd: Command): Promise<string> {
    const result = await this.machine.read(cmd, this.time, true);
    return result.kind === 'reply' ? show(result.reply) : result.kind;
  }

  read(name: string, ...args: (string | number)[]): Promise<string> {
    return this.query(command(name, ...args));
  }

  /** Waits for GC to finish and returns the number of remaining element records. */
  async collectGarbage(): Promise<number> {
    await this.state.flush();
    const store = await this.store;
    await until(async () => (await countRecords(store, TABLE_CODES.b)) === 0);
    expect((await this.state.scrub(GROUP, { bytesPerSecond: 1e9 })).problem).toBeNull();
    return countRecords(store, TABLE_CODES.c);
  }
}

it('is not subject to the copy size limit', async () => {
  const node = await Node.open();
  for (const field of ['f', 'g', 'h']) await node.write('hset', '{k}', field, BIG);
  expect(await node.write('copy', '{k}', '{k}new')).toBe('TOO_LARGE');
  expect(await node.write('rename', '{k}', 'elsewhere')).toBe('TOO_LARGE');
  expect(await node.write('rename', '{k}', '{k}new')).toBe('1');
  expect(await node.read('exists', '{k}')).toBe('0');
  expect(await node.read('hget', '{k}new', 'g')).toBe(BIG);
  expect(await node.write('rename', '{k}new', '{k}', 'NX')).toBe('1');
  expect(await node.send(command('move', '{k}', '{k}', 'DB', 3))).toBe('1');
  expect(await node.query(inDatabase(3, command('hlen', '{k}')))).toBe('3');
  expect(await node.collectGarbage()).toBe(3);
});

it('loses no fields to GC of either key, with or without crashes', async () => {
  for (const crashes of [false, true]) {
    const node = await Node.open();
    const pause = async (): Promise<void> => {
      await node.state.flush();
      if (crashes) await node.crash();
    };
    await node.write('hset', '{k}live', 'old', '1');
    await node.write('hset', '{k}next', 'f', '1', 'g', '2');
    await pause();
    expect(await node.write('rename', '{k}next', '{k}live')).toBe('1');
    await pause();
    // Recreate and delete the old key.
    await node.write('hset', '{k}next', 'f', 'other');
    await pause();
    await node.write('del', '{k}next');
    expect(await node.collectGarbage()).toBe(2);
    await pause();
    expect(await node.write('hset', '{k}live', 'f', '3', 'h', '4')).toBe('1');
    expect(await node.read('hmget', '{k}live', 'f', 'g', 'h', 'old')).toBe('[3, 2, 4, null]');
    // Rename it back.
    await node.write('rename', '{k}live', '{k}next');
    await pause();
    expect(await node.read('hlen', '{k}next')).toBe('3');
    expect(await node.collectGarbage()).toBe(3);
    await node.write('set', '{k}next', 'text');
    await pause();
    expect(await node.collectGarbage()).toBe(0);
  }
});

it('is flushed with its new database, not its old one', async () => {
  const node = await Node.open();
  await node.write('hset', 'stays', 'f', '1');
  await node.write('hset', 'goes', 'f', '1');
  await node.write('move', 'stays', 'stays', 'DB', 3);
  await node.send(inDatabase(0, command('rename', 'goes', '{goes}new')));
  await node.state.flush();
  await node.crash();
  const hasElements = async (count: number): Promise<boolean> => {
    await node.state.flush();
    return (await countRecords(await node.store, TABLE_CODES.c)) === count;
  };
  await node.write('flush');
  await until(() => hasElements(1));
  expect(await node.collectGarbage()).toBe(1);
  expect(await node.query(inDatabase(3, command('hget', 'stays', 'f')))).toBe('1');
  await node.send(inDatabase(3, command('flush')));
  await until(() => hasElements(0));
});

it('preserves field expiries', async () => {
  const node = await Node.open();
  await node.write('hset', 'h', 'a', '1', 'b', '2', 'c', '3');
  await node.write('hexpire', 'h', 'ANY', 'PXAT', node.time + 100, 'a');
  await node.write('hexpire', 'h', 'ANY', 'PXAT', node.time + 200, 'b');
  const late = await node.machine.nextExpiryEntry((node.time + 100) as EpochMs, 10);
  await node.write('rename', 'h', '{h}new');
  await node.state.flush();
  await node.crash();
  node.time = (node.time + 100) as EpochMs;
  // This entry refers to the old key, so it has no effect.
  await node.apply(late as EntryPayload);
  expect(await node.read('hlen', '{h}new')).toBe('3');
  await node.apply((await node.machine.nextExpiryEntry(node.time, 10)) as EntryPayload);
  expect(await node.read('hlen', '{h}new')).toBe('2');
  expect(await node.read('hpttl', '{h}new', 'b', 'c')).toBe('[100, -1]');
  expect(await node.collectGarbage()).toBe(3);
  expect(await countRecords(await node.store, TABLE_CODES.x)).toBe(1);
});

it('changes the watch revision of both keys', async () => {
  const node = await Node.open();
  await node.write('hset', 'h', 'f', '1');
  const seen = new Set<string>();
  for (const [from, to] of [
    ['h', '{h}'],
    ['{h}', 'h'],
    ['h', '{h}'],
  ] as const) {
    seen.add(await node.read('rev', 'h')).add(await node.read('rev', '{h}'));
    const before = seen.size;
    expect(await node.write('rename', from, to)).toBe('1');
    seen.add(await node.read('rev', 'h')).add(await node.read('rev', '{h}'));
    expect(seen.size).toBe(before + 2);
  }
  const before = await node.read('rev', '{h}');
  expect(await node.write('rename', '{h}', '{h}')).toBe('1');
  expect(await node.read('rev', '{h}')).toBe(before);
});

it('can be read and copied as a whole under its new name, in the same entry', async () => {
  const node = await Node.open();
  await node.write('hset', 'h', 'f', '1');
  await node.write('hset', '{h}old', 'g', '2');
  await node.state.flush();
  await node.crash();
  const moved = exec(
    command('rename', 'h', '{h}old'),
    command('rename', '{h}old', '{h}new'),
    command('hset', '{h}new', 'h', '3'),
    command('hgetall', '{h}new'),
    command('copy', '{h}new', 'h'),
    command('hget', 'h', 'f'),
  );
  expect(await node.send(moved)).toBe('[1, 1, 1, [h, 3, f, 1], 1, 1]');
  expect(await node.collectGarbage()).toBe(4);
  for (const field of ['a', 'b', 'c']) await node.write('hset', 'h', field, BIG);
  await node.state.flush();
  await node.crash();
  const tooLarge = exec(
    command('rename', 'h', '{h}big'),
    command('hkeys', '{h}big'),
    command('copy', '{h}big', 'h'),
    command('hlen', '{h}big'),
  );
  expect(await node.send(tooLarge)).toBe('[1, REPLY_TOO_LARGE, TOO_LARGE, 5]');
});
