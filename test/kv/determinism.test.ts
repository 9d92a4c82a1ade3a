/**
 * The same entries must produce the same replies and state on every replica, regardless of flushes,
 * crashes, replays and asynchronous loads.
 */
import fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import type { LogIndex, Term } from '../../src/common/ids.js';
import { createStateMachine } from '../../src/kv/state-machine.js';
import type { CommittedEntry } from '../../src/kv/state-machine-types.js';
import { encodeEntry } from '../../src/rpc/codec/entry/codec.js';
import type { EntryPayload } from '../../src/rpc/codec/entry/types.js';
import { openMemoryStore } from '../../src/storage/engine/memory-store.js';
import type { NodeState, ShardState } from '../../src/storage/store/types.js';
import { plain } from '../rpc/codec/entry/arbitraries.js';
import { descriptorAt, GROUP, openState } from '../storage/store/helpers.js';
import { descriptorWith } from '../support/descriptor.js';
import { payload } from './arbitraries.js';
import { Driver } from './driver.js';
import { FakeState } from './fake-state.js';

/** Injected on the second replica before each entry. */
const event = fc.constantFrom('nothing', 'nothing', 'flush', 'crash', 'flush and crash');

const LIMITS = { maxRecords: 9, maxBytes: 1_500, maxSessions: 3 };
const open = (state: FakeState) => Driver.open({ state, machine: { sessions: LIMITS } });

const toEntries = (payloads: readonly EntryPayload[]): CommittedEntry[] =>
  payloads.map((item, i) => ({
    index: (i + 1) as LogIndex,
    term: 1 as Term,
    kind: 'normal',
    bytes: encodeEntry(item),
  }));

describe('determinism', () => {
  it('produces the same replies and state across crashes', async () => {
    await fc.assert(
      fc.asyncProperty(
        fc.array(fc.tuple(payload, event), { minLength: 1, maxLength: 40 }),
        async (steps) => {
          const entries = toEntries(steps.map(([item]) => item));
          const first = await open(new FakeState(descriptorWith()));
          let second = await open(new FakeState(descriptorWith(), true));
          second.state.slow = true;
          for (const [i, entry] of entries.entries()) {
            const action = steps[i]?.[1];
            if (action?.startsWith('flush')) second.state.flush();
            if (action?.endsWith('crash')) {
              second = await open(second.state.reopen());
              const from = second.state.descriptor.applied.index;
              for (const replayed of entries.slice(from, i)) await second.applyEntry(replayed);
            }
            const expected = await first.applyEntry({ ...entry, payload: steps[i]?.[0] as never });
            const actual = await second.applyEntry(entry);
            expect(plain(actual)).toEqual(plain(expected));
          }
          first.state.flush();
          second.state.flush();
          expect(second.state.descriptor).toEqual(first.state.descriptor);
          expect(second.state.digest()).toBe(first.state.digest());
          expect(second.state.sessionRecords()).toEqual(first.state.sessionRecords());
          expect(second.machine.sessions.counts).toEqual(first.machine.sessions.counts);
          const reopened = await open(first.state.reopen());
          expect(reopened.machine.sessions.counts).toEqual(first.machine.sessions.counts);
        },
      ),
      { numRuns: 400 },
    );
  });

  it('holds on the real store as well', async () => {
    await fc.assert(
      fc.asyncProperty(
        fc.array(fc.tuple(payload, event), { minLength: 1, maxLength: 30 }),
        async (steps) => {
          const entries = toEntries(steps.map(([item]) => item));
          const first = await open(new FakeState(descriptorWith()));
          const store = await openMemoryStore();
          let node: NodeState = (await openState({ store })).state;
          let shard: ShardState = node.create({
            ...descriptorAt(node.allocatePrefix()),
            applied: descriptorWith().applied,
          });
          await node.flush();
          const reopen = () => createStateMachine({ state: shard, sessions: LIMITS });
          let second = await reopen();
          const run = async (entry: CommittedEntry) => {
            await second.prefetch(entry);
            return second.apply(entry);
          };
          for (const [i, entry] of entries.entries()) {
            const action = steps[i]?.[1];
            if (action?.startsWith('flush')) await node.flush();
            if (action?.endsWith('crash')) {
              node = (await openState({ store })).state;
              shard = node.shard(GROUP);
              second = await reopen();
              for (const replayed of entries.slice(shard.descriptor.applied.index, i))
                await run(replayed);
            }
            const expected = await first.applyEntry(entry);
            const actual = await run(entry);
            expect(plain(actual.outcomes)).toEqual(plain(expected.outcomes));
          }
          const { revision, clusterTime, sessionHorizon, applied } = first.state.descriptor;
          expect(shard.descriptor).toMatchObject({
            revision,
            clusterTime,
            sessionHorizon,
            applied,
          });
          expect(second.sessions.counts).toEqual(first.machine.sessions.counts);
          expect(shard.counts(0).keys).toBe(first.state.counts(0).keys);
          await node.close();
        },
      ),
      { numRuns: 60 },
    );
  });
});
