import { beforeEach, describe, expect, it, vi } from 'vitest';
import { encodeExec } from '../../../src/kv/commands/transaction.js';
import { BufferedTxn } from '../../../src/kv/execution/buffered-txn.js';
import { OVER_BUDGET, SHORT_BUDGET, SHORT_STEPS } from '../../../src/kv/handler/budget.js';
import { toRequest } from '../../../src/kv/request.js';
import { withInterpreter } from '../../../src/kv/scripting/interpreter.js';
import {
  command,
  longBudget,
  MemoryKeyspace,
  plain,
  type Token,
} from '../support/memory-keyspace.js';

let keyspace: MemoryKeyspace;
const run = (script: string, ...args: Token[]): unknown => keyspace.run('eval', script, 0, ...args);
const currentInterpreter = (): unknown =>
  withInterpreter(
    new BufferedTxn(keyspace, 0),
    () => undefined,
    (interpreter) => interpreter,
  );

beforeEach(() => {
  keyspace = new MemoryKeyspace();
});

function expectAbort(script: string, reason: RegExp): void {
  expect(run(`redis.call('set', 'k', 'v') ${script}`)).toMatch(reason);
  expect(run("return redis.call('exists', 'k')")).toBe(0);
}

describe('isolation', () => {
  it.each([
    'io',
    'debug',
    'package',
    'require',
    'module',
    'dofile',
    'loadfile',
    'print',
    'getfenv',
    'setfenv',
    'newproxy',
  ])('hides %s, also from loaded chunks and coroutines', (name) => {
    const hidden = `nonexistent global variable '${name}'`;
    expect(run(`return ${name}`)).toContain(hidden);
    expect(
      run(`return coroutine.wrap(function() return loadstring('return ${name}')() end)()`),
    ).toContain(hidden);
  });

  it('has only a metered clock in the os library', () => {
    for (const name of 'date execute exit getenv remove rename setlocale time tmpname'.split(' '))
      expect(run(`return type(os.${name})`)).toBe('nil');
    expect(run('os.clock = nil')).toContain('readonly table');
    expect(run('local t = os.clock() while os.clock() - t < 0.001 do end return 1')).toBe(1);
  });

  it('rejects bytecode', () => {
    const bytecode = run('return string.dump(function() return 7 end)') as string;
    expect(bytecode.slice(0, 4)).toBe('\x1bLua');
    expect(run(bytecode)).toMatch(/^-ERR Error compiling/);
    expect(run('return type((loadstring(ARGV[1])))', bytecode)).toBe('nil');
    expect(run('return type((load(function() return table.remove(ARGV) end)))', bytecode)).toBe(
      'nil',
    );
  });

  it.each([
    'x = 1',
    'redis = nil',
    'redis.call = nil',
    "rawset(_G, 'x', 1)",
    'table.insert(math, 1)',
    'setmetatable(_G, {})',
    "getmetatable('').__index = nil",
    "getmetatable('').__index.len = nil",
    "rawget(_G, 'string').len = nil",
  ])('rejects a change to shared state: %s', (script) => {
    expect(run(script)).toMatch(/readonly table|protected metatable/);
  });

  it('resets settings for each script', () => {
    expect(
      run(
        "redis.setresp(3) redis.call('select', 1) cjson.encode_number_precision(1) return redis.call('set', 'k', cjson.encode(1.26))",
      ),
    ).toBe('OK');
    expect(run("return {type(redis.call('get', 'k')), cjson.encode(1.26)}")).toEqual([
      'boolean',
      '1.26',
    ]);
  });

  it('cannot reach the hidden database or nest scripts', () => {
    expect(run("redis.call('select', 255)")).toMatch(/out of range/);
    expect(run("redis.call('rkv.exec', 0, 255, 'get', 1, 'k')")).toMatch(/not allowed/);
    expect(run("redis.call('eval', 'return 1', 0)")).toMatch(/not allowed/);
  });
});

describe('values', () => {
  it('passes every byte through arguments, commands and the source', () => {
    const bytes = String.fromCharCode(...Array(256).keys()).repeat(300);
    expect(run("redis.call('set', 'k\0', ARGV[1]) return redis.call('get', 'k\\0')", bytes)).toBe(
      bytes,
    );
    expect(keyspace.run('exists', 'k')).toBe(0);
  });

  it('keeps integers beyond 32 bits and 14 digits', () => {
    expect(run("return string.format('%d', 1700000000000)")).toBe('1700000000000');
    expect(run("return redis.call('echo', 1700000000123*4096+1)")).toBe('6963200000503809');
  });

  it.each([
    ["('hello'):sub(2, 2^53)", 'ello'],
    ["('hello'):sub(-2^53, 2)", 'he'],
    ["('hello'):sub(1, 0/0)", ''],
    ['select(2, pcall(table.concat, {}, "", 0/0))', expect.stringContaining('index -2147483648')],
    ["select('#', unpack({1}, 0/0, 0/0))", 1],
    ["('%c%c%c'):format(65, 2^31, 2^32 + 66)", 'A'],
  ])('converts the number in %s to an integer', (expression, expected) => {
    expect(run(`return ${expression}`)).toEqual(expected);
  });

  it('reports wall-clock time', () => {
    keyspace.wallOffsetMs = 1234;
    expect(run("return redis.call('time')")).toEqual(['1800000001', '234000']);
  });
});

describe('redis.log', () => {
  const logged = (script: string): string[] =>
    (keyspace.resultOf(command('eval', script, 0)).messages ?? []).map(
      ([, , text, level]) => `${level} ${plain(text)}`,
    );

  it('joins the strings and numbers of notices and warnings', () => {
    const script = "for level = 0, 3 do redis.log(level, 'a', {}, 1.5) end";
    expect(logged(script)).toEqual(['info a 1.5', 'warn a 1.5']);
  });

  it('limits the number and size of the lines', () => {
    expect(logged("for i = 1, 1000 do redis.log(3, '') end")).toHaveLength(256);
    expect(logged("redis.log(3, ('x'):rep(2e4))")).toEqual([`warn ${'x'.repeat(16 * 1024)}`]);
  });
});

describe('limits', () => {
  beforeEach(() => {
    keyspace.budget = longBudget({ steps: 2 * SHORT_STEPS });
  });

  it.each([
    'while true do end',
    'while true do pcall(function() while true do end end) end',
    'xpcall(error, function() while true do end end)',
    'coroutine.resume(coroutine.create(function() while true do end end))',
    "string.find(string.rep('a', 200), string.rep('.-', 12) .. 'b')",
    "string.rep('', 2^31 - 1)",
    'table.insert({}, -2^31 + 1, 1)',
    'while true do pcall(error) end',
    "while true do redis.pcall('incr', 'n') end",
    "while true do redis.pcall('xgroup', 'setid', 'n', 'g', 0, 'bad') end",
    "while true do string.format('%d %g', 2^40, 1e300) end",
    "while true do struct.unpack('d', struct.pack('d', 1)) end",
    'while true do cjson.decode(\'{"a":[1.5,"b"]}\') end',
    'local t = {} for i = 1, 2e5 do t[i] = {} end while true do collectgarbage() end',
    'local t = {1.5} for i = 1, 40 do t = {t, t} end cjson.encode(t)',
    'local t = {1.5} for i = 2, 9 do t[i] = t end cmsgpack.pack(t)',
    'local t = {} t[1] = t t[2] = t return t',
    "local p = ('[a]'):rep(4e4) while true do redis.acl_check_cmd('keys', p) end",
  ])('stops %s', (script) => expectAbort(script, /^-ERR time limit/));

  it.each([
    ['line breaks in errors', "local s = ('\\n'):rep(2^15) for i = 1, 100 do t[i] = {err = s} end"],
    [
      'line breaks in statuses',
      "local s = ('\\r'):rep(2^15) for i = 1, 100 do t[i] = {ok = s} end",
    ],
  ])('charges for replacing %s', (_, fill) => {
    expectAbort(`local t = {} ${fill} return t`, /time limit/);
  });

  it.each([
    "pcall(function() local s = 'x' while true do s = s .. s end end)",
    "local t = {('x'):rep(1e5)} for i = 1, 40 do t = {t, t} end return t",
    'local t = {1} for i = 1, 40 do t = {t, t} end pcall(cjson.encode, t)',
    "local t = {('x'):rep(1e5)} for i = 2, 9 do t[i] = t end pcall(cmsgpack.pack, t)",
    "local s = ('x'):rep(1e5) while true do redis.pcall('hset', 'h', 'f', s) end",
    "for i = 1, 1e9 do redis.pcall('exists', i) end",
  ])('limits the memory of %s', (script) => {
    keyspace.budget = longBudget({ bytes: 4 * 2 ** 20 });
    expectAbort(script, /^-ERR memory limit/);
  });

  it.each(['cjson.encode', 'cmsgpack.pack'])(
    'reserves the buffer of %s before it doubles',
    (encode) => {
      const MIB = 2 ** 20;
      let largest = 0;
      const allocate = (bytes: number) => {
        largest = Math.max(largest, bytes);
      };
      keyspace.budget = { ...longBudget({ bytes: 40 * MIB }), allocate };
      const script = `local s, t = ('x'):rep(2^20), {} for i = 1, 99 do t[i] = s end ${encode}(t)`;
      expectAbort(script, /^-ERR memory limit/);
      expect(largest).toBeGreaterThanOrEqual(32 * MIB);
    },
  );

  it('leaves the event loop for more memory', () => {
    const script = "local s = 'x' for i = 1, 26 do s = s .. s end return #s";
    keyspace.budget = { ...SHORT_BUDGET, steps: Infinity };
    expect(() => run(script)).toThrow(OVER_BUDGET);
    keyspace.budget = longBudget();
    expect(run(script)).toBe(2 ** 26);
  });

  it('does not count the values that a script has overwritten', () => {
    keyspace.budget = longBudget({ bytes: 4 * 2 ** 20 });
    const script = `local s = ('x'):rep(1e5)
      for i = 1, 100 do redis.call('del', 'h') redis.call('hset', 'h', 'f', s) redis.call('set', 'k', s) end
      return 1`;
    expect(run(script)).toBe(1);
  });

  it.each(["_, at = struct.unpack('b', s, at)", 'at = cmsgpack.unpack_one(s, at)'])(
    'does not copy the whole string for %s',
    (step) => {
      const script = `local s, at, _ = ARGV[1], 1 for i = 1, 1000 do ${step} end return at`;
      expect(run(script, '\x01'.repeat(1e6))).toBe(1001);
    },
  );

  it('replaces an interpreter whose native stack overflowed', () => {
    const before = currentInterpreter();
    expectAbort("pcall(string.find, ('a'):rep(3e5), ('a?'):rep(3e5))", /script was aborted/);
    expect(currentInterpreter() === before).toBe(false);
  });

  it('shares one budget among the scripts of a transaction', () => {
    const busy = command('eval', "for i = 1, 1e6 do end return redis.call('incr', 'n')", 0);
    expect(keyspace.run('eval', ...busy.args)).toBe(1);
    expect(
      plain(keyspace.execute(encodeExec({ watched: [], commands: Array(500).fill(busy) }, 0))),
    ).toMatch(/time limit/);
    expect(keyspace.run('get', 'n')).toBe('1');
  });

  it.each([
    ['unpack({1}, 0, 2147483647)', /too many results to unpack/],
    ['unpack({1}, -2^31, 2^31 - 1)', /too many results to unpack/],
    ['local function f() return 1 + f() end f()', /stack overflow/],
    ['assert(pcall(coroutine.yield))', /attempt to yield/],
    ["cjson.decode(('['):rep(1e5))", /too many nested/],
    ["cmsgpack.unpack(('\\145'):rep(1e5))", /stack overflow/],
    ["cmsgpack.unpack(('\\1'):rep(1e5))", /stack overflow/],
    ["error('plain')", /plain/],
    ['error({})', /unknown error/],
  ])('treats %s as an ordinary error, which keeps earlier writes', (script, message) => {
    expect(run(`redis.call('set', 'k', 'v') ${script}`)).toMatch(message);
    expect(keyspace.run('get', 'k')).toBe('v');
  });
});

describe('an interrupted attempt', () => {
  it.each([
    ["redis.call('get', 'k')", true],
    ["redis.pcall('get', 'k') return 1", true],
    ["pcall(redis.call, 'get', 'k') return 1", true],
    ["while true do pcall(redis.call, 'get', 'k') end", false],
  ])('cannot be hidden by %s', (script, keepsInterpreter) => {
    const before = currentInterpreter();
    const cacheMiss = new Error('cache miss');
    const read = vi.spyOn(keyspace, 'meta').mockImplementation(() => {
      throw cacheMiss;
    });
    expect(() => run(script)).toThrow(cacheMiss);
    expect(read).toHaveBeenCalledOnce();
    expect(currentInterpreter() === before).toBe(keepsInterpreter);
  });

  it('draws the same random numbers when it is rerun', () => {
    const draw = (seed: number) =>
      new BufferedTxn(keyspace, seed).run(toRequest(command('eval', 'return math.random(1e9)', 0)))
        .reply;
    expect(draw(1)).toBe(draw(1));
    expect(draw(1)).not.toBe(draw(2));
  });
});
