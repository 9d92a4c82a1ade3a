import { describe, expect, it } from 'vitest';
import { AttemptClock, type AttemptClockOptions } from '../../../src/cluster/txn/attempt-clock.js';
import { FREE_RERUNS } from '../../../src/cluster/txn/limits.js';
import { epochMs } from '../../../src/common/time.js';
import type { SourceKey } from '../../../src/kv/handler/source.js';

const [A, B] = [0, 1];

const key = (expiresAt: number | null, nextElementExpiry: number | null = null) =>
  ({ expiresAt, tree: { nextElementExpiry } }) as SourceKey;

function lock(clock: AttemptClock, logTime: number, coversAllShards = false): void {
  clock.onLogTime(A, epochMs(logTime));
  clock.onLocked(coversAllShards);
}

/** Has its first locks at 100 in bucket A, and at 90 in bucket B, whose shard lags. */
function started(options: Partial<AttemptClockOptions> = {}): AttemptClock {
  const defaults = { notBefore: epochMs(0), takesLocks: true, horizonMs: 1000 };
  const clock = new AttemptClock({ ...defaults, staging: 'none', ...options });
  clock.onLogTime(B, epochMs(90));
  lock(clock, 100);
  return clock;
}

describe('the time', () => {
  it('is that of the latest lock, and ignores renewals', () => {
    const clock = started();
    clock.onLogTime(A, epochMs(500));
    expect(clock).toMatchObject({ now: 100, isOutdated: false });
    expect(started({ notBefore: epochMs(120) }).now).toBe(120);
  });

  it('follows later locks only while the handler cannot tell', () => {
    const clock = started();
    clock.onObserved(200);
    lock(clock, 199);
    expect(clock).toMatchObject({ now: 199, isOutdated: false });
    clock.onObserved(Infinity);
    lock(clock, 200);
    expect(clock).toMatchObject({ now: 199, isOutdated: true });
    clock.onRerun('outdated');
    expect(clock).toMatchObject({ now: 200, isOutdated: false, remainingLeadMs: 0 });
  });

  it('stays valid after a later lock in a shard that has not been written since', () => {
    const clock = started();
    clock.onObserved(101);
    clock.onLogTime(A, epochMs(150));
    clock.onLocked(false, epochMs(100));
    expect(clock).toMatchObject({ now: 100, isOutdated: false });
    clock.onLocked(false, epochMs(101));
    clock.onLocked(false, epochMs(50));
    expect(clock.isOutdated).toBe(true);
  });

  it('stops following incomplete runs, so that one can complete', () => {
    const clock = started();
    for (let run = 1; run <= FREE_RERUNS + 2; run++) {
      clock.onObserved(clock.now + 1);
      clock.onRerun('incomplete');
      lock(clock, 100 + run);
    }
    expect(clock).toMatchObject({ now: 100 + FREE_RERUNS, isOutdated: true });
  });

  it.for([[[1, 1, 1]], [[5000, 5000, 9000]], [[10, 10, 50, 500, 1000]]])(
    'overtakes a handler whose runs each lock a new key after %j ms',
    ([delays = []]) => {
      const clock = started();
      let logTime = 100;
      const outdated = delays.map((delayMs) => {
        if (clock.isOutdated) clock.onRerun('outdated');
        clock.onObserved(clock.now + 1);
        logTime += delayMs;
        lock(clock, logTime);
        return clock.isOutdated;
      });
      expect(outdated.indexOf(false)).toBe(delays.length - 1);
      expect(clock.isAheadOfShards()).toBe(logTime < clock.now);
      clock.onLogTime(A, epochMs(logTime + clock.remainingLeadMs));
      expect(clock.isAheadOfShards()).toBe(false);
    },
  );
});

describe('a lagging shard', () => {
  it.for<[string, (clock: AttemptClock) => void, number]>([
    ['a key', (clock) => clock.onKey(B, key(95), false), 95],
    ['an omitted key', (clock) => clock.onListing({ lastOmitted: 95, firstListed: 500 }), 95],
    ['any field', (clock) => clock.onKey(B, key(null, 50), false), 100],
  ])('must reach the expiry of %s that the handler may have seen', ([, observe, logTime]) => {
    const clock = started();
    observe(clock);
    clock.onLogTime(B, epochMs(logTime - 1));
    expect(clock.isAheadOfShards()).toBe(true);
    clock.onLogTime(B, epochMs(logTime));
    expect(clock.isAheadOfShards()).toBe(false);
  });

  it('matters for a live key only once the time has passed its expiry', () => {
    const clock = started();
    clock.onKey(B, key(101), false);
    expect(clock.isAheadOfShards()).toBe(false);
    lock(clock, 101);
    expect(clock.isAheadOfShards()).toBe(true);
  });

  it('cannot catch up for a key that was read without a lock', () => {
    const clock = started({ takesLocks: false });
    clock.onKey(B, key(95), false);
    clock.onLogTime(B, epochMs(100));
    expect(clock.isAheadOfShards()).toBe(true);
  });
});

describe('an attempt is valid', () => {
  it("until the next expiry among a bucket's keys and the listed ones", () => {
    const clock = started();
    for (const expiresAt of [null, 100, 150, 400]) clock.onKey(A, key(expiresAt), false);
    clock.onListing({ lastOmitted: 0, firstListed: 300 });
    const limits = () => [A, B].map((bucket) => clock.validUntil(bucket, true));
    expect(limits()).toEqual([150, 300]);
    lock(clock, 300);
    expect(limits()).toEqual([400, Infinity]);
  });

  it('only at its own time if a field has expired, since the next one is unknown', () => {
    const clock = started();
    clock.onKey(A, key(null, 50), false);
    expect(clock.validUntil(A, true)).toBe(101);
  });

  it.for([
    [149, Infinity],
    [150, 150],
  ] as const)('with a lock staged at %d on a key that expires at 150: until %d', ([at, until]) => {
    const clock = started({ staging: 'expiring' });
    clock.onLogTime(A, epochMs(at));
    clock.onKey(A, key(150), true);
    expect(clock.validUntil(A, true)).toBe(until);
  });

  it.for([
    { staging: 'none', hasWrites: false, coversAllShards: true, until: Infinity },
    { staging: 'none', hasWrites: false, coversAllShards: false, until: 150 },
    { staging: 'expiring', hasWrites: true, coversAllShards: true, until: 150 },
    { staging: 'all', hasWrites: true, coversAllShards: true, until: Infinity },
    { staging: 'all', hasWrites: true, coversAllShards: false, until: 150 },
  ] as const)('forever only if no reader can miss its writes: %o', (row) => {
    const clock = started({ staging: row.staging });
    lock(clock, 100, row.coversAllShards);
    clock.onListing({ lastOmitted: 0, firstListed: 150 });
    expect(clock.validUntil(A, row.hasWrites)).toBe(row.until);
  });
});

it.for([
  ['none', [null, null, null, null, null]],
  ['expiring', [null, null, 1100, null, Infinity]],
  ['all', [100, 100, 100, 100, 100]],
] as const)('plans which locks to stage for `%s`, and when scans wait', ([staging, expected]) => {
  const clock = started({ staging });
  const keys = [key(null), key(100), key(1100), key(1101), key(null, 500)];
  expect(keys.map((each) => clock.planStaging(A, each))).toEqual(expected);
});
