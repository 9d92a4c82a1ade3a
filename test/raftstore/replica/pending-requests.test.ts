/** A leader's write path on a real state machine, with a Raft log that the test controls. */

import { describe, expect, it } from 'vitest';
import { MAX_VALUE_BYTES, PROBE_DATABASE } from '../../../src/api/limits.js';
import type { Command } from '../../../src/api/request.js';
import { isBatchLargeEnough, PipelineWindow } from '../../../src/common/adaptive-batcher.js';
import { SLICE_MS } from '../../../src/common/steps.js';
import type { MonoMs } from '../../../src/common/time.js';
import type { CommittedEntry } from '../../../src/kv/state-machine.js';
import { PendingRequests } from '../../../src/raftstore/replica/pending-requests.js';
import { MAX_PROPOSED_BYTES } from '../../../src/raftstore/replica/write-queue.js';
import { groupId, logIndex } from '../../../src/shard/ids.js';
import { createPrepareMergeRequest } from '../../../src/shard/merge.js';
import { createSplitRequest } from '../../../src/shard/split.js';
import { at, command, Driver, outcome, toWork } from '../../kv/driver.js';

const INCR = command('incr', 'n');

async function openLeader(maxEntriesInFlight = 100, monotonic = () => 0) {
  const driver = await Driver.open();
  const unapplied: CommittedEntry[] = [];
  const results: string[] = [];
  const raft = {
    isOverloaded: false,
    status: () => ({ lastIndex: driver.next + unapplied.length - 1 }),
    propose: () =>
      raft.isOverloaded
        ? { ok: false, reason: 'overloaded' }
        : { ok: true, index: logIndex(driver.next + unapplied.length), term: driver.term },
  };
  const clusterClock = { now: () => driver.time++, wallOffsetMs: 0, trusted: true };
  const disk = { isLow: false };
  const writeBatcher = {
    inFlight: 0,
    window: new PipelineWindow(),
    mayStart: (_group: number, queued: number): boolean =>
      isBatchLargeEnough(queued, writeBatcher.inFlight),
    onStarted: (writes: number) => (writeBatcher.inFlight += writes),
    onEnded: (writes: number) => (writeBatcher.inFlight -= writes),
  };
  const requests = new PendingRequests(
    {
      clusterClock,
      store: { admitsWrites: () => true },
      clock: { monotonic },
      keyspaceEvents: () => 0,
      clusterVersion: () => 0,
      limits: {
        maxWaitingRequests: 100,
        maxWaitingBytes: 10_000,
        maxBatchBytes: 10_000,
        maxBatchCommands: 100,
        maxEntriesInFlight,
      },
      scheduler: { postponeCommands: () => false, writeBatcher },
    } as never,
    {
      group: groupId(1),
      raft,
      isLeader: true,
      unavailable: false,
      stateMachine: driver.machine,
      get isDiskLow() {
        return disk.isLow;
      },
      diskFullRefusal: () => ({ kind: 'refused', code: 'FULL' }),
      wake: () => undefined,
      fail: expect.fail,
    } as never,
  );
  /** Queues writes and returns the number of batches that are then proposed. */
  const submit = (...commands: Command[]): number => {
    for (const request of commands) {
      const write = { work: toWork(request), requestId: driver.nextRequestId({ ackWatermark: 1 }) };
      requests.write({
        ...write,
        deadline: 1000 as MonoMs,
        done: (result) => results.push(outcome(result)),
      });
    }
    let batches = 0;
    requests.submit({
      put({ payload, ...entry }) {
        unapplied.push(entry);
        if (payload?.kind === 'writes') batches += payload.batches.length;
      },
    });
    return batches;
  };
  /** Applies and proposes until nothing is left, and returns the new results. */
  const drain = async (): Promise<string[]> => {
    for (submit(); unapplied.length > 0; submit()) {
      const entry = unapplied.shift()!;
      requests.onEntryApplied(entry, await driver.applyEntry(entry));
    }
    return results.splice(0);
  };
  return {
    driver,
    requests,
    raft,
    writeBatcher,
    clusterClock,
    disk,
    unapplied,
    results,
    submit,
    drain,
  };
}

describe('a leader', () => {
  it.for(['rejected', 'proposed', 'applied'])(
    'tells a local coordinator the time of its last write, or no lock, if that is %s',
    async (stage) => {
      const { driver, requests, raft, submit, drain } = await openLeader();
      driver.time += 1000;
      const submittedAt = driver.time;
      raft.isOverloaded = stage === 'rejected';
      submit(INCR);
      if (stage === 'applied') await drain();
      const idleSince = driver.time;
      driver.time += 1000;
      const lock = requests.lockNow({
        kind: 'lock',
        id: 'txn',
        leaseMs: 1000,
        mode: 'exclusive',
        waits: false,
        growsData: false,
        ranges: [],
        items: [{ bucket: 0 }],
      });
      if (stage === 'rejected') return expect(lock).toBeNull();
      expect(lock?.lastWriteAt).toBeGreaterThanOrEqual(submittedAt);
      expect(lock?.lastWriteAt).toBeLessThan(idleSince);
    },
  );

  it('keeps evaluation order when Raft rejects a proposal', async () => {
    const { driver, requests, raft, unapplied, submit, drain } = await openLeader();
    submit(INCR);
    raft.isOverloaded = true;
    submit(INCR);
    requests.queue({ kind: 'time', timestamp: at(driver.time) });
    submit(INCR);
    expect(unapplied).toHaveLength(1);
    raft.isOverloaded = false;
    expect(await drain()).toEqual(['1', '2', '3']);
  });

  it('continues after a spent time slice without waiting for a round trip', async () => {
    let now = 0;
    const { submit, drain } = await openLeader(1, () => (now += SLICE_MS.evaluation));
    expect([submit(INCR, INCR, INCR), submit(INCR), submit()]).toEqual([1, 1, 1]);
    // The write that arrived during the turn waits for the entries in flight.
    expect(submit()).toBe(0);
    expect(await drain()).toEqual(['1', '2', '3', '4']);
  });

  it('tells the batcher when writes are applied or abandoned', async () => {
    const { requests, writeBatcher, submit, drain } = await openLeader();
    submit(INCR, INCR);
    expect(writeBatcher.inFlight).toBe(2);
    await drain();
    submit(INCR);
    expect(writeBatcher.inFlight).toBe(1);
    requests.onLeadershipLost();
    expect(writeBatcher.inFlight).toBe(0);
  });

  it('evaluates only after applying the entries of earlier terms', async () => {
    const { requests, submit, drain } = await openLeader();
    submit(INCR);
    requests.onLeadershipLost();
    expect(submit(INCR)).toBe(0);
    expect(await drain()).toEqual(['outcome-unknown', '2']);
  });

  it('discards proposed batches when it steps down', async () => {
    const { requests, raft, unapplied, submit, drain } = await openLeader();
    submit(INCR);
    raft.isOverloaded = true;
    submit(INCR);
    raft.isOverloaded = false;
    requests.onLeadershipLost();
    unapplied.length = 0;
    submit(INCR);
    expect(await drain()).toEqual(['not-leader', 'outcome-unknown', '1']);
  });

  it('replies to a write that changes nothing only after it commits', async () => {
    const { results, submit, drain } = await openLeader();
    expect(submit(INCR, command('setnx', 'n', 5))).toBe(2);
    expect(results).toEqual([]);
    expect(await drain()).toEqual(['1', '0']);
  });

  it('evaluates nothing past an unapplied FLUSHDB', async () => {
    const { submit, drain } = await openLeader();
    expect([submit(INCR, command('flushdb'), INCR), submit()]).toEqual([2, 0]);
    expect(await drain()).toEqual(['1', 'OK', '1']);
  });

  it.each(['split', 'freeze'])('evaluates nothing past an unapplied %s', async (kind) => {
    const { driver, requests, submit, drain } = await openLeader();
    const { descriptor } = driver.state;
    const timestamp = at(0);
    requests.queue(
      kind === 'split'
        ? { kind, timestamp, request: createSplitRequest(descriptor, 1, groupId(2))! }
        : {
            kind: 'mergeStep',
            timestamp,
            request: createPrepareMergeRequest(descriptor, {
              step: 'freeze',
              attempt: 1,
              partner: groupId(2),
            })!,
          },
    );
    expect([submit(INCR), submit(INCR)]).toEqual([1, 0]);
    expect(await drain()).toEqual(['1', 'moved']);
  });

  it("evaluates at its entry's timestamp, even as the clock advances", async () => {
    const { driver, submit, drain } = await openLeader();
    submit(command('psetex', 'a', 500, 1), command('psetex', 'b', 500, 1));
    await drain();
    for (const key of ['a', 'b'])
      expect(await driver.read('pexpiretime', key)).toBe(String(driver.machine.clusterTime + 500));
  });

  it('limits the memory of unapplied batches', async () => {
    const { driver, submit, drain } = await openLeader();
    await driver.write('set', 'k', Buffer.alloc(MAX_VALUE_BYTES));
    // Each of these logs a few bytes, but its batch holds the whole value.
    const patches = Array.from({ length: 6 }, (_, i) => command('expire', 'k', 100 + i));
    expect([submit(...patches), submit()]).toEqual([MAX_PROPOSED_BYTES / MAX_VALUE_BYTES, 0]);
    expect(await drain()).toHaveLength(6);
  });

  it('rejects a write that adds data to a nearly full disk, unless it is a readiness probe', async () => {
    const { disk, submit, drain } = await openLeader();
    disk.isLow = true;
    submit(INCR, command('del', 'n'), { ...INCR, database: PROBE_DATABASE });
    expect(await drain()).toEqual(['FULL', '0', '1']);
  });

  it('delays writes behind a large in-flight entry until as many have queued', async () => {
    const { submit } = await openLeader(2);
    expect([10, 9, 1, 30].map((count) => submit(...Array(count).fill(INCR)))).toEqual([
      10, 0, 10, 0,
    ]);
  });

  it('proposes nothing with an untrusted clock, and fails requests as retryable', async () => {
    const { requests, clusterClock, results, unapplied, submit } = await openLeader();
    clusterClock.trusted = false;
    requests.proposeMeta({
      command: Buffer.of(1),
      deadline: 1000 as MonoMs,
      done: ({ kind }) => results.push(kind),
    });
    submit(INCR);
    requests.rejectTimedOut(999 as MonoMs);
    expect([...results, ...unapplied]).toEqual([]);
    requests.rejectTimedOut(1000 as MonoMs);
    expect(results).toEqual(['NOT_READY', 'not-leader']);
    expect(requests.hasWork).toBe(false);
  });
});

it('proposes an internal entry that found the log full before any later write', async () => {
  const { driver, requests, raft, unapplied, submit, drain } = await openLeader();
  raft.isOverloaded = true;
  requests.queue({ kind: 'digest', timestamp: driver.machine.clusterTime });
  submit();
  raft.isOverloaded = false;
  expect([submit(command('set', 'a', 1)), unapplied.length]).toEqual([0, 1]);
  expect(await drain()).toHaveLength(1);
});
