/** Concurrent reads of uncached records. */
import { expect, it } from 'vitest';
import type { Epoch, EpochMs, LogIndex, Term } from '../../src/common/ids.js';
import { createStateMachine, type ShardStateMachine } from '../../src/kv/state-machine.js';
import { encodeEntry } from '../../src/rpc/codec/entry/codec.js';
import { descriptorAt, openState } from '../storage/store/helpers.js';
import { descriptorWith } from '../support/descriptor.js';
import { command, session } from './driver.js';

const NOW = 1_000_000 as EpochMs;
const KEYS = 300;

async function machineWith(name: string, ...args: string[]) {
  // Disable synchronous reads, so that all loads complete together.
  const { state } = await openState({ syncReadBudgetMs: 0 });
  const { applied } = descriptorWith();
  const shard = state.create({ ...descriptorAt(state.allocatePrefix()), applied });
  const machine = await createStateMachine({ state: shard });
  const commands = Array.from({ length: KEYS }, (_, i) => ({
    command: command(name, `k${i}`, ...args),
    requestId: { session: session('s'), sequence: i + 1, ackWatermark: 1, firstAttemptAt: NOW },
    rangeEpoch: 1 as Epoch,
  }));
  const bytes = encodeEntry({ kind: 'commands', timestamp: NOW, commands });
  const entry = { index: 1 as LogIndex, term: 1 as Term, kind: 'normal' as const, bytes };
  await machine.prefetch(entry);
  machine.apply(entry);
  await state.flush();
  for (let i = 0; i < 4; i++) shard.advancePinEpoch();
  expect(state.stats().recordsInMemory).toBe(0);
  return { state, machine };
}

const readAll = (machine: ShardStateMachine, name: string) =>
  Promise.all(
    Array.from({ length: KEYS }, (_, i) => machine.read(command(name, `k${i}`), NOW, true)),
  );

it.each([
  ['values', 'set', ['v'], 'get'],
  ['hashes', 'hset', ['f', 'v', 'g', 'w'], 'hgetall'],
])(
  'concurrent reads of %s succeed while other reads unpin their records',
  async (_, write, args, read) => {
    const { state, machine } = await machineWith(write, ...args);
    const replies = await readAll(machine, read);
    expect(replies.filter(({ kind }) => kind === 'reply')).toHaveLength(KEYS);
    await state.close();
  },
);
