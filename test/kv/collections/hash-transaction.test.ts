/**
 * A transaction writes a hash's key metadata once. Replies, revisions and records must still match
 * running the commands individually.
 */
import fc from 'fast-check';
import { expect, it, vi } from 'vitest';
import { encodeExec } from '../../../src/common/commands/exec.js';
import type { Epoch, EpochMs, LogIndex, Term } from '../../../src/common/ids.js';
import type { Command } from '../../../src/common/request.js';
import { createStateMachine } from '../../../src/kv/state-machine.js';
import { encodeEntry } from '../../../src/rpc/codec/entry/codec.js';
import { descriptorAt, openState } from '../../storage/store/helpers.js';
import { descriptorWith } from '../../support/descriptor.js';
import { command, outcome, session } from '../driver.js';

const NOW = 1_000_000 as EpochMs;

const exec = (commands: readonly Command[]): Command => encodeExec({ watched: [], commands }, 0);

/** Opens an empty state machine that applies and flushes one entry per command. */
async function open() {
  const { state } = await openState();
  const { applied } = descriptorWith();
  const shard = state.create({ ...descriptorAt(state.allocatePrefix()), applied });
  const machine = await createStateMachine({ state: shard });
  let sequence = 0;
  const send = async (cmd: Command): Promise<string> => {
    sequence++;
    const requestId = {
      session: session('s'),
      sequence,
      ackWatermark: sequence,
      firstAttemptAt: NOW,
    };
    const commands = [{ command: cmd, requestId, rangeEpoch: 1 as Epoch }];
    const bytes = encodeEntry({ kind: 'commands', timestamp: NOW, commands });
    const index = (shard.descriptor.applied.index + 1) as LogIndex;
    const entry = { index, term: 1 as Term, kind: 'normal' as const, bytes };
    await machine.prefetch(entry);
    const reply = outcome(machine.apply(entry).outcomes[0]);
    await state.flush();
    return reply;
  };
  return { state, shard, send };
}

it('writes the key metadata once for consecutive commands on a hash', async () => {
  const { state, shard, send } = await open();
  const putKey = vi.spyOn(shard, 'putKey');
  const queued = Array.from({ length: 300 }, (_, i) => command('hset', 'h', `f${i}`, 'v'));
  await send(exec(queued));
  expect(putKey).toHaveBeenCalledTimes(1);
  expect(shard.descriptor.revision).toBe(300);
  await send(exec([...queued, command('rev', 'h'), ...queued]));
  expect(putKey).toHaveBeenCalledTimes(3);
  await state.close();
});

const key = fc.constantFrom('a', 'a', 'a', '{a}b');
const field = fc.constantFrom('f', 'g');
const expiresAt = fc.constantFrom(NOW - 1, NOW + 5, NOW + 9);
const hashCommand: fc.Arbitrary<Command> = fc.oneof(
  { weight: 4, arbitrary: fc.tuple(key, field).map(([k, f]) => command('hset', k, f, 1, 'h', 2)) },
  { weight: 4, arbitrary: fc.tuple(key, field).map(([k, f]) => command('hdel', k, f, 'h')) },
  fc.tuple(key, field).map(([k, f]) => command('hincrby', k, f, 1)),
  fc.tuple(key, field).map(([k, f]) => command('hgetdel', k, f)),
  fc.tuple(key, field, expiresAt).map(([k, f, at]) => command('hgetex', k, 'PXAT', at, f)),
  fc.tuple(key, expiresAt).map(([k, at]) => command('expire', k, 'PXAT', at)),
  fc.tuple(fc.constantFrom('hlen', 'type', 'rev', 'hgetall', 'del'), key).map(([name, k]) => {
    return command(name, k);
  }),
  fc.tuple(fc.constantFrom('rename', 'copy'), key, key).map(([name, from, to]) => {
    return command(name, from, to);
  }),
  key.map((k) => command('set', k, 'text')),
);

it('is equivalent to running the commands individually', async () => {
  const lists = fc.array(fc.array(hashCommand, { minLength: 1, maxLength: 12 }), { maxLength: 4 });
  await fc.assert(
    fc.asyncProperty(lists, async (transactions) => {
      const sequential = await open();
      const batched = await open();
      for (const commands of transactions) {
        const replies: string[] = [];
        // Wrap each command in a transaction, so that reads also go through the log.
        for (const each of commands)
          replies.push((await sequential.send(exec([each]))).slice(1, -1));
        expect(await batched.send(exec(commands))).toBe(`[${replies.join(', ')}]`);
        expect(batched.shard.digest()).toBe(sequential.shard.digest());
      }
      await sequential.state.close();
      await batched.state.close();
    }),
    { numRuns: 100 },
  );
});
