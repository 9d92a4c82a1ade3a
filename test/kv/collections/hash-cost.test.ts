/** A hash command's cost must not depend on the hash's size. Counts store operations, not time. */
import { expect, it } from 'vitest';
import type { Epoch, EpochMs, LogIndex, Term } from '../../../src/common/ids.js';
import type { Command } from '../../../src/common/request.js';
import { createStateMachine } from '../../../src/kv/state-machine.js';
import { encodeEntry } from '../../../src/rpc/codec/entry/codec.js';
import { openMemoryStore } from '../../../src/storage/engine/memory-store.js';
import type { OrderedStore } from '../../../src/storage/engine/ordered-store.js';
import { storagePrefixOf } from '../../../src/storage/store/encoding/keys.js';
import { descriptorAt, openState } from '../../storage/store/helpers.js';
import { descriptorWith } from '../../support/descriptor.js';
import { command, outcome, session, show } from '../driver.js';

interface Cost {
  lookups: number;
  iterators: number;
  /** Counts the flush only, not background GC. */
  puts: number;
  dels: number;
  batches: number;
}

const ZERO_COST: Cost = { lookups: 0, iterators: 0, puts: 0, dels: 0, batches: 0 };

/** Wraps a store to count operations, excluding node-level records. */
function countingStore(store: OrderedStore): { store: OrderedStore; cost: Cost } {
  const cost: Cost = { ...ZERO_COST };
  const counting: OrderedStore = {
    ...store,
    getSync(key) {
      cost.lookups++;
      return store.getSync(key);
    },
    getMany(keys) {
      cost.lookups += keys.length;
      return store.getMany(keys);
    },
    snapshot() {
      cost.iterators++;
      return store.snapshot();
    },
    batch() {
      const batch = store.batch();
      const isFlush = cost.batches++ === 0;
      return {
        put: (key, value) => {
          if (isFlush && storagePrefixOf(key) > 0) cost.puts++;
          batch.put(key, value);
        },
        del: (key) => {
          if (isFlush && storagePrefixOf(key) > 0) cost.dels++;
          batch.del(key);
        },
        get length() {
          return batch.length;
        },
        write: () => batch.write(),
        abandon: () => batch.abandon(),
      };
    },
  };
  return { store: counting, cost };
}

/** Measures each command on an uncached hash with `size` fields. */
async function measureCosts(size: number): Promise<Record<string, Partial<Cost>>> {
  const { store, cost } = countingStore(await openMemoryStore());
  const { state } = await openState({ store });
  const { applied } = descriptorWith();
  const shard = state.create({ ...descriptorAt(state.allocatePrefix()), applied });
  const machine = await createStateMachine({ state: shard });
  let sequence = 0;
  const write = async (cmd: Command): Promise<string> => {
    sequence++;
    const time = 1_000_000 as EpochMs;
    const requestId = {
      session: session('s'),
      sequence,
      ackWatermark: sequence,
      firstAttemptAt: time,
    };
    const commands = [{ command: cmd, requestId, rangeEpoch: 1 as Epoch }];
    const entry = {
      index: (shard.descriptor.applied.index + 1) as LogIndex,
      term: 1 as Term,
      kind: 'normal' as const,
      bytes: encodeEntry({ kind: 'commands', timestamp: time, commands }),
    };
    await machine.prefetch(entry);
    return outcome(machine.apply(entry).outcomes[0]);
  };
  for (let at = 0; at < size; at += 10_000) {
    const names = Array.from({ length: Math.min(10_000, size - at) }, (_, i) => `f${at + i}`);
    await write(command('hset', 'h', ...names.flatMap((name) => [name, 'v'])));
  }
  await state.flush();
  for (let i = 0; i < 4; i++) shard.advancePinEpoch();
  const found: Record<string, Partial<Cost>> = {};
  const measure = async (name: string, run: () => Promise<string>, reply: string) => {
    // The counts include session records, which are the same for every size.
    Object.assign(cost, ZERO_COST);
    expect(await run(), name).toBe(reply);
    await state.flush();
    for (let i = 0; i < 4; i++) shard.advancePinEpoch();
    const { lookups, iterators, puts, dels } = cost;
    found[name] = { lookups, iterators, puts, dels };
  };
  const read = async (name: string, ...args: string[]): Promise<string> => {
    const result = await machine.read(command(name, ...args), 1_000_000 as EpochMs, true);
    return result.kind === 'reply' ? show(result.reply) : result.kind;
  };
  await measure('hset new', () => write(command('hset', 'h', 'new', '1')), '1');
  await measure('hset old', () => write(command('hset', 'h', 'f3', '1')), '0');
  await measure('hget', () => read('hget', 'h', 'f4'), 'v');
  await measure('hdel', () => write(command('hdel', 'h', 'f5')), '1');
  await measure('hlen', () => read('hlen', 'h'), `${size}`);
  await measure('hincrby', () => write(command('hincrby', 'h', 'n', 1)), '1');
  await measure('hscan', async () => (await read('hscan', 'h', 'COUNT', '5')).slice(0, 1), '[');
  await measure('rename', () => write(command('rename', 'h', '{h}')), '1');
  await measure('rename back', () => write(command('rename', '{h}', 'h')), '1');
  await measure('del', () => write(command('del', 'h')), '1');
  await state.close();
  return found;
}

it('costs the same in a hash of ten and of 100,000 fields', async () => {
  const small = await measureCosts(10);
  const large = await measureCosts(100_000);
  expect(large).toEqual(small);
  expect(small['hget']).toEqual({ lookups: 2, iterators: 0, puts: 0, dels: 0 });
  expect(small['hset old']?.lookups).toBe(2);
  expect(small['rename']?.iterators).toBe(0);
  expect(small['del']?.lookups).toBe(1);
  expect(small['del']?.dels).toBeLessThan(4);
});
