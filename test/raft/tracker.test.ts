/** The inflight window and progress state transitions. */
import { describe, expect, it } from 'vitest';
import {
  becomeProbe,
  becomeReplicate,
  becomeSnapshot,
  canSendAppend,
  Inflights,
  maybeDecrTo,
  maybeUpdate,
  newProgress,
  type Progress,
} from '../../src/raft/tracker.js';
import { at, id } from './support/build.js';

const LIMITS = { maxInflightMessages: 2, maxInflightBytes: 100 };
const show = ({ state, match }: Progress): string =>
  state.kind === 'snapshot'
    ? `snapshot ${state.pendingSnapshot} match=${match}`
    : `${state.kind} next=${state.next} match=${match}`;

describe('inflight', () => {
  it('fills up by message count and is freed by acks', () => {
    const window = new Inflights({ maxInflightMessages: 2, maxInflightBytes: 1000 });
    window.add(at(3), 10);
    window.add(at(7), 10);
    expect(window.full).toBe(true);
    expect(() => window.add(at(8), 1)).toThrow('cannot add to a full inflight window');
    window.freeTo(at(5));
    expect([window.count, window.bytes, window.full]).toEqual([1, 10, false]);
    window.freeTo(at(9));
    expect([window.count, window.bytes]).toEqual([0, 0]);
  });

  it('fills up by bytes but admits one oversized message', () => {
    const window = new Inflights({ maxInflightMessages: 9, maxInflightBytes: 100 });
    window.add(at(1), 500);
    expect(window.full).toBe(true);
    window.freeTo(at(1));
    expect(window.full).toBe(false);
  });

  it('requires increasing indexes', () => {
    const window = new Inflights({ maxInflightMessages: 9, maxInflightBytes: 100 });
    window.add(at(4), 1);
    expect(() => window.add(at(4), 1)).toThrow('inflight indexes must increase');
  });
});

describe('progress', () => {
  it('ProgressFlowControl: limits appends according to the state', () => {
    const p = newProgress(id(2), at(5));
    expect(canSendAppend(p)).toBe(true);
    if (p.state.kind === 'probe') p.state.probeSent = true;
    expect(canSendAppend(p)).toBe(false);
    becomeReplicate(p, LIMITS);
    expect(canSendAppend(p)).toBe(true);
    if (p.state.kind === 'replicate') p.state.inflight.add(at(1), 100);
    expect(canSendAppend(p)).toBe(false);
    becomeSnapshot(p, at(5));
    expect(canSendAppend(p)).toBe(false);
  });

  it('an ack ends probing, and match never decreases', () => {
    const p = newProgress(id(2), at(5));
    expect(maybeUpdate(p, at(3), LIMITS)).toBe(true);
    expect(show(p)).toBe('replicate next=4 match=3');
    expect(maybeUpdate(p, at(2), LIMITS)).toBe(false);
    expect(show(p)).toBe('replicate next=4 match=3');
  });

  it('a rejection restarts probing above match, unless it is stale', () => {
    const p = newProgress(id(2), at(9));
    maybeUpdate(p, at(4), LIMITS);
    if (p.state.kind === 'replicate') p.state.next = at(9);
    expect(maybeDecrTo(p, at(3), at(1))).toBe(false);
    expect(maybeDecrTo(p, at(8), at(6))).toBe(true);
    expect(show(p)).toBe('probe next=5 match=4');
    expect(maybeDecrTo(p, at(8), at(6))).toBe(false);
  });

  it('a rejected probe moves next to the hint, but not below match', () => {
    const p = newProgress(id(2), at(9));
    expect(maybeDecrTo(p, at(9), at(6))).toBe(true);
    expect(show(p)).toBe('probe next=7 match=0');
    expect(maybeDecrTo(p, at(6), at(0))).toBe(true);
    expect(show(p)).toBe('probe next=1 match=0');
  });

  it('SnapshotSucceed, SnapshotFailure, SnapshotAbort', () => {
    const p = newProgress(id(2), at(9));
    becomeSnapshot(p, at(7));
    becomeProbe(p, 'installed');
    expect(show(p)).toBe('probe next=8 match=0');
    becomeSnapshot(p, at(7));
    becomeProbe(p, 'failed');
    expect(show(p)).toBe('probe next=1 match=0');
    expect(canSendAppend(p)).toBe(false);
    becomeSnapshot(p, at(7));
    maybeUpdate(p, at(6), LIMITS);
    expect(show(p)).toBe('snapshot 7 match=6');
    maybeUpdate(p, at(7), LIMITS);
    expect(show(p)).toBe('replicate next=8 match=7');
  });

  it('pausing stops appends in every state', () => {
    const p = newProgress(id(2), at(5));
    p.paused = true;
    expect(canSendAppend(p)).toBe(false);
    becomeReplicate(p, LIMITS);
    expect(canSendAppend(p)).toBe(false);
  });
});
