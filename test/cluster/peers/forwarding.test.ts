import { describe, expect, it, vi } from 'vitest';
import { MAX_VALUE_BYTES } from '../../../src/api/limits.js';
import type { Reply } from '../../../src/api/reply.js';
import { LINEARIZABLE } from '../../../src/api/request.js';
import {
  decodeForwardResponse,
  encodeForward,
  encodeForwardResponse,
} from '../../../src/cluster/peers/forward-codec.js';
import { forwardOver, serveForwards } from '../../../src/cluster/peers/forwarding.js';
import { Messenger, methodId } from '../../../src/cluster/peers/messenger.js';
import type { Clock } from '../../../src/common/clock.js';
import type { StepRunner } from '../../../src/common/steps.js';
import type { EpochMs } from '../../../src/common/time.js';
import { commandRequest } from '../../../src/kv/request.js';
import type { ForwardRequest, RouteResult } from '../../../src/kv/routing.js';
import { MemoryBudget } from '../../../src/memory/budget.js';
import type { RaftStore } from '../../../src/raftstore/raft-store.js';
import { CallError, type Transport } from '../../../src/rpc/transport/transport.js';
import { groupId, nodeId } from '../../../src/shard/ids.js';
import { silentErrors } from '../../support/error-reporter.js';

const work = commandRequest({ name: 'get', database: 0, args: [Buffer.from('k')] });
const requestId = {
  session: 's'.repeat(16),
  sequence: 1,
  ackWatermark: 1,
  firstAttemptAt: 1 as EpochMs,
};
const group = groupId(1);
const READ: ForwardRequest = { kind: 'read', group, work, mode: LINEARIZABLE };
const WRITE: ForwardRequest = {
  kind: 'write',
  group,
  work,
  requestId,
};

/** The result of a forwarded request, given the transport's outcome. */
function forwardResult(
  forward: ForwardRequest,
  failure: CallError | null,
  body: Buffer = Buffer.alloc(0),
) {
  const request: Transport['request'] = (_to, _method, _bytes, _timeoutMs, done) =>
    done(failure, body);
  const results: RouteResult[] = [];
  forwardOver({ request })(nodeId(2), forward, 1000, (response) => void results.push(response));
  expect(results).toHaveLength(1);
  return results[0];
}

describe('a forwarded request', () => {
  it("returns the peer's response", () => {
    const response: RouteResult = { kind: 'reply', reply: 7 };
    expect(forwardResult(WRITE, null, encodeForwardResponse(response))).toEqual(response);
  });

  it('that was lost may have been applied, unless it was never sent or only reads', () => {
    expect(forwardResult(WRITE, new CallError('not-sent', 'failed'))).toEqual({
      kind: 'unreachable',
    });
    expect(forwardResult(WRITE, new CallError('unknown', 'failed'))).toEqual({
      kind: 'outcome-unknown',
    });
    expect(forwardResult(READ, new CallError('unknown', 'failed'))).toEqual({
      kind: 'unreachable',
    });
  });

  it('with an undecodable response counts as lost', () => {
    for (const bytes of [[], [99], [0, 99], [0, 3, 200], [1, 3, 65, 66, 67]]) {
      expect(forwardResult(WRITE, null, Buffer.from(bytes))).toEqual({ kind: 'outcome-unknown' });
      expect(forwardResult(READ, null, Buffer.from(bytes))).toEqual({ kind: 'unreachable' });
    }
  });
});

/** Serves a call on a replica that replies with `reply`. Returns the arguments of `respond`. */
function serve(body: Uint8Array, reply: Reply, elapsedMs = 0) {
  const clock = { monotonic: vi.fn(() => elapsedMs).mockReturnValueOnce(0) } as unknown as Clock;
  const run = ({ done }: { done(result: RouteResult): void }) => done({ kind: 'reply', reply });
  const raftStore = {
    replicas: new Map([[group, { read: run, write: run }]]),
    leaders: new Map(),
  } as unknown as RaftStore;
  const messenger = new Messenger(nodeId(1), { call: vi.fn() }, silentErrors());
  serveForwards(messenger, raftStore, clock, {} as StepRunner, vi.fn(), new MemoryBudget());
  const results: (Uint8Array | undefined)[] = [];
  messenger.serve(methodId('forward'), body, (...bodies) => void results.push(...bodies));
  return results;
}

it.each([
  [5, true],
  [1, false],
])('a response after %i ms has phases: %s', (ms, hasPhases) => {
  const [body] = serve(encodeForward(READ, 1000), 7, ms);
  expect(decodeForwardResponse(body!).times?.includes(ms) ?? false).toBe(hasPhases);
});

describe('the response to a forwarded request', () => {
  const large = Buffer.alloc(MAX_VALUE_BYTES);
  const values = (count: number): Reply => Array(count).fill(large);

  /** Returns the response and its fallback for a full send queue. */
  const serveForward = (forward: ForwardRequest, reply: Reply) =>
    serve(encodeForward(forward, 1000), reply).map(
      (body) => body && decodeForwardResponse(body).result,
    );

  it('is replaced without being encoded if it is too large', () => {
    // 5 GB exceeds the maximum buffer size.
    expect(serveForward(READ, values(600))).toEqual([{ kind: 'refused', code: 'REPLY_TOO_LARGE' }]);
    expect(serveForward(WRITE, values(600))).toEqual([{ kind: 'outcome-unknown' }]);
  });

  it('has a short fallback for a full send queue', () => {
    const reply: Reply = Buffer.alloc(300);
    const full = { kind: 'reply', reply };
    expect(serveForward(READ, reply)).toEqual([full, { kind: 'refused', code: 'OVERLOADED' }]);
    expect(serveForward(WRITE, reply)).toEqual([full, { kind: 'outcome-unknown' }]);
  });

  it('is its own fallback if it is small', () => {
    const reply: Reply = 7;
    const full = { kind: 'reply', reply };
    for (const forward of [READ, WRITE]) expect(serveForward(forward, reply)).toEqual([full, full]);
  });

  it('is the empty error response if the request is undecodable', () => {
    for (const bytes of [[], [123, 99, 200]])
      expect(serve(Buffer.from(bytes), 7)).toMatchObject([{ length: 0 }]);
  });
});
