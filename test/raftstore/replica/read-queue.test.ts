import { describe, expect, it } from 'vitest';
import { LEASE, LINEARIZABLE, type ReadConsistency } from '../../../src/api/request.js';
import { PipelineWindow } from '../../../src/common/adaptive-batcher.js';
import { RkvError } from '../../../src/common/errors.js';
import type { MonoMs } from '../../../src/common/time.js';
import { commandRequest } from '../../../src/kv/request.js';
import type { ReadResult } from '../../../src/kv/source/shard-source.js';
import type { StateMachine } from '../../../src/kv/state-machine.js';
import { ReadQueue } from '../../../src/raftstore/replica/read-queue.js';
import type { PendingRead } from '../../../src/raftstore/replica/types.js';
import type { ReplicaLimits } from '../../../src/raftstore/types.js';
import { type MergeState, NOT_MERGING } from '../../../src/shard/descriptor.js';
import { type LogIndex, logIndex, shardId, term } from '../../../src/shard/ids.js';

const limits = { maxReadRounds: 1, maxWaitingRequests: 3, runMs: 2 } as ReplicaLimits;
const VALUE: ReadResult = { kind: 'reply', reply: 1 };

function setup() {
  const state = {
    applied: logIndex(10) as LogIndex,
    result: VALUE as ReadResult | Promise<ReadResult>,
    term: 1,
    log: [] as string[],
    readIndexCalls: [] as number[],
    needingTime: [] as PendingRead[],
    woken: 0,
    canStartRound: true,
    rounds: [] as string[],
    now: 0,
    costMs: 0,
    mergeState: NOT_MERGING as MergeState,
  };
  const descriptor = () => ({ mergeState: state.mergeState });
  const stateMachine = {
    read: () => {
      state.now += state.costMs;
      return state.result;
    },
    state: {
      get descriptor() {
        return descriptor();
      },
    },
  } as unknown as StateMachine;
  const context = {
    limits,
    clock: { monotonic: () => state.now, wall: () => state.now },
    clusterClock: { now: () => 0, wallOffsetMs: 0 },
    usesLeases: () => true,
    keyspaceEvents: () => 0,
    clusterVersion: () => Infinity,
    scheduler: {
      postponeCommands: () => false,
      chargeCommand: () => undefined,
      runCommand: async <T>(work: () => T) => work(),
      readBatcher: {
        window: new PipelineWindow(),
        mayStart: () => state.canStartRound,
        onStarted: (reads: number) => state.rounds.push(`begins ${reads}`),
        onEnded: (reads: number) => state.rounds.push(`ends ${reads}`),
      },
    },
  };
  const replica = {
    isLeader: true,
    stateMachine,
    get applied() {
      return state.applied;
    },
    raft: {
      leaseIndex: () => ({ index: state.applied, term: state.term }),
      readIndex: (round: number) => state.readIndexCalls.push(round),
    },
    wake: () => void state.woken++,
    fail: (error: unknown) => state.log.push(String(error)),
  };
  const internal = { addReadNeedingTime: (read: PendingRead) => state.needingTime.push(read) };
  const queue = new ReadQueue(context as never, replica as never, internal as never);
  const read = (name: string, mode: ReadConsistency = LINEARIZABLE, deadline = 100) =>
    queue.add({
      work: commandRequest({ name: 'get', database: 0, args: [Buffer.from('k')] }),
      mode,
      deadline: deadline as MonoMs,
      done: (result) => {
        const code = result.kind === 'refused' ? ` ${result.code}` : '';
        state.log.push(`${name}:${result.kind}${code}`);
      },
    });
  /** Like the replica: serves the read immediately if possible, otherwise queues it. */
  const stale = (name: string, maxStalenessMs: number) => {
    const pending: PendingRead = {
      work: commandRequest({ name: 'get', database: 0, args: [Buffer.from('k')] }),
      mode: { kind: 'stale', maxStalenessMs },
      deadline: 1000 as MonoMs,
      done: (result) => state.log.push(`${name}:${result.kind}`),
    };
    return queue.tryStaleRead(pending) || queue.add(pending);
  };
  const begin = () => queue.submit();
  return { state, queue, read, stale, begin };
}

describe('linearizable reads', () => {
  it('share one round, and later reads share the next', () => {
    const { state, queue, read, begin } = setup();
    read('a');
    read('b');
    begin();
    read('c');
    begin();
    expect(state.readIndexCalls).toEqual([1]);
    queue.onReadState({ context: 1, outcome: 'ok', index: logIndex(10) });
    begin();
    expect(state.log).toEqual(['a:reply', 'b:reply']);
    expect(state.readIndexCalls).toEqual([1, 2]);
  });

  it('yield when the time budget is spent and continue in the next iteration', () => {
    const { state, queue, read, begin } = setup();
    state.costMs = 1.5;
    for (const name of ['a', 'b', 'c']) read(name);
    begin();
    queue.onReadState({ context: 1, outcome: 'ok', index: logIndex(10) });
    expect(state.log).toEqual(['a:reply', 'b:reply']);
    expect(state.woken).toBe(1);
    begin();
    expect(state.log).toEqual(['a:reply', 'b:reply', 'c:reply']);
    expect(state.woken).toBe(1);
  });

  it('also yield when released by apply, and deferred reads can time out', () => {
    const { state, queue, read, begin } = setup();
    state.costMs = 5;
    for (const name of ['a', 'b', 'c']) read(name);
    begin();
    queue.onReadState({ context: 1, outcome: 'ok', index: logIndex(11) });
    state.applied = logIndex(11);
    queue.onApplied(state.applied);
    expect(state.log).toEqual(['a:reply']);
    begin();
    expect(state.log).toEqual(['a:reply', 'b:reply']);
    queue.rejectTimedOut(100 as MonoMs);
    expect(state.log).toEqual(['a:reply', 'b:reply', 'c:refused TIMEOUT']);
  });

  it('queue while the batcher delays rounds, and end every round they start', () => {
    const { state, queue, read, begin } = setup();
    state.canStartRound = false;
    read('a');
    read('b');
    begin();
    expect(queue.hasWork).toBe(false);
    expect(state.readIndexCalls).toEqual([]);
    state.canStartRound = true;
    begin();
    expect(state.rounds).toEqual(['begins 2']);
    queue.onReadState({ context: 1, outcome: 'ok', index: logIndex(10) });
    expect(state.rounds).toEqual(['begins 2', 'ends 2']);
    read('c');
    begin();
    queue.rejectAll();
    expect(state.rounds.slice(2)).toEqual(['begins 1', 'ends 1']);
  });

  it('wait until their read index is applied', () => {
    const { state, queue, read, begin } = setup();
    read('a');
    begin();
    queue.onReadState({ context: 1, outcome: 'ok', index: logIndex(12) });
    queue.onApplied(logIndex(11));
    expect(state.log).toEqual([]);
    queue.onApplied(logIndex(12));
    expect(state.log).toEqual(['a:reply']);
  });

  it('ignore a confirmation for a finished round', () => {
    const { state, queue, read, begin } = setup();
    read('a');
    begin();
    queue.onReadState({ context: 1, outcome: 'lost' });
    read('b');
    queue.onReadState({ context: 1, outcome: 'ok', index: logIndex(5) });
    expect(state.log).toEqual(['a:not-leader']);
    begin();
    expect(state.readIndexCalls.at(-1)).toBe(2);
  });

  it('are rejected on timeout or when the queue is full', () => {
    const { state, queue, read } = setup();
    expect(read('a', LINEARIZABLE, 10)).toBe(true);
    expect(read('b')).toBe(true);
    expect(read('c')).toBe(true);
    expect(read('d')).toBe(false);
    queue.rejectTimedOut(50 as MonoMs);
    expect(state.log).toEqual(['a:refused TIMEOUT']);
  });

  it('rely on a lease only in the term of the round that granted it', () => {
    const { state, queue, read, begin } = setup();
    read('a', LEASE);
    begin();
    queue.onReadState({ context: 1, outcome: 'ok', index: logIndex(10) });
    read('b', LEASE);
    begin();
    state.term++;
    read('c', LEASE);
    begin();
    expect(state.log).toEqual(['a:reply', 'b:reply']);
    expect(state.readIndexCalls).toEqual([1, 2]);
  });

  it('advance log time once when they find an expired key', () => {
    const { state, queue, read, begin } = setup();
    state.result = { kind: 'needs-time' };
    read('a');
    begin();
    queue.onReadState({ context: 1, outcome: 'ok', index: logIndex(10) });
    expect(state.needingTime).toHaveLength(1);
    state.result = VALUE;
    queue.requeue(state.needingTime[0] ?? expect.fail('no read'), true);
    queue.onApplied(state.applied);
    expect(state.log).toEqual(['a:reply']);
  });

  it('all fail when the replica stops', () => {
    const { state, queue, read, begin } = setup();
    read('a');
    begin();
    read('b');
    queue.rejectAll();
    expect(state.log.sort()).toEqual(['a:not-leader', 'b:not-leader']);
  });
});

describe('a read of a shard that is frozen', () => {
  const frozen: MergeState = {
    kind: 'frozen',
    attempt: 1,
    partner: shardId(2),
    at: { index: logIndex(10), term: term(1) },
  };

  it('fails with moved', () => {
    const { state, queue, read, begin } = setup();
    read('a');
    begin();
    state.mergeState = frozen;
    queue.onReadState({ context: 1, outcome: 'ok', index: logIndex(10) });
    expect(state.log).toEqual(['a:moved']);
  });

  it('does not enable stale reads, since the merge target may have newer writes', () => {
    const { state, queue, read, stale, begin } = setup();
    state.mergeState = frozen;
    read('a');
    begin();
    queue.onReadState({ context: 1, outcome: 'ok', index: logIndex(10) });
    state.mergeState = NOT_MERGING;
    stale('b', 1000);
    expect(state.log).toEqual(['a:moved']);
  });
});

describe('a read that the state machine rejects', () => {
  const rejecting = async (error: unknown) => {
    const { state, queue, read, begin } = setup();
    state.result = Promise.reject(error);
    read('a');
    begin();
    queue.onReadState({ context: 1, outcome: 'ok', index: logIndex(10) });
    await new Promise((resolve) => setImmediate(resolve));
    return state.log;
  };

  it('is retried elsewhere if the state machine was replaced', async () => {
    expect(await rejecting(new RkvError('NOT_READY', 'replaced'))).toEqual(['a:not-leader']);
  });

  it('keeps its OVERLOADED or TIMEOUT code', async () => {
    expect(await rejecting(new RkvError('OVERLOADED', 'full'))).toEqual(['a:refused OVERLOADED']);
    expect(await rejecting(new RkvError('TIMEOUT', 'late'))).toEqual(['a:refused TIMEOUT']);
  });

  it('is reported to the node on corruption or an unexpected error', async () => {
    const corrupt = new RkvError('CORRUPT', 'bad checksum');
    expect(await rejecting(corrupt)).toEqual(['a:refused QUARANTINED', String(corrupt)]);
    const other = new Error('what?');
    expect(await rejecting(other)).toEqual(['a:refused QUARANTINED', String(other)]);
  });

  it('a stale read runs immediately if the last round is recent enough', () => {
    const { state, queue, read, stale, begin } = setup();
    stale('first', 1000);
    expect(state.log).toEqual([]);
    state.now = 100;
    begin();
    state.now = 150;
    queue.onReadState({ context: 1, outcome: 'ok', index: logIndex(10) });
    expect(state.log).toEqual(['first:reply']);
    // Staleness is measured from the start of the round.
    state.now = 200;
    stale('young', 101);
    stale('old', 100);
    expect(state.log).toEqual(['first:reply', 'young:reply']);
    begin();
    queue.onReadState({ context: 2, outcome: 'lost' });
    expect(state.log.at(-1)).toBe('old:not-leader');
    read('exact');
    expect(state.log).toHaveLength(3);
  });

  it('a round enables stale reads only once its index is applied', () => {
    const { state, queue, read, stale, begin } = setup();
    read('a');
    begin();
    queue.onReadState({ context: 1, outcome: 'ok', index: logIndex(12) });
    stale('b', 1000);
    expect(state.log).toEqual([]);
    queue.onApplied(logIndex(12));
    stale('c', 1000);
    expect(state.log).toEqual(['a:reply', 'c:reply']);
  });

  it('rejectAll resets freshness', () => {
    const { state, queue, read, stale, begin } = setup();
    read('a');
    begin();
    queue.onReadState({ context: 1, outcome: 'ok', index: logIndex(10) });
    queue.rejectAll();
    stale('b', 1000);
    expect(state.log).toEqual(['a:reply']);
  });
});

describe('a burst of slow stale reads', () => {
  it('continues in later iterations, without a new round', () => {
    const { state, queue, read, stale, begin } = setup();
    read('fresh');
    begin();
    queue.onReadState({ context: 1, outcome: 'ok', index: logIndex(10) });
    state.costMs = 3;
    for (const name of ['a', 'b', 'c']) stale(name, 500);
    expect(state.log).toEqual(['fresh:reply', 'a:reply']);
    expect(state.woken).toBeGreaterThan(0);
    begin();
    begin();
    expect(state.log).toEqual(['fresh:reply', 'a:reply', 'b:reply', 'c:reply']);
    expect(state.readIndexCalls).toHaveLength(1);
  });
});
