/**
 * The published vulnerabilities of Lua 5.1 and of Redis's scripting. Each attack must end in a reply
 * or a Lua error and leave the interpreter usable; a trap would mean that memory was corrupted.
 *
 * Those in features that rkv lacks have no test: CVE-2021-32672 (the debugger) and CVE-2026-23631
 * (a full sync while a script yields to the event loop).
 */
import { beforeEach, expect, it } from 'vitest';
import { longBudget, MemoryKeyspace, type Token } from '../support/memory-keyspace.js';

let keyspace: MemoryKeyspace;
const run = (script: string, ...args: Token[]): unknown => keyspace.run('eval', script, 0, ...args);
const names = (count: number): string => Array.from({ length: count }, (_, i) => `p${i}`).join();

beforeEach(() => {
  keyspace = new MemoryKeyspace();
  keyspace.budget = longBudget({ bytes: 2 ** 26 });
});

it.each([
  ['uses ...', 'local n = select("#", ...)'],
  ['uses the arg table', 'local n = arg.n'],
])('CVE-2014-5461: a vararg function with many parameters that %s', (_, body) => {
  for (const count of [30, 100, 190]) {
    // The strings are allocated right after the stacks of the coroutines.
    const script = `
      local function f(${names(count)}, ...) ${body} return n end
      local threads, canaries = {}, {}
      for i = 1, 200 do
        threads[i], canaries[i] = coroutine.wrap(f), ('x'):rep(4000) .. i
      end
      for i = 1, 200 do assert(threads[i]() == 0) end
      collectgarbage()
      for i = 1, 200 do assert(canaries[i] == ('x'):rep(4000) .. i) end
      return 'intact'`;
    expect(run(script)).toBe('intact');
  }
});

it.each<[string, string, RegExp]>([
  [
    'CVE-2015-4335: bytecode',
    'assert(loadstring(string.dump(function() end)))',
    /unexpected symbol/,
  ],
  ['CVE-2015-8080: a size in struct', "struct.pack('>I2147483648', '10')", /size overflow/],
  ['CVE-2020-14147: the same, wrapped around', "struct.pack('I4294967297', 1)", /size overflow/],
  ['CVE-2018-11219: a negative offset', "struct.unpack('f', 'abcd', -4)", /must be 1 or greater/],
  ['CVE-2018-11219: a huge offset', "struct.unpack('f', 'abcd', 2^63)", /too short/],
  ['CVE-2018-11219: a huge length', "struct.unpack('bc0', '\\255abc')", /too short/],
  ['CVE-2018-11218: many results', "cmsgpack.unpack(('\\1'):rep(9000))", /stack overflow/],
  ['CVE-2022-24834: a huge string', "cmsgpack.unpack('\\219\\255\\255\\255\\255')", /Missing/],
  ['CVE-2022-24834: a huge array', "cmsgpack.unpack('\\221\\255\\255\\255\\255')", /Missing/],
  ['CVE-2022-0543: package.loadlib', "package.loadlib('liblua5.1.so.0', 'f')", /nonexistent/],
  ['CVE-2020-24370: debug.getlocal', 'debug.getlocal(3, 2^31)', /nonexistent/],
  ['CVE-2022-24735: a replaced function', "rawset(redis, 'call', error)", /readonly table/],
  ['CVE-2022-24736: a trapped global', 'setmetatable(_G, {__index = error})', /protected/],
  ['CVE-2024-46981: a finalizer', 'getmetatable(newproxy(true)).__gc = error', /nonexistent/],
  ['CVE-2025-46818: an environment', 'setfenv(0, {})', /nonexistent/],
  ['CVE-2025-46818: a basic type', "getmetatable('').__index.rep = error", /readonly table/],
  ['CVE-2025-46818: null', 'setmetatable(cjson.null, {})', /table expected/],
  ['CVE-2025-46817: a wide range', 'unpack({1}, -2, 2^31 - 1)', /too many results/],
  // C converts NaN to the lowest integer.
  ['CVE-2025-46817: NaN', 'unpack({1}, 0/0, 1)', /too many results/],
  ['CVE-2025-46817: NaN as text', "unpack({1}, 'nan')", /too many results/],
  ['CVE-2025-46817: the lowest index', 'unpack({1}, -2^31, 0)', /too many results/],
  [
    'CVE-2021-43519: nested coroutines',
    'local function f() assert(select(2, assert(pcall(coroutine.wrap(f))))) end f()',
    /stack overflow/,
  ],
  ['deeply nested source', "assert(loadstring('return ' .. ('('):rep(1e4)))", /syntax levels/],
])('%s is an ordinary error', (_, script, message) => {
  const reply = run(script);
  expect(reply).toMatch(message);
  expect(reply).toMatch(/ script: [\da-f]{40}/);
});

it.each<[string, string, unknown]>([
  [
    'CVE-2018-11218: many arguments',
    'local t = {} for i = 1, 7000 do t[i] = 1 end return #cmsgpack.pack(unpack(t))',
    7000,
  ],
  [
    'CVE-2021-32626: many arguments and results',
    `local t = {} for i = 1, 7000 do t[i] = i end
     return coroutine.wrap(function()
       redis.call('rpush', 'list', unpack(t))
       return #redis.call('lrange', 'list', 0, -1)
     end)()`,
    7000,
  ],
  ['CVE-2024-31449: the lowest width', 'return bit.tohex(65535, -2^31)', '0000FFFF'],
  [
    'CVE-2025-46819: a long bracket',
    "local level = ('='):rep(1e5) return loadstring('return [' .. level .. '[a]' .. level .. ']')()",
    'a',
  ],
  [
    'CVE-2025-49844: a collection while parsing',
    `local calls, kept = 0, {}
     local chunk = load(function()
       calls = calls + 1
       collectgarbage()
       for i = 1, 100 do kept[#kept + 1] = ('%06d'):format(#kept) end
       if calls > 1 then return nil end
     end)
     return {calls, string.dump(chunk):match('=%(load%)')}`,
    [1, '=(load)'],
  ],
  [
    'an inconsistent sort order',
    'return type(select(2, pcall(table.sort, {1, 2, 3, 4, 5}, function() return true end)))',
    'string',
  ],
])('%s works', (_, script, expected) => {
  expect(run(script)).toEqual(expected);
});

it('CVE-2021-32626: truncates a deeply nested reply', () => {
  const reply = run('local t = {} for i = 1, 1e4 do t = {map = {k = t}} end return t');
  expect(JSON.stringify(reply)).toContain('reached lua stack limit');
});

it.each([
  ['CVE-2022-24834', 'cjson.encode(s)'],
  ['CVE-2025-46819', "loadstring('return [' .. s)"],
])('%s: hits a limit long before a length overflows', (_, use) => {
  expect(run(`local s = '=' for i = 1, 30 do s = s .. s end ${use}`)).toMatch(/memory limit/);
});
