import { beforeEach, expect, it } from 'vitest';
import { OVER_BUDGET, SHORT_BUDGET, SHORT_STEPS } from '../../../src/kv/handler/budget.js';
import { toRequest } from '../../../src/kv/request.js';
import { command, longBudget, MemoryKeyspace } from '../support/memory-keyspace.js';

let keyspace: MemoryKeyspace;
const load = (code: string) => keyspace.run('function|load', 'replace', `#!lua name=l\n${code}`);

beforeEach(() => {
  keyspace = new MemoryKeyspace();
});

it.each([
  'count = count + 1',
  'increment()',
  'state.count = 1',
  'state.nested[1] = nil',
  'state.nested.added = 1',
  'state = {}',
  "setmetatable(state.nested, {__index = function() return 'changed' end})",
  "state.count = 1 error('failed')",
])('hides from later calls that a function has run %s', (change) => {
  load(`local count, state = 0, {count = 0, nested = {'first'}}
    state.cycle = state
    local function increment() count = count + 1 end
    redis.register_function('change', function() ${change} end)
    redis.register_function('read', function()
      return {count, state.count, state.nested[1], state.nested.added}
    end)`);
  for (let i = 0; i < 2; i++) {
    keyspace.run('fcall', 'change', 0);
    expect(keyspace.run('fcall', 'read', 0)).toEqual([0, 0, 'first']);
  }
});

it('opens a large library on the event loop, and then neither compiles nor runs its code again', () => {
  const body = 'local t = {} for i = 1, 10 do t[i] = args[i] or i end '.repeat(6);
  const functions = Array.from(
    { length: 2000 },
    (_, i) =>
      `redis.register_function('f${i}', function(_, args) ${body} calls = calls + 1 return calls end)`,
  );
  const code = `local calls = 0 ${functions.join('\n')}`;
  expect(() => load(code)).toThrow(OVER_BUDGET);
  keyspace.budget = longBudget();
  expect(load(code)).toBe('l');
  keyspace.budget = SHORT_BUDGET;
  // Another user's interpreter has not seen the library.
  const scriptIdentity = { user: 'other', permissions: null };
  const call = (name: string) =>
    keyspace.execute({ ...toRequest(command('fcall', name, 0)), scriptIdentity });
  expect(call('f0')).toBe(1);
  for (const name of ['f1', 'f1999', 'f1']) {
    expect(call(name)).toBe(1);
    // Without a script cache, the handler reads the source and the definitions from the store.
    expect(keyspace.steps).toBeLessThan(SHORT_STEPS / 10);
  }
});

it('rejects names that differ only in case, and a library over the size limit', () => {
  keyspace.budget = longBudget();
  const register = (name: string) => `redis.register_function('${name}', function() end)`;
  expect(load(register('f') + register('F'))).toMatch(/already exists in the library/);
  expect(load(`${register('f')} --`.padEnd(2 ** 20, 'x'))).toMatch(/exceeds the limit/);
  expect(keyspace.run('function|list')).toEqual([]);
});

it('gives the code of a padded library no more time to run', () => {
  keyspace.budget = longBudget();
  const code = `for i = 1, 2e7 do end redis.register_function('f', function() end) --`;
  expect(JSON.stringify(load(code + 'x'.repeat(1e6)))).toMatch(/FUNCTION LOAD timeout/);
});

it.each([
  "server.register_function('f', function() return server.call('incr', 'k') end)",
  "local api = server api.register_function('f', function() return 1 end)",
  "local server = server server.register_function('f', function() return 1 end)",
  "server.log(server.LOG_DEBUG, '') redis.register_function('f', function() return 1 end)",
])("loads a library that uses Valkey's alias: %s", (code) => {
  expect(load(code)).toBe('l');
  expect(keyspace.run('fcall', 'f', 0)).toBe(1);
});

it("gives Valkey's alias the same abilities as `redis`", () => {
  expect(load("redis.register_function('f', function() return server == redis end)")).toBe('l');
  expect(keyspace.run('fcall', 'f', 0)).toBe(1);
  expect(keyspace.run('eval', 'return server == redis', 0)).toBe(1);
  expect(keyspace.run('eval', 'server.call = nil', 0)).toMatch(/readonly/);
  expect(load("server.call('ping')")).toMatch(/nonexistent/);
});
