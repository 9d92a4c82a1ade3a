/** Slicing and flow control of large frames. */
import { describe, expect, it } from 'vitest';
import { commandCode } from '../../../src/common/commands/table.js';
import type { RkvError } from '../../../src/common/errors.js';
import { encodeClientFrame, type WireRequest } from '../../../src/rpc/codec/client/request.js';
import { readServerFrame } from '../../../src/rpc/codec/client/response.js';
import { SessionStream } from '../../../src/server/grpc/session-stream.js';
import {
  DEFAULT_GRPC_LIMITS,
  type GrpcServerLimits,
  type GrpcServerOptions,
} from '../../../src/server/grpc/types.js';
import { createValidator } from '../../../src/server/validator.js';
import { manualClock } from '../../support/manual-clock.js';

const get = (id: number): WireRequest => ({
  id,
  command: { code: commandCode('get'), database: 0, args: [Buffer.from(`${id}`)] },
  sequence: 0,
  ackWatermark: 0,
  firstAttempt: 0 as WireRequest['firstAttempt'],
  timeoutMs: 1000,
  read: { kind: 'linearizable' },
});
const frameOf = (count: number): Buffer =>
  encodeClientFrame(
    '',
    Array.from({ length: count }, (_, i) => get(i + 1)),
  );
const upTo = (count: number): number[] => Array.from({ length: count }, (_, i) => i + 1);

/** Opens a stream with a manually driven event loop. Validating a request takes `costMs`. */
function open(limits: Partial<GrpcServerLimits> = {}, costMs = 0) {
  const clock = manualClock();
  const gate = createValidator();
  const turns: (() => void)[] = [];
  const seen: number[] = [];
  const answered: number[] = [];
  const held: (() => void)[] = [];
  const broken: string[] = [];
  const state = { paused: false, ended: false };
  const call = {
    write(frame: Buffer, sent: () => void) {
      readServerFrame(frame, {
        onResponse: (id) => void answered.push(id),
        onTopology: () => undefined,
        onClusterTime: () => undefined,
      });
      sent();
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
  const door = {
    clock: { ...clock, defer: (run: () => void) => void turns.push(run) },
    validator: {
      check(command): RkvError | null {
        clock.advance(costMs);
        return gate.check(command);
      },
    },
    router: {
      execute({ command }, done) {
        seen.push(Number(Buffer.from(command.args[0]!).toString()));
        held.push(() => done({ kind: 'null' }));
      },
    },
  } as Partial<GrpcServerOptions> as GrpcServerOptions;
  const stream = new SessionStream(call, door, { ...DEFAULT_GRPC_LIMITS, ...limits }, (error) => {
    broken.push(error.message);
    stream.onClose();
  });
  const endTurn = (): void => {
    for (const run of turns.splice(0)) run();
  };
  const answerAll = (): void => {
    for (const answer of held.splice(0)) answer();
  };
  /** Returns the number of iterations needed. */
  const settle = (): number => {
    let count = 0;
    for (; turns.length > 0 || held.length > 0; count++) {
      answerAll();
      endTurn();
    }
    return count;
  };
  return { stream, seen, answered, broken, state, endTurn, answerAll, settle };
}

describe('a frame of many requests', () => {
  it('runs in one iteration if it is of typical size', () => {
    const { stream, seen, state } = open();
    stream.onFrame(frameOf(1000));
    expect(seen).toEqual(upTo(1000));
    expect(state.paused).toBe(false);
  });

  it('pauses at the in-flight limit and resumes as requests complete', () => {
    const { stream, seen, answered, state, endTurn, settle } = open({ inFlight: 100 });
    stream.onFrame(frameOf(1000));
    endTurn();
    expect(seen).toEqual(upTo(100));
    expect(state.paused).toBe(true);
    settle();
    expect(seen).toEqual(upTo(1000));
    expect(answered).toEqual(upTo(1000));
    expect(state.paused).toBe(false);
  });

  it('pauses at the in-flight byte limit', () => {
    const { stream, seen, settle } = open({ inFlightBytes: 1 });
    stream.onFrame(frameOf(1000));
    expect(seen.length).toBeLessThan(500);
    settle();
    expect(seen).toEqual(upTo(1000));
  });

  it('yields after its time slice', () => {
    const { stream, seen, state, endTurn, settle } = open({}, 0.05);
    stream.onFrame(frameOf(5000));
    const first = seen.length;
    expect(first).toBeLessThan(500);
    expect(state.paused).toBe(true);
    endTurn();
    expect(seen.length).toBeGreaterThan(first);
    expect(seen.length).toBeLessThan(1000);
    settle();
    expect(seen).toEqual(upTo(5000));
    expect(state.paused).toBe(false);
  });

  it('is throttled even if all requests are rejected', () => {
    const empty = Buffer.alloc(2 * 2000, Buffer.from([0x12, 0]));
    const slow = open({}, 0.05);
    slow.stream.onFrame(empty);
    slow.endTurn();
    expect(slow.answered.length).toBeLessThan(500);
    expect(slow.settle()).toBeGreaterThan(4);
    const { stream, answered, state, endTurn, settle } = open({ inFlight: 100 });
    stream.onFrame(empty);
    endTurn();
    expect(answered).toHaveLength(100);
    expect(state.paused).toBe(true);
    settle();
    expect(answered).toHaveLength(2000);
  });

  it('is completed after a half-close', () => {
    const { stream, answered, state, endTurn, answerAll, settle } = open({ inFlight: 100 });
    stream.onFrame(frameOf(250));
    stream.onHalfClosed();
    endTurn();
    answerAll();
    expect(stream.idle).toBe(false);
    endTurn();
    expect(state.ended).toBe(false);
    settle();
    expect(answered).toEqual(upTo(250));
    expect(state.ended).toBe(true);
  });

  it('has its remaining requests rejected during shutdown', () => {
    const { stream, seen, answered, settle } = open({ inFlight: 100 });
    stream.onFrame(frameOf(250));
    stream.startDraining();
    settle();
    expect(seen).toEqual(upTo(100));
    expect(answered.toSorted((a, b) => a - b)).toEqual(upTo(250));
    expect(stream.idle).toBe(true);
  });

  it('is discarded when the stream closes', () => {
    const { stream, seen, settle } = open({ inFlight: 100 });
    stream.onFrame(frameOf(250));
    stream.onClose();
    settle();
    stream.onFrame(frameOf(1));
    expect(seen).toEqual(upTo(100));
  });

  it('stops at the first malformed slice', () => {
    const { stream, seen, broken, settle } = open({ inFlight: 100 });
    const damaged = Buffer.from([0x12, 2, 0x08, 0xff]);
    const whole = frameOf(150);
    stream.onFrame(Buffer.concat([whole, damaged, whole]));
    expect(broken).toEqual([]);
    settle();
    expect(broken).toEqual(['truncated varint']);
    expect(seen).toEqual(upTo(100));
  });
});
