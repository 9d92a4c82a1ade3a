import { describe, expect, it } from 'vitest';
import { LINEARIZABLE } from '../../../src/api/request.js';
import type { RoutedResponse } from '../../../src/cluster/router/types.js';
import { RkvError } from '../../../src/common/errors.js';
import type { MonoMs } from '../../../src/common/time.js';
import { parseScan } from '../../../src/kv/commands/keyspace.js';
import type { RouteResult } from '../../../src/kv/routing.js';
import { ownerOf } from '../../../src/kv/sessions/owner.js';
import { groupId, nodeId } from '../../../src/shard/ids.js';
import { localNode, ok, setup } from './support.js';

// Slots by Redis Cluster: {b} is 3300 (bucket 51, shard 1), {a} is 15495 (bucket 242, shard 2).
const FIRST = '{b}';
const SECOND = '{a}';

const errorCode = (response: RoutedResponse | undefined): string | null =>
  response instanceof RkvError ? response.code : null;

it('retries a page of SCAN that keeps finding locks, which the coordinator cannot run', () => {
  const { clock, state, run, responses } = setup();
  run('rkv.walk', ['\0\0']);
  expect(state.local).toHaveLength(1);
  state.local[0]?.done({ kind: 'needs-coordinator' });
  clock.advance(100);
  state.local[1]?.done(ok);
  expect(responses.map(errorCode)).toEqual([null]);
});

describe('one key', () => {
  it('runs locally if this node leads the shard and is forwarded otherwise', () => {
    const { state, run, responses } = setup();
    run('set', [FIRST, 'v']);
    expect(state.local).toHaveLength(1);
    run('set', [SECOND, 'v']);
    expect(state.forwarded).toHaveLength(1);
    expect(state.forwarded[0]?.node).toBe(2);
    state.local[0]?.done(ok);
    state.forwarded[0]?.done(ok);
    expect(responses).toHaveLength(2);
  });

  it('a write waits for a leader until its deadline', () => {
    const { clock, state, run, responses } = setup();
    state.leaders.clear();
    state.localLeads = false;
    run('set', [FIRST, 'v']);
    clock.advance(200);
    expect(state.forwarded).toHaveLength(0);
    state.leaders.set(groupId(1), nodeId(3));
    state.change();
    clock.runDeferred();
    expect(state.forwarded[0]?.node).toBe(3);
    state.forwarded[0]?.done(ok);
    expect(responses).toHaveLength(1);
  });

  it('a rejection that arrives after a leader change is retried immediately', () => {
    const { clock, state, run, responses } = setup();
    run('set', [SECOND, '1']);
    state.leaders.set(groupId(2), nodeId(3));
    state.change();
    state.forwarded[0]?.done({ kind: 'not-leader' });
    clock.runDeferred();
    expect(state.forwarded[1]?.node).toBe(3);
    // Without a routing change, the retry is delayed.
    state.forwarded[1]?.done({ kind: 'not-leader' });
    clock.runDeferred();
    expect(state.forwarded).toHaveLength(2);
    clock.advance(30);
    state.forwarded[2]?.done(ok);
    expect(responses).toHaveLength(1);
  });

  it('a write that was never proposed fails as not applied at the deadline', () => {
    const { clock, state, run, responses } = setup();
    state.leaders.clear();
    state.localLeads = false;
    run('set', [FIRST, 'v'], LINEARIZABLE, 300);
    clock.advance(400);
    expect(errorCode(responses[0])).toBe('NO_LEADER');
    expect((responses[0] as RkvError).kind).toBe('refused');
  });

  it('a write that may have been applied is retried with the same request ID', () => {
    const { clock, state, run, responses } = setup();
    run('incrby', [FIRST, '1']);
    const first = state.local[0]?.requestId;
    state.local[0]?.done({ kind: 'outcome-unknown' });
    state.localLeads = false;
    state.leaders.set(groupId(1), nodeId(2));
    clock.advance(50);
    const second = state.forwarded[0]?.forward;
    expect(second?.kind === 'write' ? second.requestId : null).toEqual(first);
    state.forwarded[0]?.done(ok);
    expect(responses).toHaveLength(1);
  });

  it('a write whose response is lost has an unknown outcome at the deadline', () => {
    const { clock, state, run, responses } = setup();
    run('incrby', [FIRST, '1'], LINEARIZABLE, 200);
    state.localLeads = false;
    state.leaders.clear();
    state.local[0]?.done({ kind: 'outcome-unknown' });
    clock.advance(400);
    expect(errorCode(responses[0])).toBe('OUTCOME_UNKNOWN');
  });

  it('ALREADY_COMPLETED or EXPIRED after a lost response means an unknown outcome', () => {
    for (const code of ['ALREADY_COMPLETED', 'EXPIRED'] as const) {
      const { clock, state, run, responses } = setup();
      run('incrby', [FIRST, '1'], LINEARIZABLE, 5000);
      state.local[0]?.done({ kind: 'outcome-unknown' });
      clock.advance(2000);
      state.local[1]?.done({ kind: 'refused', code });
      expect(errorCode(responses[0])).toBe('OUTCOME_UNKNOWN');
    }
  });

  it("a slow write holds back only its own user's ack watermark", () => {
    const { state, run } = setup();
    run('incr', [FIRST], LINEARIZABLE, 1000, { user: 'slow' });
    run('incr', [FIRST]);
    state.local[1]?.done(ok);
    run('incr', [FIRST]);
    const [slow, , next] = state.local.map(({ requestId }) => requestId!);
    expect(next).toMatchObject({ sequence: 2, ackWatermark: 2 });
    expect(ownerOf(slow!.session)).not.toBe(ownerOf(next!.session));
  });

  it('a write whose ID was evicted before it ran is retried with a new one', () => {
    const { clock, state, run, responses } = setup();
    run('incr', [FIRST], LINEARIZABLE, 5000);
    clock.advance(2000);
    state.local[0]?.done({ kind: 'refused', code: 'EXPIRED' });
    clock.advance(50);
    expect(state.local[1]?.requestId).toMatchObject({ sequence: 2, ackWatermark: 2 });
    // A fresh ID cannot have been evicted, so another retry would not help.
    state.local[1]?.done({ kind: 'refused', code: 'EXPIRED' });
    expect(errorCode(responses[0])).toBe('EXPIRED');
  });

  it('a rejected retry does not prove that an earlier try was not applied', () => {
    for (const code of ['FULL', 'OVERLOADED', 'NOT_READY', 'LIMIT'] as const) {
      const { clock, state, run, responses } = setup();
      run('incrby', [FIRST, '1'], LINEARIZABLE, 200);
      state.local[0]?.done({ kind: 'outcome-unknown' });
      clock.advance(50);
      state.local[1]?.done({ kind: 'refused', code });
      clock.advance(50);
      state.local[2]?.done({ kind: 'late' });
      expect(errorCode(responses[0])).toBe('OUTCOME_UNKNOWN');
    }
    const { clock, state, run, responses } = setup();
    run('incrby', [FIRST, '1']);
    state.local[0]?.done({ kind: 'outcome-unknown' });
    clock.advance(50);
    state.local[1]?.done({ kind: 'refused', code: 'FULL' });
    clock.advance(50);
    state.local[2]?.done(ok);
    expect(responses).toEqual([ok.reply]);
    expect(state.local[2]?.requestId).toEqual(state.local[0]?.requestId);
  });

  it('a disk-full error names the node', () => {
    const { state, run, responses } = setup();
    run('mset', [FIRST, 'v']);
    run('set', [SECOND, 'v']);
    state.local[0]?.done({ kind: 'refused', code: 'FULL' });
    state.forwarded[0]?.done({ kind: 'refused', code: 'FULL' });
    expect(responses).toMatchObject([
      { code: 'FULL', message: 'free disk space of node 1 is below the reserve' },
      { code: 'FULL', message: 'free disk space of node 2 is below the reserve' },
    ]);
  });

  it('sequence numbers are unique and the ack watermark follows the responses', () => {
    const { state, run } = setup();
    run('set', [FIRST, '1']);
    run('set', [FIRST, '2']);
    expect(state.local.map((entry) => entry.requestId?.sequence)).toEqual([1, 2]);
    state.local[0]?.done(ok);
    state.local[1]?.done(ok);
    run('set', [FIRST, '3']);
    expect(state.local[2]?.requestId).toMatchObject({ sequence: 3, ackWatermark: 3 });
  });
});

describe('a leader that only this node cannot reach', () => {
  const setupWithoutLeader = () => {
    const fixture = setup();
    fixture.state.leaders.clear();
    fixture.state.localLeads = false;
    return fixture;
  };

  it('is reached through a relay, which one request probes for the others', () => {
    const { clock, state, run, responses } = setupWithoutLeader();
    for (const value of ['1', '2', '3']) run('set', [FIRST, value]);
    clock.advance(275);
    expect(state.forwarded).toHaveLength(0);
    clock.advance(50);
    expect(state.forwarded.map(({ node }) => node)).toEqual([2]);
    expect(state.forwarded[0]?.forward).toMatchObject({ kind: 'write', relay: true });
    state.forwarded[0]?.done({ kind: 'not-leader' });
    clock.advance(150);
    expect(state.forwarded.map(({ node }) => node)).toEqual([2, 3]);
    state.forwarded[1]?.done(ok);
    clock.advance(50);
    expect(state.forwarded.map(({ node }) => node)).toEqual([2, 3, 3, 3]);
    for (const { done } of state.forwarded.slice(2)) done(ok);
    expect(responses).toHaveLength(3);
    run('set', [FIRST, '4']);
    expect(state.forwarded.at(-1)?.node).toBe(3);
  });

  it('is contacted directly again once it is known', () => {
    const { clock, state, run } = setupWithoutLeader();
    run('set', [FIRST, '1']);
    clock.advance(325);
    state.forwarded[0]?.done(ok);
    state.leaders.set(groupId(1), nodeId(3));
    run('set', [FIRST, '2']);
    expect(state.forwarded[1]?.node).toBe(3);
    expect(state.forwarded[1]?.forward).not.toHaveProperty('relay');
    state.leaders.clear();
    run('set', [FIRST, '3']);
    expect(state.forwarded).toHaveLength(2);
  });

  it('gets the same request ID when a relayed response is lost', () => {
    const { clock, state, run, responses } = setupWithoutLeader();
    run('incrby', [FIRST, '1'], LINEARIZABLE, 2_000);
    clock.advance(325);
    const [first] = state.forwarded;
    first?.done({ kind: 'outcome-unknown' });
    clock.advance(150);
    const second = state.forwarded[1];
    const sentRequestId = (entry: typeof first): unknown =>
      entry?.forward.kind === 'write' ? entry.forward.requestId : null;
    expect(sentRequestId(second)).toEqual(sentRequestId(first));
    second?.done(ok);
    expect(responses).toHaveLength(1);
  });

  it('is read through another replica', () => {
    const { clock, state, run, responses } = setupWithoutLeader();
    run('get', [FIRST]);
    expect(state.local).toHaveLength(1);
    state.local[0]?.done({ kind: 'not-leader' });
    clock.advance(325);
    expect(state.local).toHaveLength(1);
    expect(state.forwarded[0]).toMatchObject({ node: 2, forward: { kind: 'read' } });
    state.forwarded[0]?.done(ok);
    expect(responses).toHaveLength(1);
  });
});

describe('reads', () => {
  it('use the local replica, or the leader if there is none', () => {
    const { state, run } = setup();
    state.localLeads = false;
    run('get', [FIRST]);
    run('get', [SECOND]);
    expect(state.local).toHaveLength(1);
    expect(state.forwarded[0]?.node).toBe(2);
  });

  it('a follower read goes to a replica that does not lead', () => {
    const { state, run } = setup();
    run('get', [FIRST], { kind: 'follower' });
    expect(state.local).toHaveLength(0);
    expect([2, 3]).toContain(state.forwarded[0]?.node);
  });

  it('a stale read tries the local replica and then the others, even without a leader', () => {
    const { clock, state, run } = setup();
    state.localLeads = false;
    state.leaders.clear();
    const stale = { kind: 'stale', maxStalenessMs: 500 } as const;
    run('get', [FIRST], stale);
    expect(state.local).toHaveLength(1);
    state.local[0]?.done({ kind: 'not-leader' });
    clock.advance(30);
    expect(state.forwarded[0]?.forward).toMatchObject({ kind: 'read', mode: stale });
    expect(state.forwarded[0]?.node).not.toBe(localNode);
    run('get', [SECOND], stale);
    expect(state.forwarded[1]?.forward).toMatchObject({ kind: 'read', mode: stale });
  });

  it('a read on a quarantined replica is retried on the leader', () => {
    const { clock, state, run, responses } = setup();
    state.localLeads = false;
    state.leaders.set(groupId(1), nodeId(3));
    run('get', [FIRST]);
    state.local[0]?.done({ kind: 'refused', code: 'QUARANTINED' });
    clock.advance(30);
    expect(state.forwarded[0]?.node).toBe(3);
    state.forwarded[0]?.done(ok);
    expect(responses).toHaveLength(1);
  });

  it('a read alternates between a lagging local replica and an overloaded leader', () => {
    const { clock, state, run, responses } = setup();
    state.localLeads = false;
    state.leaders.set(groupId(1), nodeId(3));
    run('get', [FIRST], LINEARIZABLE, 5000);
    const overloaded = { kind: 'refused', code: 'OVERLOADED' } as const;
    for (const [i, response] of [overloaded, overloaded, ok].entries()) {
      const read = state.local[i]!;
      expect(read.waitUntil).toBeLessThanOrEqual(clock.monotonic() + 1000);
      read.done({ kind: 'refused', code: 'TIMEOUT' });
      clock.advance(30);
      expect(responses).toEqual([]);
      state.forwarded[i]!.done(response);
      clock.advance(30);
    }
    expect(responses).toEqual([ok.reply]);
  });

  it('a read fails if the leader and the local replica are both overloaded', () => {
    const { clock, state, run, responses } = setup();
    state.localLeads = false;
    state.leaders.set(groupId(1), nodeId(3));
    run('get', [FIRST]);
    state.local[0]?.done({ kind: 'refused', code: 'TIMEOUT' });
    clock.advance(30);
    state.forwarded[0]?.done({ kind: 'refused', code: 'OVERLOADED' });
    clock.advance(30);
    expect(responses).toEqual([]);
    state.local[1]?.done({ kind: 'refused', code: 'OVERLOADED' });
    expect(responses.map(errorCode)).toEqual(['OVERLOADED']);
  });
});

describe('several shards', () => {
  it('a partly applied flushdb has an unknown outcome', () => {
    const { state, run, responses } = setup();
    state.clusterVersion = 14;
    run('flushdb', []);
    state.local[0]?.done(ok);
    state.forwarded[0]?.done({ kind: 'refused', code: 'FULL' });
    expect(errorCode(responses[0])).toBe('OUTCOME_UNKNOWN');
  });

  it("a transaction's scan does not queue behind scans that may be waiting for its locks", () => {
    const { state, router, run } = setup();
    for (let i = 0; i < 2; i++) run('rkv.scan', ['', '']);
    const options = parseScan([Buffer.of(), Buffer.of()]);
    const buckets = { first: 0, last: 255 };
    void router.operations.broadcast(
      { kind: 'scan-keys', database: 0, options, buckets },
      1000 as MonoMs,
    );
    expect(state.local).toHaveLength(3);
  });

  it('concurrent scans are limited, and queued ones time out', () => {
    const { clock, state, run, responses } = setup();
    for (let i = 0; i < 2; i++) run('rkv.scan', ['', '']);
    run('rkv.scan', ['', ''], LINEARIZABLE, 100);
    run('rkv.scan', ['', ''], LINEARIZABLE, 10_000);
    expect([state.local.length, state.forwarded.length]).toEqual([2, 2]);
    run('get', [FIRST]);
    expect(state.local.length).toBe(3);
    clock.advance(500);
    const page: RouteResult = { kind: 'reply', reply: [null, []] };
    state.local[1]?.done(page);
    expect(responses).toEqual([]);
    state.forwarded[1]?.done(page);
    expect(responses.map(errorCode)).toEqual(['TIMEOUT', null]);
    expect([state.local.length, state.forwarded.length]).toEqual([4, 3]);
  });

  it.each([
    ['flushdb', 'NOW'],
    ['rkv.scan', '', '', 'LIMIT', '0'],
    ['rkv.walk', 'x'],
  ])('%s with bad arguments reaches no shard', (name, ...args) => {
    const { state, run, responses } = setup();
    run(name, args);
    expect(responses).toMatchObject([{ kind: 'error', code: 'SYNTAX' }]);
    expect([...state.local, ...state.forwarded]).toEqual([]);
  });

  it('a merged scan page ends at the nearest cursor', () => {
    const { state, run, responses } = setup();
    const [a, b, c, d] = [...'abcd'].map((key) => [
      Buffer.from(key),
      Buffer.alloc(0),
      1,
      null,
      'string',
    ]);
    run('rkv.scan', ['', '']);
    state.local[0]?.done({ kind: 'reply', reply: [null, [b!, d!]] });
    state.forwarded[0]?.done({ kind: 'reply', reply: [Buffer.from('c'), [a!, c!]] });
    expect(responses).toEqual([[Buffer.from('c'), [a, b, c]]]);
  });

  it('a scan goes to every shard', () => {
    const { state, run, responses } = setup();
    run('rkv.scan', ['', '', 'LIMIT', '10']);
    const page: RouteResult = { kind: 'reply', reply: [null, []] };
    state.local[0]?.done(page);
    state.forwarded[0]?.done(page);
    expect(responses).toEqual([[null, []]]);
  });

  it('a scan with a hash tag prefix goes only to that bucket', () => {
    const { state, run } = setup();
    run('rkv.scan', ['', '', 'PREFIX', FIRST]);
    expect(state.forwarded).toEqual([]);
    expect(state.local.map(({ argText }) => argText)).toEqual(['buckets 51-51']);
  });

  it('takes locks only for a command whose keys span shards', async () => {
    const { state, run } = setup();
    run('rename', [SECOND, `${SECOND}1`]);
    run('rename', [FIRST, SECOND]);
    await expect
      .poll(() => state.forwarded)
      .toMatchObject([{ name: 'rename' }, { kind: 'lock' }].map((work) => ({ forward: { work } })));
  });

  it('routes a cursor to the shard that owns its bucket', () => {
    const { state, run } = setup();
    run('rkv.walk', [Buffer.from([0, 3])]);
    expect(state.local).toHaveLength(1);
    run('rkv.walk', [Buffer.from([0, 200])]);
    expect(state.forwarded).toHaveLength(1);
  });

  it("picks a random key weighted by each shard's key count", () => {
    const { state, run, responses } = setup();
    for (let draw = 0; draw < 80; draw++) {
      run('randomkey', []);
      state.local.pop()?.done({ kind: 'reply', reply: [1, Buffer.from('first'), draw] });
      state.forwarded.pop()?.done({ kind: 'reply', reply: [3, Buffer.from('second'), draw] });
    }
    const first = responses.filter((response) => String(response) === 'first');
    expect(first).toHaveLength(20);
    expect(responses).toHaveLength(80);
  });
});
