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
import type { StateMachine } from '../../../src/kv/state-machine-types.js';
import type { Raft } from '../../../src/raft/types.js';
import { PendingRequests } from '../../../src/raftstore/replica/pending-requests.js';
import type {
  ReplicaLimits,
  ReplicaServices,
  ShardResult,
} from '../../../src/raftstore/replica/types.js';

/** Creates a leader's request queues with the given clock and disk state. */
function leader(trusted: boolean, diskSpaceLow = false) {
  const services = {
    clusterClock: { now: () => 0, trusted },
    clusterVersion: () => 2,
    health: { diskSpaceLow },
    wal: { busy: false },
  } as unknown as ReplicaServices;
  const state = { descriptor: { mergeState: NOT_MERGING } };
  const machine = { clusterTime: 0 as EpochMs, state } as unknown as StateMachine;
  let last = 10;
  const propose = () => ({ ok: true, index: logIndex(++last), term: term(1) });
  return new PendingRequests({
    group: groupId(1),
    raft: { propose } as unknown as Raft,
    ...services,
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
function submitWrite(
  requests: PendingRequests,
  name: string,
  args: readonly (string | Uint8Array)[],
  database = 0,
): ShardResult | null {
  const results: ShardResult[] = [];
  requests.write({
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
        firstAttemptAt: 1 as EpochMs,
      },
      rangeEpoch: epoch(1),
    },
    deadline: 1000 as MonoMs,
    done: (result) => void results.push(result),
  });
  return results[0] ?? null;
}

describe('a write that reaches a leader', () => {
  it('is rejected if it has a relative TTL and the clock is not trusted', () => {
    const requests = leader(false);
    expect(submitWrite(requests, 'set', ['k', 'v', 'PX', '9000'])).toEqual({ kind: 'not-leader' });
    expect(submitWrite(requests, 'set', ['k', 'v'])).toBeNull();
    expect(submitWrite(requests, 'set', ['k', 'v', 'PXAT', '1800000000000'])).toBeNull();
  });

  it('may have a relative TTL once the clock is trusted', () => {
    expect(submitWrite(leader(true), 'set', ['k', 'v', 'PX', '9000'])).toBeNull();
  });

  it('is rejected on a nearly full disk if it adds data, unless it is a readiness probe', () => {
    const requests = leader(true, true);
    expect(submitWrite(requests, 'set', ['k', 'v'])).toEqual({ kind: 'refused', code: 'FULL' });
    expect(submitWrite(requests, 'del', ['k'])).toBeNull();
    expect(submitWrite(requests, 'set', ['k', 'v'], PROBE_DATABASE)).toBeNull();
  });

  it('is delayed behind a large in-flight batch until an equally large one has queued', () => {
    const requests = leader(true);
    /** Queues more writes and returns how many are then proposed. */
    const proposedAfter = (newWrites: number): number => {
      for (let i = 0; i < newWrites; i++) submitWrite(requests, 'set', ['k', 'v']);
      let writes = 0;
      requests.submit((_index, _term, _bytes, payload) => {
        if (payload.kind === 'commands') writes += payload.commands.length;
      });
      return writes;
    };
    expect(proposedAfter(10)).toBe(10);
    expect(proposedAfter(9)).toBe(0);
    expect(proposedAfter(1)).toBe(10);
    // Two entries are in flight, which is the limit.
    expect(proposedAfter(30)).toBe(0);
  });
});

describe('a metadata command', () => {
  it('fails as retryable if it times out before being proposed', () => {
    const requests = leader(false);
    const results: unknown[] = [];
    const done = (result: unknown) => void results.push(result);
    requests.proposeMeta({ command: Buffer.of(1), deadline: 1000 as MonoMs, done });
    requests.submit(() => expect.fail('must not propose with an untrusted clock'));
    requests.rejectTimedOut(999 as MonoMs);
    expect(results).toEqual([]);
    requests.rejectTimedOut(1000 as MonoMs);
    expect(results).toEqual([{ kind: 'not-leader' }]);
    expect(requests.hasWork).toBe(false);
  });
});
