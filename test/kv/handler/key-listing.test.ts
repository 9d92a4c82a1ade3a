/** The keyspace-wide commands inside a transaction. */
import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { ATOMIC_FLUSH_CLUSTER_VERSION } from '../../../src/api/cluster-versions.js';
import type { Command } from '../../../src/api/request.js';
import { Permissions } from '../../../src/kv/access/permissions.js';
import { encodeExec } from '../../../src/kv/commands/transaction.js';
import { BufferedTxn } from '../../../src/kv/execution/buffered-txn.js';
import { execute } from '../../../src/kv/execution/execute.js';
import { SHORT_BUDGET } from '../../../src/kv/handler/budget.js';
import { commandRequest, groupRequest, toRequest } from '../../../src/kv/request.js';
import { command, MemoryKeyspace, plain } from '../support/memory-keyspace.js';

const exec = (keyspace: MemoryKeyspace, ...commands: Command[]) =>
  plain(keyspace.execute(encodeExec({ watched: [], commands }, 0))) as unknown[];

function filled(keys: readonly string[]): MemoryKeyspace {
  const keyspace = new MemoryKeyspace();
  for (const key of keys) keyspace.run('set', key, 'v');
  return keyspace;
}

const numbered = (prefix: string, count: number) =>
  Array.from({ length: count }, (_, i) => `${prefix}${i}`);

/** Hash tags put several keys in one bucket. */
const anyKey = fc
  .tuple(fc.constantFrom('a', 'b'), fc.constantFrom('', '{1}', '{2}'), fc.nat(9))
  .map((parts) => parts.join(''));

it('agrees with a set of keys after any writes', async () => {
  const writes = fc.array(fc.tuple(fc.constantFrom('set', 'del', 'get'), anyKey), { maxLength: 9 });
  const rounds = fc.array(
    fc.tuple(writes, fc.integer({ min: 1, max: 9 }), fc.constantFrom('', 'a')),
  );
  await fc.assert(
    fc.property(fc.array(anyKey, { size: 'medium' }), rounds, (stored, allRounds) => {
      const txn = new BufferedTxn(filled(stored), 0);
      const call = (...tokens: Parameters<typeof command>) => plain(txn.call(command(...tokens)));
      const model = new Set(stored);
      for (const [commands, count, prefix] of allRounds) {
        for (const [name, key] of commands) {
          call(name, key, ...(name === 'set' ? ['v'] : []));
          if (name === 'set') model.add(key);
          if (name === 'del') model.delete(key);
        }
        const expected = [...model].filter((key) => key.startsWith(prefix)).sort();
        const pages: string[][] = [];
        for (let cursor = '0'; pages.length === 0 || cursor !== '0';) {
          const page = call('scan', cursor, 'match', `${prefix}*`, 'count', count);
          cursor = (page as [string])[0];
          pages.push((page as [string, string[]])[1]);
        }
        expect(pages.flat().sort()).toEqual(expected);
        expect(pages.slice(0, -1).filter(({ length }) => length !== count)).toEqual([]);
        expect((call('keys', `${prefix}*`) as string[]).sort()).toEqual(expected);
        expect(call('dbsize')).toBe(model.size);
        expect(model.size === 0 ? [null] : [...model]).toContain(call('randomkey'));
      }
    }),
  );
});

describe('SCAN', () => {
  it.each(['k', '{tag}'])('deletes %s* page by page with few queries and linear work', (prefix) => {
    const deleteAll = (size: number) => {
      const keyspace = filled(numbered(prefix, size));
      const unlimited = { ...SHORT_BUDGET, steps: Infinity };
      const txn = new BufferedTxn(keyspace, 0, unlimited);
      let cursor = 0;
      let deleted = 0;
      do {
        const page = txn.walkKeys('', cursor, 10);
        deleted += txn.call(command('del', ...page.keys)) as number;
        cursor = page.cursor;
      } while (cursor !== 0);
      expect(deleted).toBe(size);
      expect(keyspace.queries.length).toBeLessThanOrEqual(4);
      return txn.steps;
    };
    expect(deleteAll(8000)).toBeLessThan(2.1 * deleteAll(4000));
  });

  it('fetches one page per request, and repeats no key if the request deletes some of them', () => {
    const keys = numbered('{tag}', 200);
    const keyspace = filled(keys);
    const script = `local page = redis.call('scan', ARGV[1], 'count', 10)
      redis.call('del', page[2][#page[2]])
      return page`;
    const found: string[] = [];
    for (let cursor = '0'; found.length === 0 || cursor !== '0';) {
      const [next, page] = keyspace.run('eval', script, 0, cursor) as [string, string[]];
      expect(keyspace.queries.map(({ walk }) => walk?.limit)).toEqual([11]);
      found.push(...page);
      cursor = next;
    }
    expect(found).toEqual(keys.sort());
  });

  it('ends at a cursor that cannot have been issued', () => {
    expect(filled(['a']).run('scan', 2n ** 60n)).toEqual(['0', []]);
  });
});

it('RANDOMKEY can return every key of a small database', () => {
  const keys = numbered('k', 8);
  const keyspace = filled(keys);
  expect(new Set(Array.from({ length: 200 }, () => keyspace.run('randomkey')))).toEqual(
    new Set(keys),
  );
});

it('FLUSHDB deletes stored, new and expired keys of one database, and FLUSHALL of all', () => {
  const keyspace = filled(['a']);
  const inOther = (each: Command) => ({ ...each, database: 15 });
  exec(keyspace, command('set', 'expired', 'v', 'px', 1), inOther(command('set', 'a', 'v')));
  keyspace.advance(2);
  const counts = [command('dbsize'), inOther(command('dbsize'))];
  const [set, flushdb, flushall] = [
    command('set', 'b', 'v'),
    command('flushdb'),
    command('flushall'),
  ];
  expect(exec(keyspace, set, flushdb, ...counts)).toEqual(['OK', 'OK', 0, 1]);
  expect(exec(keyspace, set, flushall, ...counts)).toEqual(['OK', 'OK', 0, 0]);
  expect(exec(keyspace, ...counts)).toEqual([0, 0]);
});

it('flushes without reading keys, with the same effect as deleting each of them', async () => {
  const key = fc.constantFrom('a', 'b', 'c');
  const step = fc.oneof(
    fc.tuple(fc.constantFrom('set', 'rpush', 'move'), key, fc.constantFrom('0', '1')),
    fc.tuple(fc.constantFrom('del', 'type', 'lpop'), key),
    fc.tuple(fc.constantFrom('flushdb', 'flushall', 'dbsize')),
    fc.tuple(fc.constant('select'), fc.constantFrom('0', '1')),
  );
  // A script that fails is rolled back, and the commands after it still run.
  const script = fc.tuple(fc.array(step, { maxLength: 6 }), fc.boolean()).map(([steps, fails]) => {
    const calls = steps.map((words) => `r[#r + 1] = redis.pcall('${words.join("', '")}')`);
    return command('eval', `local r = {} ${calls.join(' ')} ${fails ? 'error()' : ''} return r`, 0);
  });
  const readAll = [0, 1].flatMap((database) =>
    [command('dbsize'), ...['a', 'b', 'c'].map((name) => command('dump', name))].map((each) => ({
      ...each,
      database,
    })),
  );
  await fc.assert(
    fc.property(fc.array(fc.array(script, { maxLength: 4 }), { maxLength: 3 }), (transactions) => {
      const [atOnce, keyByKey] = [Infinity, ATOMIC_FLUSH_CLUSTER_VERSION - 1].map((version) => {
        const keyspace = filled(['a']);
        keyspace.clusterVersion = version;
        keyspace.run('rpush', 'b', ...numbered('element', 40));
        return transactions.map((all) => [exec(keyspace, ...all), exec(keyspace, ...readAll)]);
      });
      expect(atOnce).toEqual(keyByKey);
    }),
    { numRuns: 300 },
  );
  const keyspace = filled(numbered('k', 50));
  exec(keyspace, command('flushall'));
  expect([keyspace.mutations, keyspace.keys()]).toEqual([[], []]);
});

it('ends a group after a member that flushes, and before one that flushes after a write', () => {
  const flush = encodeExec({ watched: [], commands: [command('flushdb')] }, 0);
  const run = (...members: Command[]) =>
    execute(filled(['a']), groupRequest(members.map(toRequest)), 0, SHORT_BUDGET);
  expect(run(command('exists', 'a'), flush, command('exists', 'a'))).toMatchObject({
    result: { memberResults: [1, ['OK']] },
    flushes: [0],
  });
  expect(run(command('del', 'a'), flush)).toMatchObject({
    result: { memberResults: [1] },
    flushes: [],
  });
});

it.each([
  ["'scan', 0, 'match', 'app:*'", true],
  ["'keys', 'app:*'", true],
  ["'scan', 0", false],
  ["'keys', 'a*'", false],
  ["'dbsize'", false],
  ["'randomkey'", false],
  ["'flushdb'", false],
  ["'flushall'", false],
])('a script limited to app:* calls %s: %s', (tokens, isAllowed) => {
  const { encoded } = new Permissions({
    rights: ['read', 'write'],
    readKeys: ['app:*'],
    writeKeys: ['app:*'],
    channels: [],
  });
  const script = `return {redis.acl_check_cmd(${tokens}), redis.pcall(${tokens})}`;
  const scriptIdentity = { user: 'app', permissions: encoded };
  const request = { ...commandRequest(command('eval', script, 0)), scriptIdentity };
  expect(plain(filled(['app:1', 'other']).execute(request))).toEqual(
    isAllowed ? [1, expect.any(Array)] : [null, expect.stringMatching(/^-ERR ACL failure/)],
  );
});

it('ends a group before a member that lists keys after a write', () => {
  const count = encodeExec({ watched: [], commands: [command('dbsize')] }, 0);
  const group = groupRequest([count, command('set', 'b', 'v'), count].map(toRequest));
  const { result } = execute(filled(['a']), group, 0, SHORT_BUDGET);
  expect(result).toEqual({ memberResults: [[1], 'OK'] });
});
