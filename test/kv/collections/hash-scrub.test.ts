/** Stored hash fields must match their stats when expiry runs concurrently with flushes. */
import { expect, it } from 'vitest';
import type { Epoch, EpochMs, LogIndex, Term } from '../../../src/common/ids.js';
import { createPrng } from '../../../src/common/prng.js';
import { createStateMachine } from '../../../src/kv/state-machine.js';
import { encodeEntry } from '../../../src/rpc/codec/entry/codec.js';
import type { EntryPayload } from '../../../src/rpc/codec/entry/types.js';
import { openMemoryStore } from '../../../src/storage/engine/memory-store.js';
import type { OrderedStore } from '../../../src/storage/engine/ordered-store.js';
import { descriptorAt, GROUP, openState } from '../../storage/store/helpers.js';
import { descriptorWith } from '../../support/descriptor.js';
import { command, session } from '../driver.js';

const nextIteration = () => new Promise<void>((resolve) => setImmediate(resolve));

/** Delays writes by a few event-loop iterations, like a disk. */
function slow(store: OrderedStore, delay: () => number): OrderedStore {
  return {
    ...store,
    batch() {
      const batch = store.batch();
      return {
        put: (key, value) => batch.put(key, value),
        del: (key) => batch.del(key),
        get length() {
          return batch.length;
        },
        async write() {
          for (let left = delay(); left > 0; left--) await nextIteration();
          await batch.write();
          for (let left = delay(); left > 0; left--) await nextIteration();
        },
        abandon: () => batch.abandon(),
      };
    },
  };
}

it('passes the scrub with expiring fields and random flushes', async () => {
  for (let seed = 1; seed <= 20; seed++) {
    const random = createPrng(seed);
    const store = slow(await openMemoryStore(), () => random.below(4));
    const { state } = await openState({ store, syncReadBudgetMs: random.below(2) });
    const { applied } = descriptorWith();
    const shard = state.create({ ...descriptorAt(state.allocatePrefix()), applied });
    const machine = await createStateMachine({ state: shard });
    let time = 1_000_000;
    let sequence = 0;
    const apply = async (payload: EntryPayload): Promise<void> => {
      const entry = {
        index: (shard.descriptor.applied.index + 1) as LogIndex,
        term: 1 as Term,
        kind: 'normal' as const,
        bytes: encodeEntry(payload),
      };
      await machine.prefetch(entry);
      machine.apply(entry);
    };
    const write = (name: string, ...args: (string | number)[]): Promise<void> => {
      sequence++;
      const requestId = {
        session: session('s'),
        sequence,
        ackWatermark: sequence,
        firstAttemptAt: time as EpochMs,
      };
      const commands = [{ command: command(name, ...args), requestId, rangeEpoch: 1 as Epoch }];
      return apply({ kind: 'commands', timestamp: time as EpochMs, commands });
    };
    for (let step = 0; step < 80; step++) {
      const key = `{h}${random.below(2)}`;
      const field = `f${random.below(4)}`;
      switch (random.below(9)) {
        case 0:
        case 1:
          await write('hset', key, field, `${step}`, `f${random.below(4)}`, 'x');
          break;
        case 2:
        case 3:
          await write('hexpire', key, 'ANY', 'PXAT', time + random.below(30), field);
          break;
        case 4:
          await write('hdel', key, field);
          break;
        case 5: {
          time += random.below(20);
          const expiryEntry = await machine.nextExpiryEntry(time as EpochMs, 10);
          if (expiryEntry !== null) await apply(expiryEntry);
          break;
        }
        case 6:
          void state.flush();
          break;
        case 7:
          await write('rename', key, `{h}${random.below(2)}`);
          break;
        default:
          for (let left = random.below(6); left > 0; left--) await nextIteration();
      }
      if (random.below(6) === 0) {
        const result = await state.scrub(GROUP, { bytesPerSecond: 1e9 });
        expect([seed, step, result.problem]).toEqual([seed, step, null]);
      }
    }
    expect((await state.scrub(GROUP, { bytesPerSecond: 1e9 })).problem).toBeNull();
    await state.close();
  }
});
