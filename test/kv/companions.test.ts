import { describe, expect, it } from 'vitest';
import { eventFlag } from '../../src/api/keyspace-events.js';
import { fromRecorded, type GroupResult } from '../../src/api/reply.js';
import { companionsOf, MAX_COMPANIONS } from '../../src/kv/companions.js';
import { execute } from '../../src/kv/execution/execute.js';
import {
  batchRequest,
  commandRequest,
  groupRequest,
  onceRequest,
  type Request,
} from '../../src/kv/request.js';
import { command, longBudget, MemoryKeyspace, plain } from './support/memory-keyspace.js';

const parse = (line: string, database = 0) =>
  commandRequest({ ...command(...(line.split(' ') as [string])), database });

const STORE = parse('zinterstore tmp 2 a b');
const DEL = parse('del tmp');

describe('choosing companions', () => {
  it('takes reads and writes of any of the keys, up to a limit', () => {
    const later = [parse('zrange tmp 0 1'), parse('zadd a 1 x'), parse('del tmp b')];
    expect(companionsOf(STORE, later)).toEqual(later);
    expect(companionsOf(STORE, Array(100).fill(DEL))).toHaveLength(MAX_COMPANIONS);
  });

  it.each<[string, Request]>([
    ['another key', parse('del tmp other')],
    ['another database', parse('del tmp', 1)],
    ['the same command', STORE],
    ['a relative expiry', parse('expire tmp 1')],
    ['no key', parse('publish tmp m')],
    ['undeclared keys', parse('sort tmp by w*')],
    ['a script', parse('eval return 1 tmp')],
    ['an rkv command', parse('rkv.set tmp v')],
    ['a batch', batchRequest([DEL])],
    ['an idempotency key', onceRequest(Buffer.from('id'), DEL)],
    ['a key report', { ...DEL, reportsKeys: true }],
  ])('stops at %s', (_, request) => {
    expect(companionsOf(STORE, [DEL, request, DEL])).toEqual([DEL]);
  });

  it.each<[string, Request]>([
    ['a read', parse('zrange tmp 0 -1')],
    ['a script', parse('eval return 1 tmp')],
    ['a function', parse('fcall f 1 tmp')],
    ['an rkv command', parse('rkv.set tmp v')],
    ['a batch', batchRequest([STORE])],
    ['a key report', { ...STORE, reportsKeys: true }],
  ])('gives none to %s', (_, first) => {
    expect(companionsOf(first, [DEL])).toEqual([]);
  });
});

describe('running companions', () => {
  /** `a` is a sorted set of 200 members. */
  function run(
    lines: readonly string[],
    companionSteps = 2 ** 20,
    keyspace = new MemoryKeyspace(),
  ) {
    keyspace.run('zadd', 'a', ...Array.from({ length: 400 }, (_, i) => i));
    const group = groupRequest(lines.map((line) => parse(line)));
    const { result, writes } = execute(keyspace, group, 1, { ...longBudget(), companionSteps });
    const results = (result as GroupResult).memberResults.map(fromRecorded);
    return {
      replies: results.map(({ reply }) => plain(reply)),
      events: results.map(({ messages = [] }) => messages.map((each) => plain(each[2] as never))),
      writes: writes.map((own) => own.map(({ kind, ref }) => `${kind} ${ref.key}`).sort()),
    };
  }

  it('writes only the net change, at one revision', () => {
    expect(run(['zunionstore tmp 1 a', 'zrange tmp 0 1', 'zrem a 1', 'del tmp'])).toMatchObject({
      replies: [200, ['1', '3'], 1, 1],
      writes: [['delete tmp', 'tree a']],
    });
  });

  it('gives each command its own keyspace events', () => {
    const keyspace = new MemoryKeyspace();
    keyspace.keyspaceEvents = eventFlag('K') | eventFlag('g') | eventFlag('z');
    const { events } = run(['zunionstore tmp 1 a', 'zcard tmp', 'del tmp'], undefined, keyspace);
    expect(events).toEqual([['zunionstore'], [], ['del']]);
  });

  it('rolls back only a companion that fails', () => {
    // JSON.MSET sets `x` before it finds that `y` is not a document.
    const lines = ['del x y z', 'set y 1', 'json.mset x $ 1 y $ 1', 'exists x', 'set z 1'];
    expect(run(lines)).toMatchObject({
      replies: [0, 'OK', expect.stringMatching(/^-/), 0, 'OK'],
      writes: [['string y', 'string z']],
    });
  });

  it('runs no companion if the long command fails', () => {
    expect(run(['incr a', 'del a'])).toMatchObject({
      replies: [expect.stringMatching(/^-WRONGTYPE/)],
      writes: [],
    });
  });

  it('leaves out a companion that takes too many steps, with all its writes', () => {
    const lines = ['copy a tmp', 'zcard tmp', 'zunionstore a 4 a tmp a tmp', 'del tmp'];
    expect(run(lines, 5000)).toMatchObject({ replies: [1, 200], writes: [['tree tmp']] });
  });

  it('leaves out a companion whose reply is too large', () => {
    const lines = ['setrange s 6000000 x', 'get s', 'get s', 'getdel s'];
    const { replies, writes } = run(lines, 2 ** 24);
    expect(replies.length).toBe(3);
    expect(writes).toEqual([['tree s']]);
  });

  it('leaves out a companion that asks for the time, but not a long command', () => {
    const lines = ['set s v ex 5', 'strlen s', 'getex s px 10', 'del s'];
    expect(run(lines)).toMatchObject({ replies: ['OK', 1], writes: [['string s']] });
  });
});
