import { describe, expect, it } from 'vitest';
import { commandCode } from '../../../src/common/commands/table.js';
import {
  type EpochMs,
  epoch,
  groupId,
  logIndex,
  type MonoMs,
  term,
} from '../../../src/common/ids.js';
import { PROBE_DATABASE } from '../../../src/common/limits.js';
import { NOT_MERGING } from '../../../src/common/shard/descriptor.js';
import type { StateMachine } from '../../../src/kv/types.js';
import type { Raft } from '../../../src/raft/types.js';
import { PendingRequests } from '../../../src/raftstore/replica/pending-requests.js';
import type {
  ReplicaHost,
  ReplicaLimits,
  ShardResult,
} from '../../../src/raftstore/replica/types.js';

/** Creates a leader's request queues with the given clock and disk state. */
function leader(trusted: boolean, spaceLow = false) {
  const host = {
    clusterNow: () => 0 as EpochMs,
    clusterLatest: () => 0 as EpochMs,
    clockTrusted: () => trusted,
    clusterVersion: () => 2,
    spaceLow: () => spaceLow,
    logBusy: () => false,
  } as unknown as ReplicaHost;
  const state = { descriptor: { pact: NOT_MERGING } };
  const machine = { clusterTime: 0 as EpochMs, state } as unknown as StateMachine;
  let last = 10;
  const propose = () => ({ ok: true, index: logIndex(++last), term: term(1) });
  return new PendingRequests({
    group: groupId(1),
    raft: { propose } as unknown as Raft,
    host,
    limits: {
      maxWaitingRequests: 100,
      maxWaitingBytes: 10_000,
      maxBatchBytes: 10_000,
      maxBatchCommands: 100,
      maxEntriesInFlight: 2,
    } as unknown as ReplicaLimits,
    replica: { isLeader: true, unavailable: false, applied: logIndex(10), machine },
    wake: () => undefined,
    fail: (error) => {
      throw error;
    },
  });
}

/** Returns the write's immediate result, or null if it was queued. */
function answerTo(
  callers: PendingRequests,
  name: string,
  args: readonly (string | Uint8Array)[],
  database = 0,
): ShardResult | null {
  const given: ShardResult[] = [];
  callers.write({
    write: {
      command: {
        code: commandCode(name),
        database,
        args: args.map((arg) => Buffer.from(arg as string)),
      },
      requestId: {
        session: 's'.repeat(16),
        sequence: 1,
        ackWatermark: 1,
        firstAttempt: 1 as EpochMs,
      },
      rangeEpoch: epoch(1),
    },
    deadline: 1000 as MonoMs,
    done: (answer) => void given.push(answer),
  });
  return given[0] ?? null;
}

describe('a write that reaches a leader', () => {
  it('is rejected if it has a relative TTL and the clock is not trusted', () => {
    const callers = leader(false);
    expect(answerTo(callers, 'set', ['k', 'v', 'PX', '9000'])).toEqual({ kind: 'not-leader' });
    expect(answerTo(callers, 'set', ['k', 'v'])).toBeNull();
    expect(answerTo(callers, 'set', ['k', 'v', 'PXAT', '1800000000000'])).toBeNull();
  });

  it('may have a relative TTL once the clock is trusted', () => {
    expect(answerTo(leader(true), 'set', ['k', 'v', 'PX', '9000'])).toBeNull();
  });

  it('is rejected on a nearly full disk if it adds data, unless it is a readiness probe', () => {
    const callers = leader(true, true);
    expect(answerTo(callers, 'set', ['k', 'v'])).toEqual({ kind: 'refused', code: 'FULL' });
    expect(answerTo(callers, 'del', ['k'])).toBeNull();
    expect(answerTo(callers, 'set', ['k', 'v'], PROBE_DATABASE)).toBeNull();
  });

  it('is delayed behind a large in-flight batch until an equally large one has queued', () => {
    const callers = leader(true);
    /** Queues more writes and returns how many are then proposed. */
    const leaving = (more: number): number => {
      for (let i = 0; i < more; i++) answerTo(callers, 'set', ['k', 'v']);
      let writes = 0;
      callers.submit((_index, _term, _bytes, payload) => {
        if (payload.kind === 'commands') writes += payload.commands.length;
      });
      return writes;
    };
    expect(leaving(10)).toBe(10);
    expect(leaving(9)).toBe(0);
    expect(leaving(1)).toBe(10);
    // Two entries are in flight, which is the limit.
    expect(leaving(30)).toBe(0);
  });
});

describe('a metadata command', () => {
  it('fails as retryable if it times out before being proposed', () => {
    const callers = leader(false);
    const given: unknown[] = [];
    const done = (answer: unknown) => void given.push(answer);
    callers.proposeMeta({ command: Buffer.of(1), deadline: 1000 as MonoMs, done });
    callers.submit(() => expect.fail('must not propose with an untrusted clock'));
    callers.rejectTimedOut(999 as MonoMs);
    expect(given).toEqual([]);
    callers.rejectTimedOut(1000 as MonoMs);
    expect(given).toEqual([{ kind: 'not-leader' }]);
    expect(callers.hasWork).toBe(false);
  });
});
