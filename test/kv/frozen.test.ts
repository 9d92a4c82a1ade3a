/** A shard frozen for a merge ignores later entries. */
import { describe, expect, it } from 'vitest';
import type { EpochMs, Revision, ShardId, Term } from '../../src/common/ids.js';
import { createPrepareMergeRequest, type MergeStepRequest } from '../../src/common/shard/merge.js';
import type { EntryPayload } from '../../src/rpc/codec/entry/types.js';
import { at, bytes, command, Driver, session } from './driver.js';

const freeze = async (one: Driver, attempt: number): Promise<void> => {
  const request = createPrepareMergeRequest(one.state.descriptor, {
    step: 'freeze',
    attempt,
    partner: 2 as ShardId,
  }) as MergeStepRequest;
  await one.apply({ kind: 'mergeStep', timestamp: at(one.time), request });
};

const effects = (one: Driver): EntryPayload => ({
  kind: 'effects',
  timestamp: at(one.time),
  proposerTerm: 1 as Term,
  requestId: one.stamp(),
  reads: [],
  effects: [{ database: 0, key: bytes('k'), value: bytes('other'), expiresAt: null }],
  reply: { kind: 'applied' },
});

describe('a frozen shard', () => {
  it('advances only its applied index', async () => {
    const one = await Driver.open();
    await one.write('set', 'k', 'v', 'px', 5000);
    one.time += 1000;
    await freeze(one, 1);
    const { applied, ...before } = structuredClone(one.state.descriptor);
    expect(before.mergeState).toEqual({ kind: 'frozen', attempt: 1, partner: 2, at: applied });
    expect(before.clusterTime).toBe(one.time);
    const { digest } = await one.apply({ kind: 'digest', timestamp: at(one.time) });

    one.time += 3_600_000;
    const due = { database: 0, key: bytes('k'), deadline: (1_000_000 + 5000) as EpochMs };
    expect(await one.write('set', 'k', 'w')).toBe('moved');
    expect((await one.apply(effects(one))).outcomes).toEqual([{ kind: 'moved' }]);
    await one.apply({ kind: 'expire', timestamp: at(one.time), expired: [due] });
    await one.advance();
    expect(await one.machine.nextExpiryEntry(at(one.time), 10)).toBeNull();
    expect((await one.apply({ kind: 'digest', timestamp: at(one.time) })).digest).toBe(digest);

    const { applied: last, ...after } = one.state.descriptor;
    expect(after).toEqual(before);
    expect(last.index).toBe(applied.index + 6);
  });

  it('is unfrozen only by a release of the same merge attempt', async () => {
    const one = await Driver.open();
    await freeze(one, 2);
    const lost = one.stamp();
    expect(await one.send(command('set', 'k', 'v'), lost)).toBe('moved');
    const release = (attempt: number): EntryPayload => ({
      kind: 'mergeStep',
      timestamp: at(one.time),
      request: { step: 'release', attempt },
    });
    await one.apply(release(1));
    expect(one.state.descriptor.mergeState.kind).toBe('frozen');
    one.time += 1000;
    await one.apply(release(2));
    expect(one.state.descriptor).toMatchObject({
      pact: { kind: 'none', attempt: 2 },
      rangeEpoch: 3,
      clusterTime: one.time,
    });
    // A `moved` outcome leaves no deduplication record, so the retry runs.
    expect(await one.send(command('set', 'k', 'v'), lost)).toBe('written r1');
    expect(one.state.descriptor.revision).toBe(1 as Revision);
    expect(one.machine.sessions.counts).toMatchObject({ sessions: 1, records: 1 });
    expect(lost.session).toBe(session('driver'));
  });
});
