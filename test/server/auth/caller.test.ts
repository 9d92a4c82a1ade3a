import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import type { Reply } from '../../../src/api/reply.js';
import { type Command, LINEARIZABLE } from '../../../src/api/request.js';
import type { ClusterStatus } from '../../../src/api/status.js';
import { ALL_GRANTS, type Grants, NO_GRANTS } from '../../../src/api/users.js';
import { ScriptRouter } from '../../../src/cluster/router/script-router.js';
import type { Routed } from '../../../src/cluster/router/types.js';
import { systemClock } from '../../../src/common/clock.js';
import { RkvError } from '../../../src/common/errors.js';
import type { MonoMs } from '../../../src/common/time.js';
import { COMMAND_TABLE } from '../../../src/kv/commands/table.js';
import { declaredKeys, toRequest } from '../../../src/kv/request.js';
import { isWrite } from '../../../src/kv/spec/spec.js';
import { visibleStatus } from '../../../src/server/admin.js';
import { Caller } from '../../../src/server/auth/caller.js';
import { checkRule } from '../../../src/server/auth/rules.js';
import { parseRequest } from '../../../src/server/validator.js';
import { command, MemoryKeyspace, plain } from '../../kv/support/memory-keyspace.js';

const GRANTS: Grants = {
  rights: ['read', 'write'],
  readKeys: ['rw:*', 'r:*', 'é:?'],
  writeKeys: ['rw:*', 'w:*'],
  channels: ['news.*'],
};
const app = new Caller('app', GRANTS);
const parse = (line: string) => toRequest(command(...(line.split(' ') as [string])));

function isAllowed(caller: Caller, each: Command): boolean {
  const request = parseRequest(each);
  return !(request instanceof RkvError) && caller.checkRequest(request) === null;
}

describe('commands', () => {
  it.each([
    'get r:1',
    'get \xc3\xa9:1',
    'set w:1 GET',
    'json.set w:1 $.a "?"',
    'json.mget r:1 rw:1 $',
    'rkv.set w:1 v',
    'incr rw:1',
    'mset rw:1 x w:1 x',
    'copy r:1 w:1',
    'zunionstore w:1 2 r:1 rw:1',
    'sort r:1 BY rw:* GET # GET r:*->f STORE w:1',
    'sort_ro r:1 BY nosort',
    'rkv.scan   PREFIX r:',
    'rkv.scan r:a r;',
    'rkv.txn VALUE r:1 = v COUNT r: r; = 0 PUT w:1 v 0',
    'rkv.once id incr rw:1',
    'rkv.exec 1 0 r:1 1 0 del 1 w:1',
    'publish news.a hi',
    'eval s 1 rw:1 x',
    'eval s 9 x',
    'fcall_ro f 2 r:1 rw:1',
  ])('allows %s', (line) => expect(app.checkRequest(parse(line))).toBeNull());

  it.each([
    'get x',
    'get w:1',
    'exists w:1',
    'set r:1 v',
    'set w:1 v get',
    'set w:1 v IFEQ guess',
    'rkv.del w:1 IFEQ guess',
    'incr w:1',
    'lpop r:1',
    'zadd w:1 INCR 0 m',
    'xautoclaim w:1 g c 0 0',
    'xreadgroup GROUP g c STREAMS r:1 >',
    'mget r:1 x',
    'rename w:1 rw:1',
    'copy x rw:1',
    'zunionstore rw:1 2 r:1 x',
    'blpop rw:1 x 0',
    'sort r:1 BY x*',
    'sort_ro r:1 GET *',
    'sort r:1 GET r*',
    'sort r:1 STORE r:2',
    'rkv.scan  ',
    'rkv.scan r: ',
    'rkv.scan r: rw;',
    'rkv.scan   PREFIX r: PREFIX x',
    'rkv.scan   PREFIX \xc3\xa9:',
    'randomkey',
    'dbsize',
    'rkv.revision x',
    'rkv.purge x',
    'rkv.txn VALUE w:1 = v',
    'rkv.txn GET r:1 ELSE DELETE r:1',
    'rkv.txn_ro COUNT a z = 0',
    'rkv.once id get x',
    'rkv.exec 1 0 x 1',
    'rkv.exec 0 0 rkv.once 3 id get x',
    'publish x hi',
    'spublish rw:1 hi',
    'flushall',
    'flushdb',
    'script|flush',
    'rkv.scripts sha',
  ])('denies %s', (line) => expect(app.checkRequest(parse(line))?.code).toBe('NOT_ALLOWED'));

  it.each(['eval', 'evalsha', 'fcall'])('checks the declared keys of %s', (name) => {
    const lines = [
      ...['x', 'r:1', 'w:1'].map((key) => `${name} s 2 rw:1 ${key}`),
      ...['x', 'w:1'].map((key) => `${name}_ro s 2 r:1 ${key}`),
      `rkv.exec 0 0 ${name} 3 s 1 x`,
    ];
    for (const line of lines) expect(app.checkRequest(parse(line))?.code, line).toBe('NOT_ALLOWED');
  });

  it('never lets an allowed command declare, and so lock, other keys', async () => {
    const caller = new Caller('app', { ...GRANTS, channels: ['*'] });
    const tokens = fc.constantFrom(...'rw:1 rw:1 x 1 1 2 STORE GET STREAMS'.split(' '));
    const samples = await fc.sample(fc.array(tokens, { maxLength: 5 }), { seed: 1, numRuns: 150 });
    const locksOthers = (each: Command) =>
      isAllowed(caller, each) &&
      declaredKeys(toRequest(each)).some(({ database, key }) => database === 0 && key !== 'rw:1');
    const names = COMMAND_TABLE.map(({ name }) => name);
    expect(
      names.filter((name) => samples.some((args) => locksOthers(command(name, ...args)))),
    ).toEqual([]);
  });

  it('needs the right as well as a pattern', () => {
    const reader = new Caller('reader', { ...ALL_GRANTS, rights: ['read', 'admin'] });
    for (const line of ['set k v', 'publish c m', 'flushall'])
      expect(reader.checkRequest(parse(line))?.code).toBe('NOT_ALLOWED');
  });

  it.each<[Partial<Grants>, boolean]>([
    [{ rights: ['read', 'write'] }, true],
    [{ rights: ['read', 'admin'] }, false],
    [{ rights: ['write'] }, false],
    [{ rights: ['-@all', '+@read', '+@scripting'] }, false],
    [{ rights: ['+@all', '-function'] }, false],
    [{ rights: ['+@all'], readKeys: ['a*'] }, false],
    [{ rights: ['+@all'], writeKeys: ['a*'] }, false],
    [{ rights: ['-@all', '+@scripting', '(~a* +set)'] }, false],
  ])('decides whether %j may change function libraries', (grants, expected) => {
    const caller = new Caller('user', { ...ALL_GRANTS, ...grants });
    for (const name of ['load', 'restore', 'delete', 'flush'])
      expect(isAllowed(caller, command(`function|${name}`, 'x'))).toBe(expected);
  });

  it('lets a user without rights run nothing that reaches a log', () => {
    const caller = new Caller('idle', { ...ALL_GRANTS, rights: [] });
    const requests = COMMAND_TABLE.filter(isWrite).flatMap(({ name }) =>
      ['', '0', '0 0', '0 0 0', 'id rkv.txn', '0 0 rkv.txn 0'].map((args) =>
        command(name, ...args.split(' ').filter(Boolean)),
      ),
    );
    expect(requests.filter((each) => isAllowed(caller, each))).toEqual([]);
  });

  it('lets a reader run transactions, but not store replies under idempotency keys', () => {
    const reader = new Caller('reader', { ...ALL_GRANTS, rights: ['read'] });
    for (const line of ['rkv.exec 0', 'rkv.exec 0 0 get 1 k'])
      expect(reader.checkRequest(parse(line))).toBeNull();
    for (const line of ['rkv.once id get k', 'rkv.exec 0 0 rkv.once 3 id get k'])
      expect(reader.checkRequest(parse(line))?.message).toMatch(/run the 'set' command/);
  });

  it('can determine the accesses of every command', () => {
    const undetermined = COMMAND_TABLE.filter(
      (spec) => !spec.accesses && (!spec.keys || spec.hasUndeclaredKeys),
    );
    // The caller checks the commands that these two contain.
    expect(undetermined.map(({ name }) => name)).toEqual(['rkv.exec', 'rkv.once']);
  });

  it('never lets an allowed command touch other keys', async () => {
    const tokens = fc.constantFrom(
      ...'rw:1 rw:1 rw:2 r:1 x x 0 1 2 * LEFT MIN OR STORE GET STREAMS PUT'.split(' '),
    );
    const samples = await fc.sample(fc.array(tokens, { minLength: 1, maxLength: 5 }), {
      seed: 1,
      numRuns: 300,
    });
    const violations: string[] = [];
    let allowed = 0;
    for (const { name } of COMMAND_TABLE.filter(
      ({ handler, keys, group }) => handler && keys && group !== 'scripting',
    )) {
      for (const args of samples) {
        const request = command(name, ...args);
        if (!isAllowed(app, request)) continue;
        allowed++;
        const keyspace = new MemoryKeyspace();
        keyspace.meta = ({ key }) => {
          if (!/^rw?:/.test(key)) violations.push(`${name} ${args} reads ${key}`);
          return null;
        };
        keyspace.execute(request);
        if (keyspace.mutations.some(({ ref }) => !ref.key.startsWith('rw:')))
          violations.push(`${name} ${args} writes`);
      }
    }
    expect(violations).toEqual([]);
    expect(allowed).toBeGreaterThan(1000);
  });

  it.each([
    'json.set KEY $[?(@>1)] 1 XX',
    'json.mset rw:2 $ 1 KEY $[?(@>1)] 1',
    'json.strappend KEY $[?(@>"a")] ""',
    'json.numincrby KEY $ 0',
    'json.arrpop KEY',
  ])('needs the permission to read for %s', (line) => {
    expect(app.checkRequest(parse(line.replace('KEY', 'rw:1')))).toBeNull();
    expect(app.checkRequest(parse(line.replace('KEY', 'w:1')))?.code).toBe('NOT_ALLOWED');
  });

  it('allows nothing once revoked', () => {
    const caller = new Caller('root', ALL_GRANTS);
    caller.revoke();
    expect(caller.checkRequest(parse('get k'))?.code).toBe('NOT_READY');
  });
});

const withRules = (rules: string) =>
  new Caller('app', { ...ALL_GRANTS, rights: rules.split(/ (?![^(]*\))/) });

describe('command rules', () => {
  it.each([
    ['-@json', 'json.get k'],
    ['-@json', 'json.debug|memory k'],
    ['-del', 'delex k'],
    ['-del', 'delifeq k v'],
    ['-@keyspace', 'delex k'],
    ['-del', 'rkv.del k'],
    ['-del', 'rkv.txn GET k ELSE DELETE k'],
    ['-del', 'rkv.once id del k'],
    ['-del', 'rkv.exec 0 0 rkv.del 1 k'],
    ['-set', 'rkv.set k v'],
    ['-set', 'rkv.txn PUT k v 0'],
    ['-incrby', 'rkv.txn INCREMENT k 1'],
    ['-get', 'rkv.get k'],
    ['-get', 'rkv.del k IFEQ guess'],
    ['-get', 'rkv.txn_ro VALUE k = guess'],
    ['-get', 'rkv.scan a b'],
    ['-mget', 'rkv.mget k'],
    ['-scan', 'rkv.scan a b KEYSONLY'],
    ['-scan', 'rkv.txn_ro COUNT a b = 0'],
    ['-@transaction', 'rkv.txn_ro GET k'],
    ['-multi', 'rkv.exec 0'],
    ['-watch', 'rkv.exec 1 0 k 1'],
    ['-@dangerous', 'rkv.purge k'],
    ['-@admin', 'rkv.exec 0 0 rkv.import 1 1'],
    ['-@admin', 'rkv.checkpoint 1'],
  ])('%s denies %s', (rule, line) => {
    expect(withRules('+@all -@geo').checkRequest(parse(line))).toBeNull();
    expect(withRules(`+@all ${rule}`).checkRequest(parse(line))?.code).toBe('NOT_ALLOWED');
  });

  it('lets -@write deny every write of a key', () => {
    const caller = withRules('+@all -@write -@admin');
    const allowed = COMMAND_TABLE.filter((spec) => isWrite(spec) && spec.group !== 'scripting')
      .flatMap(({ name }) =>
        [0, 1, 2, 3, 4, 5, 6, 7].map((count) => command(name, ...Array(count).fill('1'))),
      )
      .filter((each) => isAllowed(caller, each));
    // With these arguments, the two transactions write nothing. The table above covers them.
    expect(new Set(allowed.map(({ name }) => name))).toEqual(new Set(['rkv.txn', 'rkv.exec']));
  });

  it('needs one selector to allow a command and all of its keys', () => {
    const caller = new Caller('app', { ...NO_GRANTS, rights: ['(~a +mget)', '(~b +mget +del)'] });
    const lines = ['mget a', 'mget b', 'del b', 'mget a b', 'del a', 'get a'];
    expect(lines.filter((line) => caller.checkRequest(parse(line)) === null)).toEqual(
      lines.slice(0, 3),
    );
  });

  it.each([
    ['+@all -@dangerous', 'StartJob', false],
    ['+@all -@dangerous +config|get +acl', 'AddUser', false],
    ['+@all -acl', 'AddUser', false],
    ['+@all -acl', 'StartJob', true],
    ['-@all +rkv.admin', 'StartJob', true],
    ['-@all +rkv.admin', 'ExportUsers', false],
    ['admin', 'AddUser', true],
  ])('%s allows the RPC %s: %s', (rules, name, isExpected) => {
    const denial = checkRule(withRules(rules), 'admin', `/rkv.v1.Admin/${name}`);
    expect(denial === null).toBe(isExpected);
  });

  it('lets a write-only user read no value', () => {
    for (const line of ['getdel k', 'set k v GET', 'incr k'])
      expect(withRules('write').checkRequest(parse(line))?.code).toBe('NOT_ALLOWED');
  });
});

describe('scope', () => {
  const keyspace = new MemoryKeyspace();
  const router = new ScriptRouter(
    { execute: ({ work }, done) => done(keyspace.execute(work)) },
    {
      clock: { ...systemClock, monotonic: () => 0 as MonoMs },
      clusterNow: () => keyspace.now,
      usesLeases: () => false,
    },
    () => async () => undefined,
  );
  function run(caller: Caller, ...tokens: [string, ...string[]]) {
    let result: unknown;
    const routed = { work: toRequest(command(...tokens)), read: LINEARIZABLE } as Routed;
    router.execute(caller.scope(routed), (reply) => {
      result = plain(reply as Reply);
    });
    return result;
  }

  it.each([
    "'get','x'",
    "'set','r:1','v'",
    "'publish','x','m'",
    "'sort','r:1','get','*'",
    "'rkv.txn_ro','GET','x'",
    "'keys','*'",
    "'keys','r*'",
    "'scan',0",
  ])('denies redis.call(%s)', (args) => {
    expect(run(app, 'eval', `return redis.call(${args})`, '0')).toMatch(
      /^-ERR ACL failure in script/,
    );
    expect(run(app, 'eval', `return redis.acl_check_cmd(${args})`, '0')).toBeNull();
  });

  it('runs permitted calls', () => {
    const script = "return {redis.call('set',KEYS[1],ARGV[1]), redis.acl_check_cmd('get','r:1')}";
    expect(run(app, 'eval', script, '1', 'rw:1', 'v')).toEqual(['OK', 1]);
    expect(run(app, 'eval', "return redis.call('keys','rw:*')", '0')).toEqual(['rw:1']);
  });

  it('keeps the idempotency keys of users apart, also inside a transaction', () => {
    const once = ['id', 'rpush', 'rw:n', 'x'];
    expect(run(app, 'rkv.once', ...once)).toBe(1);
    expect(run(new Caller('other', GRANTS), 'rkv.once', ...once)).toBe(2);
    expect(run(app, 'rkv.exec', '0', '0', 'rkv.once', '4', ...once)).toEqual([1]);
  });
});

it('shows hot keys only to users that may read every key', () => {
  const status = {
    shards: [{ id: 1, hottest: [{ key: 'x' }] }],
    findings: [{ kind: 'hot-key', hotKey: { key: 'x' } }],
  } as unknown as ClusterStatus;
  const admin = { indexes: new Map() };
  expect(visibleStatus(app, status, admin)).toEqual({
    shards: [{ id: 1 }],
    findings: [{ kind: 'hot-key' }],
  });
  expect(visibleStatus(new Caller('root', ALL_GRANTS), status, admin)).toEqual(status);
});
