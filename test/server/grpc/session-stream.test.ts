/** Slicing and flow control of large frames. */

import { describe, expect, it } from 'vitest';
import type { Routed } from '../../../src/cluster/router/types.js';
import { ApiMetrics } from '../../../src/common/metrics.js';
import {
  encodeCancelFrame,
  encodeClientFrame,
  type WireRequest,
} from '../../../src/rpc/codec/client/request.js';
import { readServerFrame } from '../../../src/rpc/codec/client/response.js';
import { IMPLICIT_USER } from '../../../src/server/auth/user-service.js';
import { SessionStream } from '../../../src/server/grpc/session-stream.js';
import {
  DEFAULT_GRPC_LIMITS,
  type GrpcServerLimits,
  type GrpcServerOptions,
} from '../../../src/server/grpc/types.js';
import { RequestScheduler } from '../../../src/server/scheduler.js';
import { command } from '../../kv/support/memory-keyspace.js';
import { manualClock } from '../../support/manual-clock.js';
import { memoryAccessControl } from '../auth/support.js';

const get = (id: number): WireRequest => ({
  id,
  command: { name: 'get', database: 0, args: [Buffer.from(`${id}`)] },
  sequence: 0,
  ackWatermark: 0,
  firstAttemptAt: 0 as WireRequest['firstAttemptAt'],
  timeoutMs: 1000,
  read: { kind: 'linearizable' },
});
const buildFrame = (count: number): Buffer =>
  encodeClientFrame(
    '',
    Array.from({ length: count }, (_, i) => get(i + 1)),
  );
const ignore = (): void => undefined;
const upTo = (count: number): number[] => Array.from({ length: count }, (_, i) => i + 1);

/** Opens a stream with a manually driven event loop. Starting or rejecting a request takes `costMs`. */
function open(
  limits: Partial<GrpcServerLimits> = {},
  costMs = 0,
  { auth } = memoryAccessControl(),
) {
  const clock = manualClock();
  const deferred: (() => void)[] = [];
  const seen: number[] = [];
  const routed: Routed[] = [];
  const answered: number[] = [];
  const held: (() => void)[] = [];
  const errors: string[] = [];
  const state = { paused: false, ended: false, reading: true };
  const unread: (() => void)[] = [];
  const call = {
    write(frame: Buffer, sent: () => void) {
      readServerFrame(frame, {
        onResponse: (id) => void answered.push(id),
        onTopology: () => undefined,
        onClusterTime: () => undefined,
      });
      if (state.reading) sent();
      else unread.push(sent);
    },
    pause() {
      state.paused = true;
    },
    resume() {
      state.paused = false;
    },
    end() {
      state.ended = true;
    },
  };
  const memory = {
    bytes: 0,
    isShortOfMemory: false,
    charge(bytes: number) {
      this.bytes += bytes;
    },
  };
  const loop = { ...clock, defer: (run: () => void) => void deferred.push(run) };
  const options = {
    auth,
    clock: loop,
    limits: { ...DEFAULT_GRPC_LIMITS, ...limits },
    scheduler: new RequestScheduler(loop),
    metrics: Object.assign(new ApiMetrics(), { countError: () => clock.advance(costMs) }),
    router: {
      execute(request, done) {
        const { work } = request;
        routed.push(request);
        clock.advance(costMs);
        if (work.kind === 'command') seen.push(Number(Buffer.from(work.args[0]!).toString()));
        held.push(() => done(null));
      },
    },
  } as Partial<GrpcServerOptions> as GrpcServerOptions;
  const stream = new SessionStream(
    call,
    { caller: auth.anonymous(), sessionOwner: 'default', address: '', memory },
    options,
    (error) => {
      errors.push(error.message);
      stream.onClose();
    },
  );
  const endIteration = (): void => {
    for (const run of deferred.splice(0)) run();
  };
  const completeAll = (): void => {
    for (const reply of held.splice(0)) reply();
  };
  /** Returns the number of iterations needed. */
  const runUntilIdle = (): number => {
    let count = 0;
    for (; deferred.length > 0 || held.length > 0; count++) {
      completeAll();
      endIteration();
    }
    return count;
  };
  return {
    stream,
    scheduler: options.scheduler,
    memory,
    clock,
    unread,
    seen,
    routed,
    answered,
    broken: errors,
    state,
    endTurn: endIteration,
    answerAll: completeAll,
    settle: runUntilIdle,
  };
}

it('cancels only the named long request, also one that gets its worker later', () => {
  const [own, other] = [open(), open()];
  const stopped: string[] = [];
  const run = (request: Routed, name: string): void =>
    request.onLongCommand!({ stop: ({ code }) => stopped.push(`${name} ${code}`) > 0 });
  for (const { stream, routed } of [own, other]) {
    stream.onFrame(buildFrame(3), ignore);
    for (const request of routed) request.onLong!();
  }
  run(own.routed[0]!, 'running');
  run(own.routed[1]!, 'neighbor');
  run(other.routed[0]!, 'other client');
  for (const id of [1, 3, 99]) own.stream.onFrame(encodeCancelFrame(id), ignore);
  run(own.routed[2]!, 'waiting');
  expect(stopped).toEqual(['running CANCELLED', 'waiting CANCELLED']);

  own.settle();
  own.stream.onFrame(encodeCancelFrame(2), ignore);
  own.stream.onFrame(buildFrame(1), ignore);
  run(own.routed[3]!, 'same ID again');
  expect({ stops: stopped.length, errors: own.broken }).toEqual({ stops: 2, errors: [] });
});

describe('small frames on a busy node', () => {
  it('are read ahead up to a limit, and run in one turn of the scheduler', () => {
    const { stream, scheduler, seen, state, endTurn } = open({}, 1);
    void scheduler.nextSlice();
    let sent = 0;
    while (!state.paused && sent < 1000)
      stream.onFrame(encodeClientFrame('', [get(++sent)]), ignore);
    expect(sent).toBe(64);
    endTurn();
    expect(seen).toEqual([]);
    endTurn();
    expect(seen).toEqual(upTo(64));
    expect(state.paused).toBe(false);
  });

  it('use up the time slice even if they are empty', () => {
    const { stream, state } = open();
    for (let i = 0; i < 1000 && !state.paused; i++) stream.onFrame(Buffer.alloc(0), ignore);
    expect(state.paused).toBe(true);
  });

  it('are all freed when the stream closes', () => {
    const { stream, scheduler, seen, settle } = open();
    void scheduler.nextSlice();
    let freed = 0;
    for (let i = 0; i < 3; i++) stream.onFrame(buildFrame(1), () => freed++);
    stream.onClose();
    settle();
    expect([freed, seen]).toEqual([3, []]);
  });
});

describe('a frame of many requests', () => {
  it('runs in one iteration if it is of typical size', () => {
    const { stream, seen, state } = open();
    stream.onFrame(buildFrame(1000), ignore);
    expect(seen).toEqual(upTo(1000));
    expect(state.paused).toBe(false);
  });

  it('pauses at the in-flight limit and resumes as requests complete', () => {
    const {
      stream,
      seen,
      answered,
      state,
      endTurn: endIteration,
      settle: runUntilIdle,
    } = open({ inFlight: 100 });
    stream.onFrame(buildFrame(1000), ignore);
    endIteration();
    expect(seen).toEqual(upTo(100));
    expect(state.paused).toBe(true);
    runUntilIdle();
    expect(seen).toEqual(upTo(1000));
    expect(answered).toEqual(upTo(1000));
    expect(state.paused).toBe(false);
  });

  it('pauses at the in-flight byte limit', () => {
    const { stream, seen, settle: runUntilIdle } = open({ inFlightBytes: 1 });
    stream.onFrame(buildFrame(1000), ignore);
    expect(seen.length).toBeLessThan(500);
    runUntilIdle();
    expect(seen).toEqual(upTo(1000));
  });

  it('yields after its time slice', () => {
    const { stream, seen, state, endTurn: endIteration, settle: runUntilIdle } = open({}, 0.05);
    stream.onFrame(buildFrame(5000), ignore);
    const first = seen.length;
    expect(first).toBeLessThan(500);
    expect(state.paused).toBe(true);
    endIteration();
    expect(seen.length).toBeGreaterThan(first);
    expect(seen.length).toBeLessThan(1000);
    runUntilIdle();
    expect(seen).toEqual(upTo(5000));
    expect(state.paused).toBe(false);
  });

  it('is throttled even if all requests are rejected', () => {
    const empty = Buffer.alloc(2 * 2000, Buffer.from([0x12, 0]));
    const slow = open({}, 0.05);
    slow.stream.onFrame(empty, ignore);
    slow.endTurn();
    expect(slow.answered.length).toBeLessThan(500);
    expect(slow.settle()).toBeGreaterThan(4);
    const {
      stream,
      answered,
      state,
      endTurn: endIteration,
      settle: runUntilIdle,
    } = open({ inFlight: 100 });
    stream.onFrame(empty, ignore);
    endIteration();
    expect(answered).toHaveLength(100);
    expect(state.paused).toBe(true);
    runUntilIdle();
    expect(answered).toHaveLength(2000);
  });

  it('is completed after a half-close', () => {
    const {
      stream,
      answered,
      state,
      endTurn: endIteration,
      answerAll: completeAll,
      settle: runUntilIdle,
    } = open({ inFlight: 100 });
    stream.onFrame(buildFrame(250), ignore);
    stream.onHalfClosed();
    endIteration();
    completeAll();
    expect(stream.idle).toBe(false);
    endIteration();
    expect(state.ended).toBe(false);
    runUntilIdle();
    expect(answered).toEqual(upTo(250));
    expect(state.ended).toBe(true);
  });

  it('has its remaining requests rejected during shutdown', () => {
    const { stream, seen, answered, settle: runUntilIdle } = open({ inFlight: 100 });
    stream.onFrame(buildFrame(250), ignore);
    stream.startDraining();
    runUntilIdle();
    expect(seen).toEqual(upTo(100));
    expect(answered.toSorted((a, b) => a - b)).toEqual(upTo(250));
    expect(stream.idle).toBe(true);
  });

  it('is discarded when the stream closes', () => {
    const { stream, seen, settle: runUntilIdle } = open({ inFlight: 100 });
    stream.onFrame(buildFrame(250), ignore);
    stream.onClose();
    runUntilIdle();
    stream.onFrame(buildFrame(1), ignore);
    expect(seen).toEqual(upTo(100));
  });

  it('stops at the first malformed slice', () => {
    const { stream, seen, broken: errors, settle: runUntilIdle } = open({ inFlight: 100 });
    const damaged = Buffer.from([0x12, 2, 0x08, 0xff]);
    const whole = buildFrame(150);
    stream.onFrame(Buffer.concat([whole, damaged, whole]), ignore);
    expect(errors).toEqual([]);
    runUntilIdle();
    expect(errors).toEqual(['a field overruns its message']);
    expect(seen).toEqual(upTo(100));
  });
});

it('logs an admin command inside a transaction', async () => {
  const node = memoryAccessControl();
  await node.auth.users.import('test', [IMPLICIT_USER]);
  const nested = { ...get(1), command: command('rkv.exec', 0, 0, 'script|flush', 0) };
  const { stream, settle } = open({}, 0, node);
  stream.onFrame(encodeClientFrame('', [nested]), ignore);
  settle();
  expect(node.log.at(-1)).toMatchObject({ message: 'admin action', action: 'script|flush' });
});

it('holds the memory of a frame until its last request has finished', () => {
  const { stream, memory, settle } = open();
  let freed = 0;
  stream.onFrame(buildFrame(10), () => freed++);
  stream.onClose();
  expect(freed).toBe(0);
  expect(memory.bytes).toBeGreaterThan(0);
  settle();
  expect([freed, memory.bytes]).toEqual([1, 0]);
});

it('checks a large request in steps, without delaying the next one', async () => {
  const { stream, seen, answered, memory, settle } = open();
  const large = { ...get(1), command: command('mget', ...upTo(2000).map(String)) };
  stream.onFrame(encodeClientFrame('', [large, get(2)]), ignore);
  expect(seen).toEqual([2]);
  await expect.poll(() => seen).toEqual([2, 1]);
  settle();
  expect(answered).toEqual([2, 1]);
  expect(memory.bytes).toBe(0);
});
