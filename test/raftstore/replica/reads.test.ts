import { describe, expect, it } from 'vitest';
import { RkvError } from '../../../src/common/errors.js';
import type { EpochMs, LogIndex, MonoMs } from '../../../src/common/ids.js';
import { logIndex, shardId, term } from '../../../src/common/ids.js';
import { LINEARIZABLE, type ReadConsistency } from '../../../src/common/request.js';
import { type MergeState, NOT_MERGING } from '../../../src/common/shard/descriptor.js';
import type { ReadResult, StateMachine } from '../../../src/kv/types.js';
import { ReadQueue } from '../../../src/raftstore/replica/read-queue.js';
import type { PendingRead, ReplicaLimits } from '../../../src/raftstore/replica/types.js';

const limits = { maxReadRounds: 1, maxWaitingRequests: 3, runMs: 2 } as ReplicaLimits;
const LEASE: ReadConsistency = { kind: 'lease' };
const VALUE: ReadResult = { kind: 'reply', reply: { kind: 'integer', value: 1n } };

function setup() {
  const state = {
    applied: logIndex(10) as LogIndex,
    result: VALUE as ReadResult | Promise<ReadResult>,
    lease: true,
    log: [] as string[],
    asked: [] as string[],
    timed: [] as PendingRead[],
    woken: 0,
    mayAsk: true,
    rounds: [] as string[],
    now: 0,
    costMs: 0,
    pact: NOT_MERGING as MergeState,
  };
  const descriptor = () => ({ pact: state.pact });
  const machine = {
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
  const queue = new ReadQueue(limits, {
    machine: () => machine,
    applied: () => state.applied,
    monotonic: () => state.now as MonoMs,
    clusterNow: () => 0 as EpochMs,
    advanceLogTime: (read) => state.timed.push(read),
    leaseHolds: () => state.lease,
    wake: () => void state.woken++,
    fail: (error) => state.log.push(String(error)),
    canStartRound: () => state.mayAsk,
    startRound: (reads) => state.rounds.push(`begins ${reads}`),
    endRound: (batch) => state.rounds.push(`ends ${batch}`),
  });
  const read = (name: string, mode: ReadConsistency = LINEARIZABLE, deadline = 100) =>
    queue.add({
      command: { code: 1, database: 0, args: [] },
      mode,
      deadline: deadline as MonoMs,
      done: (answer) => {
        const code = answer.kind === 'refused' ? ` ${answer.code}` : '';
        state.log.push(`${name}:${answer.kind}${code}`);
      },
    });
  /** As the replica does it: at once if it may, else with the next round. */
  const stale = (name: string, maxStalenessMs: number) => {
    const pending: PendingRead = {
      command: { code: 1, database: 0, args: [] },
      mode: { kind: 'stale', maxStalenessMs },
      deadline: 1000 as MonoMs,
      done: (answer) => state.log.push(`${name}:${answer.kind}`),
    };
    return queue.tryStaleRead(pending) || queue.add(pending);
  };
  const begin = () => queue.submit((context, mode) => state.asked.push(`${context} ${mode}`));
  return { state, queue, read, stale, begin };
}

describe('linearizable reads', () => {
  it('all that wait share one round; those that come later share the next', () => {
    const { state, queue, read, begin } = setup();
    read('a');
    read('b');
    begin();
    read('c');
    begin();
    expect(state.asked).toEqual(['1 confirmed']);
    queue.onReadState({ context: 1, outcome: 'ok', index: logIndex(10) });
    begin();
    expect(state.log).toEqual(['a:reply', 'b:reply']);
    expect(state.asked).toEqual(['1 confirmed', '2 confirmed']);
  });

  it('that take long share the event loop: a turn runs some, the next goes on', () => {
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
    expect(queue.pending).toBe(0);
  });

  it('that apply has reached share it, too, and what is left may still come too late', () => {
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

  it('gather while the node holds its rounds back, and every round that begins ends', () => {
    const { state, queue, read, begin } = setup();
    state.mayAsk = false;
    read('a');
    read('b');
    begin();
    expect(queue.hasWork).toBe(false);
    expect(state.asked).toEqual([]);
    state.mayAsk = true;
    begin();
    expect(state.rounds).toEqual(['begins 2']);
    queue.onReadState({ context: 1, outcome: 'ok', index: logIndex(10) });
    expect(state.rounds).toEqual(['begins 2', 'ends 1']);
    read('c');
    begin();
    queue.rejectAll();
    expect(state.rounds.slice(2)).toEqual(['begins 1', 'ends 3']);
  });

  it('wait until their index is applied here', () => {
    const { state, queue, read, begin } = setup();
    read('a');
    begin();
    queue.onReadState({ context: 1, outcome: 'ok', index: logIndex(12) });
    queue.onApplied(logIndex(11));
    expect(state.log).toEqual([]);
    queue.onApplied(logIndex(12));
    expect(state.log).toEqual(['a:reply']);
  });

  it('an answer for a context that is gone is ignored: nothing rides on an old confirmation', () => {
    const { state, queue, read, begin } = setup();
    read('a');
    begin();
    queue.onReadState({ context: 1, outcome: 'lost' });
    read('b');
    queue.onReadState({ context: 1, outcome: 'ok', index: logIndex(5) });
    expect(state.log).toEqual(['a:not-leader']);
    begin();
    expect(state.asked.at(-1)).toBe('2 confirmed');
  });

  it('past its deadline a read is refused; too many are refused at once', () => {
    const { state, queue, read } = setup();
    expect(read('a', LINEARIZABLE, 10)).toBe(true);
    expect(read('b')).toBe(true);
    expect(read('c')).toBe(true);
    expect(read('d')).toBe(false);
    queue.rejectTimedOut(50 as MonoMs);
    expect(state.log).toEqual(['a:refused TIMEOUT']);
  });

  it('a lease lost between check and read sends the read through a round (scenario 22)', () => {
    const { state, queue, read, begin } = setup();
    read('a', LEASE);
    begin();
    expect(state.asked).toEqual(['1 lease']);
    state.lease = false;
    queue.onReadState({ context: 1, outcome: 'ok', index: logIndex(10) });
    expect(state.log).toEqual([]);
    // It may have been read from the disk, in no turn of the replica's.
    expect(state.woken).toBe(1);
    begin();
    expect(state.asked).toEqual(['1 lease', '2 confirmed']);
  });

  it('a passed deadline asks for time, once; then applied cluster time decides', () => {
    const { state, queue, read, begin } = setup();
    state.result = { kind: 'needs-time' };
    read('a');
    begin();
    queue.onReadState({ context: 1, outcome: 'ok', index: logIndex(10) });
    expect(state.timed).toHaveLength(1);
    state.result = VALUE;
    queue.run(state.timed[0] ?? expect.fail('no read'), true);
    expect(state.log).toEqual(['a:reply']);
  });

  it('a replica that stops tells everybody', () => {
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

  it('is asked again, until its keys have a new owner', () => {
    const { state, queue, read, begin } = setup();
    read('a');
    begin();
    state.pact = frozen;
    queue.onReadState({ context: 1, outcome: 'ok', index: logIndex(10) });
    expect(state.log).toEqual(['a:moved']);
  });

  it('makes nothing fresh: the new owner may have taken writes by now', () => {
    const { state, queue, read, stale, begin } = setup();
    state.pact = frozen;
    read('a');
    begin();
    queue.onReadState({ context: 1, outcome: 'ok', index: logIndex(10) });
    state.pact = NOT_MERGING;
    stale('b', 1000);
    expect(state.log).toEqual(['a:moved']);
  });
});

describe('a read that the machine rejects', () => {
  const rejecting = async (error: unknown) => {
    const { state, queue, read, begin } = setup();
    state.result = Promise.reject(error);
    read('a');
    begin();
    queue.onReadState({ context: 1, outcome: 'ok', index: logIndex(10) });
    await new Promise((resolve) => setImmediate(resolve));
    return state.log;
  };

  it('because the replica was replaced meanwhile is asked elsewhere, and the replica stays', async () => {
    expect(await rejecting(new RkvError('NOT_READY', 'replaced'))).toEqual(['a:not-leader']);
  });

  it('because too much waits, or its deadline passed, is refused as that', async () => {
    expect(await rejecting(new RkvError('OVERLOADED', 'full'))).toEqual(['a:refused OVERLOADED']);
    expect(await rejecting(new RkvError('TIMEOUT', 'late'))).toEqual(['a:refused TIMEOUT']);
  });

  it('because a row is wrong, or for a reason nobody foresaw, is told to the node', async () => {
    const corrupt = new RkvError('CORRUPT', 'a row');
    expect(await rejecting(corrupt)).toEqual(['a:refused FENCED', String(corrupt)]);
    const other = new Error('what?');
    expect(await rejecting(other)).toEqual(['a:refused FENCED', String(other)]);
  });

  it('a stale read runs at once while the last round served here is young enough', () => {
    const { state, queue, read, stale, begin } = setup();
    stale('first', 1000);
    expect(state.log).toEqual([]);
    state.now = 100;
    begin();
    state.now = 150;
    queue.onReadState({ context: 1, outcome: 'ok', index: logIndex(10) });
    expect(state.log).toEqual(['first:reply']);
    // The age counts from the beginning of the round, not from its end.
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

  it('an index that is not applied yet makes nothing fresh', () => {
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

  it('a replica that was dropped and filled again has nothing fresh', () => {
    const { state, queue, read, stale, begin } = setup();
    read('a');
    begin();
    queue.onReadState({ context: 1, outcome: 'ok', index: logIndex(10) });
    queue.rejectAll();
    stale('b', 1000);
    expect(state.log).toEqual(['a:reply']);
  });
});
