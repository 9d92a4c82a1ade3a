/** A shard frozen for a merge ignores later entries. */
import { describe, expect, it } from 'vitest';
import type { EpochMs, Revision, ShardId, Term } from '../../../src/common/ids.js';
import {
  createPrepareMergeRequest,
  type MergeStepRequest,
} from '../../../src/common/shard/merge.js';
import type { EntryPayload } from '../../../src/rpc/codec/entry/types.js';
import { at, bytes, command, Driver, session } from '../driver.js';

const freeze = async (driver: Driver, attempt: number): Promise<void> => {
  const request = createPrepareMergeRequest(driver.state.descriptor, {
    step: 'freeze',
    attempt,
    partner: 2 as ShardId,
  }) as MergeStepRequest;
  await driver.apply({ kind: 'mergeStep', timestamp: at(driver.time), request });
};

const effects = (driver: Driver): EntryPayload => ({
  kind: 'effects',
  timestamp: at(driver.time),
  proposerTerm: 1 as Term,
  requestId: driver.nextRequestId(),
  reads: [],
  effects: [{ database: 0, key: bytes('k'), value: bytes('other'), expiresAt: null }],
  reply: { kind: 'applied' },
});

describe('a frozen shard', () => {
  it('advances only its applied index', async () => {
    const driver = await Driver.open();
    await driver.write('set', 'k', 'v', 'px', 5000);
    driver.time += 1000;
    await freeze(driver, 1);
    const { applied, ...before } = structuredClone(driver.state.descriptor);
    expect(before.mergeState).toEqual({ kind: 'frozen', attempt: 1, partner: 2, at: applied });
    expect(before.clusterTime).toBe(driver.time);
    const { digest } = await driver.apply({ kind: 'digest', timestamp: at(driver.time) });

    driver.time += 3_600_000;
    const due = { database: 0, key: bytes('k'), expiresAt: (1_000_000 + 5000) as EpochMs };
    expect(await driver.write('set', 'k', 'w')).toBe('moved');
    expect((await driver.apply(effects(driver))).outcomes).toEqual([{ kind: 'moved' }]);
    await driver.apply({ kind: 'expire', timestamp: at(driver.time), expired: [due] });
    await driver.advance();
    expect(await driver.machine.nextExpiryEntry(at(driver.time), 10)).toBeNull();
    expect((await driver.apply({ kind: 'digest', timestamp: at(driver.time) })).digest).toBe(
      digest,
    );

    const { applied: last, ...after } = driver.state.descriptor;
    expect(after).toEqual(before);
    expect(last.index).toBe(applied.index + 6);
  });

  it('is unfrozen only by a release of the same merge attempt', async () => {
    const driver = await Driver.open();
    await freeze(driver, 2);
    const lost = driver.nextRequestId();
    expect(await driver.send(command('set', 'k', 'v'), lost)).toBe('moved');
    const release = (attempt: number): EntryPayload => ({
      kind: 'mergeStep',
      timestamp: at(driver.time),
      request: { step: 'release', attempt },
    });
    await driver.apply(release(1));
    expect(driver.state.descriptor.mergeState.kind).toBe('frozen');
    driver.time += 1000;
    await driver.apply(release(2));
    expect(driver.state.descriptor).toMatchObject({
      mergeState: { kind: 'none', attempt: 2 },
      rangeEpoch: 3,
      clusterTime: driver.time,
    });
    // A `moved` outcome leaves no deduplication record, so the retry runs.
    expect(await driver.send(command('set', 'k', 'v'), lost)).toBe('written r1');
    expect(driver.state.descriptor.revision).toBe(1 as Revision);
    expect(driver.machine.sessions.counts).toMatchObject({ sessions: 1, records: 1 });
    expect(lost.session).toBe(session('driver'));
  });
});
