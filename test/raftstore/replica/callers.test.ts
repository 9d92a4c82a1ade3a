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

/** A leader whose host may not know the time of day yet, or has a nearly full disk. */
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

/** What a forwarded write is answered at once; null: it waits for its turn. */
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
  it('gets no deadline from a clock that nobody trusts yet', () => {
    const callers = leader(false);
    expect(answerTo(callers, 'set', ['k', 'v', 'PX', '9000'])).toEqual({ kind: 'not-leader' });
    expect(answerTo(callers, 'set', ['k', 'v'])).toBeNull();
    expect(answerTo(callers, 'set', ['k', 'v', 'PXAT', '1800000000000'])).toBeNull();
  });

  it('gets its deadline from one that is trusted', () => {
    expect(answerTo(leader(true), 'set', ['k', 'v', 'PX', '9000'])).toBeNull();
  });

  it('is refused on a nearly full disk when data would grow; what a probe writes goes again', () => {
    const callers = leader(true, true);
    expect(answerTo(callers, 'set', ['k', 'v'])).toEqual({ kind: 'refused', code: 'FULL' });
    expect(answerTo(callers, 'del', ['k'])).toBeNull();
    expect(answerTo(callers, 'set', ['k', 'v'], PROBE_DATABASE)).toBeNull();
  });

  it('waits beside an entry of many writes until as many have gathered', () => {
    const callers = leader(true);
    /** How many writes the entry has that leaves now, when so many more have come. */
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
    // Two entries are on their way: the third waits whatever gathers.
    expect(leaving(30)).toBe(0);
  });
});

describe('a command of the meta group', () => {
  it('is told at its deadline that it was never proposed', () => {
    const callers = leader(false);
    const given: unknown[] = [];
    const done = (answer: unknown) => void given.push(answer);
    callers.proposeMeta({ command: Buffer.of(1), deadline: 1000 as MonoMs, done });
    callers.submit(() => expect.fail('nothing is stamped yet'));
    callers.rejectTimedOut(999 as MonoMs);
    expect(given).toEqual([]);
    callers.rejectTimedOut(1000 as MonoMs);
    expect(given).toEqual([{ kind: 'not-leader' }]);
    expect(callers.hasWork).toBe(false);
  });
});
