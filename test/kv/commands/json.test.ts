/** Expected replies follow Redis's documentation. Parsing and paths are tested in test/kv/json. */
import { describe, expect, it } from 'vitest';
import { parseEventFlags } from '../../../src/api/keyspace-events.js';
import { MAX_VALUE_BYTES } from '../../../src/api/limits.js';
import { replyByProtocol } from '../../../src/api/reply.js';
import { normalizeCommand } from '../../../src/kv/commands/table.js';
import { mutationBytes } from '../../../src/kv/entry/mutation.js';
import { BufferedTxn } from '../../../src/kv/execution/buffered-txn.js';
import { OVER_BUDGET } from '../../../src/kv/handler/budget.js';
import { ReplyStream } from '../../../src/kv/handler/reply-stream.js';
import { writeDocument } from '../../../src/kv/types/json.js';
import { command, longBudget, MemoryKeyspace, plain } from '../support/memory-keyspace.js';
import { messagesOf } from '../support/notifications.js';

/** Has the document `k` and the string `text`. */
function keyspaceWith(document: string): MemoryKeyspace {
  const keyspace = new MemoryKeyspace();
  const { budget } = keyspace;
  keyspace.budget = longBudget();
  keyspace.run('set', 'text', '{}');
  expect(keyspace.run('json.set', 'k', '$', document)).toBe('OK');
  keyspace.budget = budget;
  return keyspace;
}

/** A reply that depends on the protocol appears as `[resp2, resp3]`. */
const run = (keyspace: MemoryKeyspace, line: string): unknown =>
  plain(keyspace.execute(normalizeCommand(command(...(line.split(' ') as [string])))));

const error = (text: string) => expect.stringMatching(new RegExp(`^-.*${text}`));
const NO_KEY = error("key that doesn't exist");
const NO_PATH = error('does not exist');

const MIXED = '{"n":4,"f":1.5,"s":"h\xc3\xa9\\n","b":true,"a":[7,8,7],"o":{"n":5,"z":null}}';

it.each([
  'GET k FORMAT STRING $.a',
  'GET missing $.a format EXPAND',
  'SET k $ 1 FORMAT JSON',
  'MERGE k $ 1 FORMAT JSON',
  'ARRPOP k FORMAT EXPAND $.a',
  'ARRPOP k $.a 0 FORMAT EXPAND',
])('refuses the unsupported syntax of JSON.%s', (line) => {
  const keyspace = keyspaceWith('{"n":1,"a":[1],"s":""}');
  expect(run(keyspace, `JSON.${line}`)).toEqual(
    error('(syntax|FORMAT option|number of arguments)'),
  );
  expect(run(keyspace, 'JSON.GET k')).toBe('{"n":1,"a":[1],"s":""}');
});

describe('reads', () => {
  it.each<[line: string, reply: unknown]>([
    ['JSON.GET k', MIXED],
    ['JSON.GET k noescape $', `[${MIXED}]`],
    ['JSON.GET k $..n', '[4,5]'],
    ['JSON.GET k ..n', '4'],
    ['JSON.GET k $.a[?(@>7)]', '[8]'],
    ['JSON.GET k $.x', '[]'],
    ['JSON.GET k .\xc3\xa9', "-ERR Path '$.\xc3\xa9' does not exist"],
    ['JSON.GET k .n a[1] .n', '{".n":4,"a[1]":8}'],
    ['JSON.GET k .n $["x"]', '{".n":[4],"$[\\"x\\"]":[]}'],
    ['JSON.GET k .n .x', NO_PATH],
    ['JSON.GET k INDENT > .o NEWLINE | SPACE _', '{|>"n":_5,|>"z":_null|}'],
    ['JSON.GET k INDENT', error('syntax')],
    ['JSON.GET missing $', null],
    ['JSON.MGET k missing text k $..n', ['[4,5]', null, null, '[4,5]']],
    ['JSON.MGET k .n', ['4']],
    ['JSON.MGET k .x', [null]],
    ['JSON.TYPE k', ['object', ['object']]],
    ['JSON.TYPE k $.f', [['number'], [['number']]]],
    ['JSON.TYPE k .x', [null, [null]]],
    ['JSON.TYPE missing $', [null, [null]]],
    ['JSON.STRLEN k $.*', [null, null, 4, null, null, null]],
    ['JSON.STRLEN k .s', 4],
    ['JSON.STRLEN k .n', error('expected string but found integer')],
    ['JSON.STRLEN k .x', NO_PATH],
    ['JSON.STRLEN missing', null],
    ['JSON.STRLEN missing $', NO_KEY],
    ['JSON.ARRLEN k $.*', [null, null, null, null, 3, null]],
    ['JSON.ARRLEN k .a', 3],
    ['JSON.ARRLEN k .a surplus', 3],
    ['JSON.OBJLEN k', 6],
    ['JSON.OBJLEN k .x', null],
    ['JSON.OBJLEN k $.x', []],
    ['JSON.OBJKEYS k .o', ['n', 'z']],
    ['JSON.OBJKEYS k $["a","o"]', [null, ['n', 'z']]],
    ['JSON.ARRINDEX k $["a","o"] 8', [1, null]],
    ['JSON.ARRINDEX k .a 8.0', -1],
    ['JSON.ARRINDEX k .a 7 1', 2],
    ['JSON.ARRINDEX k .a 7 -2 0', 2],
    ['JSON.ARRINDEX k .a 7 1 -1', -1],
    ['JSON.ARRINDEX k .a 7 50 90', 2],
    ['JSON.ARRINDEX missing . 7', NO_KEY],
    ['JSON.RESP k .o', ['{', 'n', 5, 'z', null]],
    ['JSON.RESP k $["f","s","b","a"]', [1.5, 'h\xc3\xa9\n', 'true', ['[', 7, 8, 7]]],
    ['JSON.RESP missing', null],
    ['JSON.DEBUG MEMORY k', MIXED.length],
    ['JSON.DEBUG MEMORY k $', [MIXED.length]],
    ['JSON.DEBUG MEMORY text', error('WRONGTYPE')],
    ['JSON.DEBUG MEMORY k $.a', [7]],
    ['JSON.DEBUG MEMORY missing', 0],
    ['JSON.DEBUG MEMORY missing $', []],
    ['JSON.GET text', error('WRONGTYPE')],
    ['GET k', error('WRONGTYPE')],
    ['LLEN k', error('WRONGTYPE')],
    ['TYPE k', 'ReJSON-RL'],
    ['SCAN 0 TYPE rejson-RL', ['0', ['k']]],
  ])('%s', (line, reply) => {
    expect(run(keyspaceWith(MIXED), line)).toEqual(reply);
  });
});

describe('writes', () => {
  const MAX = 2n ** 63n - 1n;
  // biome-ignore format: one case per row. Without a document at its end, nothing may be written.
  const CASES: [before: string, line: string, reply: unknown, after?: string | null][] = [
    ['1', 'JSON.SET k . [2] XX FPHA fp32', 'OK', '[2]'],
    ['1', 'JSON.SET k $ 2 NX', null],
    ['1', 'JSON.SET k $ 2 NX XX', error('syntax')],
    ['1', 'JSON.SET k $ {', error('line 1 column')],
    ['1', 'JSON.SET missing $ 2 XX', null],
    ['1', 'JSON.SET missing $.a 2', error('created at the root')],
    ['1', 'JSON.SET text $ 2', error('WRONGTYPE')],
    ['{"b":1}', 'JSON.SET k $.a 2 NX', 'OK', '{"b":1,"a":2}'],
    ['{"b":1}', 'JSON.SET k $.b 2 NX', null],
    ['{"b":1}', 'JSON.SET k $.a 2 XX', null],
    ['{"b":1}', 'JSON.SET k $.x.y 2', null],
    ['{"b":1}', 'JSON.SET k $..x 2', error('wrong static path')],
    ['{"a":{"a":1},"b":{"a":2}}', 'JSON.SET k $..a 0', 'OK', '{"a":0,"b":{"a":0}}'],
    ['[1]', 'JSON.SET k $[1] 2', error('index out of range')],
    ['{"a":1}', 'JSON.MSET k $.b 2 k $.c 3 k .a 4', 'OK', '{"a":4,"b":2,"c":3}'],
    ['[{"a":1,"b":1}]', 'JSON.MSET k $[?(@.a==1)].a 20 k $[?(@.a==1)].b 3', 'OK', '[{"a":20,"b":3}]'],
    ['{"a":1}', 'JSON.MSET k $ {"b":2,"a":3} k $.a 4', 'OK', '{"b":2,"a":4}'],
    ['{"a":1}', 'JSON.MSET k $ [2] k $.a 3 k $.b 4', null, '[2]'],
    ['{}', 'JSON.MSET k $.a {} k $.a.b 1 k $.a 2', null, '{"a":{}}'],
    ['[{}]', 'JSON.MSET k $ [{"x":1},{}] k $[-1].x 2', null, '[{"x":1},{}]'],
    ['1', 'JSON.MSET k $ 2 missing $.a 2', error('created at the root')],
    ['1', 'JSON.MSET k $ 2 k', error('wrong number')],
    ['{"a":1,"b":{"c":2}}', 'JSON.MERGE k $ {"a":null,"b":{"d":3}}', 'OK', '{"b":{"c":2,"d":3}}'],
    ['{"a":1}', 'JSON.MERGE k $.b [2]', 'OK', '{"a":1,"b":[2]}'],
    ['{"a":1}', 'JSON.MERGE k $.a null', 'OK', '{"a":null}'],
    ['{"a":1}', 'JSON.MERGE k $ {}', 'OK', '{"a":1}'],
    ['[[1],[2,3],4]', 'JSON.DEL k $..[0]', 2, '[[3],4]'],
    ['{"a":1}', 'JSON.DEL k $.a', 1, null],
    ['{}', 'JSON.DEL k $.a', 0],
    ['1', 'JSON.FORGET k', 1, null],
    ['1', 'JSON.DEL missing', 0],
    ['1', 'JSON.DEL text', error('WRONGTYPE')],
    ['[[1],{"a":2},2.5,10,"s",true,0,[]]', 'JSON.CLEAR k $..*', 4, '[[],{},0,0,"s",true,0,[]]'],
    ['{"a":1}', 'JSON.CLEAR k', 1, '{}'],
    ['0.0', 'JSON.CLEAR k', 0],
    ['1', 'JSON.CLEAR missing', NO_KEY],
    ['[true,1,false]', 'JSON.TOGGLE k $.*', [0, null, 1], '[false,1,true]'],
    ['true', 'JSON.TOGGLE k .', 'false', 'false'],
    ['1', 'JSON.TOGGLE k .', error('not a bool')],
    ['[1,"s",1.0]', 'JSON.NUMINCRBY k $.* 2', ['[3,null,3.0]', [3, null, 3]], '[3,"s",3.0]'],
    ['[1,2,"s"]', 'JSON.NUMINCRBY k .* 0.5', ['2.5', [1.5, 2.5, null]], '[1.5,2.5,"s"]'],
    ['[1]', 'JSON.NUMINCRBY k $[0,0] 1', ['[2,2]', [2, 2]], '[2]'],
    ['"s"', 'JSON.NUMINCRBY k . 1', NO_PATH],
    [`${MAX - 1n}`, 'JSON.NUMINCRBY k . 1', [`${MAX}`, [MAX]], `${MAX}`],
    [`${MAX + 1n}`, 'JSON.NUMINCRBY k . 1', [`${MAX + 2n}`, [2 ** 63]], `${MAX + 2n}`],
    [`[1,${MAX}]`, 'JSON.NUMINCRBY k $.* 1', error('overflow')],
    ['1', 'JSON.NUMINCRBY k $ "1"', error('bad input number')],
    ['1', 'JSON.NUMINCRBY missing $ 1', NO_KEY],
    ['4', 'JSON.NUMMULTBY k $ 0.5', ['[2.0]', [2]], '2.0'],
    ['1e300', 'JSON.NUMMULTBY k $ 1e300', error('not a number')],
    ['3', 'JSON.NUMPOWBY k . 4', ['81', [81]], '81'],
    ['-1', `JSON.NUMPOWBY k . ${MAX}`, ['-1', [-1]], '-1'],
    ['2', `JSON.NUMPOWBY k . ${MAX}`, error('overflow')],
    ['["a",1]', 'JSON.STRAPPEND k $.* "\\u00e9\\""', [4, null], '["a\xc3\xa9\\"",1]'],
    ['"a"', 'JSON.STRAPPEND k "b"', 2, '"ab"'],
    ['"a"', 'JSON.STRAPPEND k $ 1', error('expected string')],
    ['[[[]],1]', 'JSON.ARRAPPEND k $..* 2 {}', [3, null, 2], '[[[2,{}],2,{}],1]'],
    ['[]', 'JSON.ARRAPPEND k . 1 nope', error('line 1 column')],
    ['{}', 'JSON.ARRAPPEND k . 1', error('not an array')],
    ['{}', 'JSON.ARRAPPEND k $ 1', [null]],
    ['[1,2]', 'JSON.ARRINSERT k . -1 8 9', 4, '[1,8,9,2]'],
    ['[1,2]', 'JSON.ARRINSERT k $ 2 9', [3], '[1,2,9]'],
    ['[[1,2],[1]]', 'JSON.ARRINSERT k $.* -2 9', error('out of bounds')],
    ['[1,"s"]', 'JSON.ARRPOP k', '"s"', '[1]'],
    ['[[1,2],[],3,[4]]', 'JSON.ARRPOP k $.* 9', ['2', null, null, '4'], '[[1],[],3,[]]'],
    ['[1,2]', 'JSON.ARRPOP k . -9', '1', '[2]'],
    ['[1]', 'JSON.ARRPOP k', '1', '[]'],
    ['[]', 'JSON.ARRPOP k', null],
    ['[1,2,3,4]', 'JSON.ARRTRIM k $ 1 -2', [2], '[2,3]'],
    ['[1,2,3,4]', 'JSON.ARRTRIM k . -1 99', 1, '[4]'],
    ['[1,2]', 'JSON.ARRTRIM k . 2 9', 0, '[]'],
    ['[1,2]', 'JSON.ARRTRIM k . 1 0', 0, '[]'],
  ];

  it.each(CASES)('%s: %s', (...[before, line, reply, after]) => {
    const keyspace = keyspaceWith(before);
    keyspace.run('expire', 'k', 60);
    expect(run(keyspace, line)).toEqual(reply);
    if (after === undefined) expect(keyspace.mutations).toEqual([]);
    else expect(keyspace.run('json.get', 'k')).toBe(after);
    expect(keyspace.run('ttl', 'k')).toBe(after === null ? -2 : 60);
  });

  it('reports each change as a module event', () => {
    for (const [before, line, , after] of CASES) {
      const keyspace = keyspaceWith(before);
      keyspace.keyspaceEvents = parseEventFlags('Kd')!;
      const tokens = line.split(' ');
      const event = tokens[0]!.toLowerCase().replace('forget', 'del');
      const expected = after === undefined ? [] : [`__keyspace@0__:k ${event}`];
      expect([...new Set(messagesOf(keyspace, tokens))], line).toEqual(expected);
    }
  });

  it('reports a document as new after a script has deleted it', () => {
    const keyspace = keyspaceWith('1');
    keyspace.keyspaceEvents = parseEventFlags('KAn')!;
    const script = "redis.call('json.del', 'k') redis.call('json.set', 'k', '$', '2')";
    const events = messagesOf(keyspace, ['eval', script, '0']).map((each) => each.split(' ')[1]);
    expect(events).toEqual(['json.del', 'new', 'json.set']);
  });
});

it('preserves a document through updates, COPY, RENAME, DUMP and RESTORE', () => {
  const document = '{"2":1.0,"1":-9223372036854775807,"__proto__":{"x":1}}';
  const keyspace = keyspaceWith(document);
  for (const line of ['JSON.SET k $.y 1', 'JSON.DEL k $.y', 'COPY k a', 'RENAME a b'])
    run(keyspace, line);
  keyspace.run('restore', 'c', 0, keyspace.run('dump', 'b') as string);
  expect(keyspace.run('json.get', 'c')).toBe(document);
});

it('continues past a document that a coordinator has not fetched yet', () => {
  const keyspace = keyspaceWith(`["${'x'.repeat(10_000)}"]`);
  keyspace.page = () => ({ kind: 'value', version: 0, value: Buffer.alloc(0) });
  for (const line of ['JSON.MSET k $[0] 1 k $.* 2', 'JSON.ARRAPPEND k . 1'])
    expect(run(keyspace, line)).toBeNull();
});

describe('scripts', () => {
  it.each([
    [2, '2'],
    [3, [2]],
  ])('get the RESP%i reply', (protocol, reply) => {
    const script = `redis.setresp(${protocol}) return redis.call('json.numincrby', 'k', '.', 1)`;
    expect(keyspaceWith('1').run('eval', script, 0)).toEqual(reply);
  });

  it('roll back only the command that failed', () => {
    const script = `redis.call('json.set', 'k', '$', '2')
      redis.pcall('json.mset', 'k', '$', '3', 'text', '$', '3')`;
    const keyspace = keyspaceWith('1');
    keyspace.run('eval', script, 0);
    expect(keyspace.run('json.get', 'k')).toBe('2');
  });

  it('replicate only the last version of a document', () => {
    const keyspace = keyspaceWith(`[0,"${'x'.repeat(10_000)}"]`);
    keyspace.run('eval', "for i = 1, 50 do redis.call('json.numincrby', 'k', '$[0]', 1) end", 0);
    expect(mutationBytes(keyspace.mutations[0]!)).toBeLessThan(11_000);
    expect(keyspace.run('json.get', 'k', '[0]')).toBe('50');
  });

  it('learn that a module is unsupported', () => {
    const reply = new MemoryKeyspace().run('eval', "redis.call('BF.ADD', 'k', 'x')", 0);
    expect(reply).toEqual(error('Bloom filters are unsupported'));
  });
});

describe('limits', () => {
  it('allows the size of a list element', () => {
    const txn = new BufferedTxn(new MemoryKeyspace(), 0, longBudget());
    const key = txn.key(Buffer.from('k'));
    const write = (bytes: number) => writeDocument(key, Buffer.from(`"${'x'.repeat(bytes - 2)}"`));
    write(MAX_VALUE_BYTES);
    expect(() => write(MAX_VALUE_BYTES + 1)).toThrow('document exceeds the limit');
    expect(key.elementBytes).toBe(MAX_VALUE_BYTES);
  });

  it('counts the depth of a new value from the root', () => {
    const nested = (depth: number) => '['.repeat(depth) + ']'.repeat(depth);
    for (const start of ['SET k $.a[0]', 'MERGE k $.o.x', 'ARRAPPEND k .a', 'ARRINSERT k .a 0']) {
      const keyspace = keyspaceWith('{"a":[1],"o":{}}');
      expect(run(keyspace, `JSON.${start} ${nested(127)}`)).toEqual(error('recursion limit'));
      run(keyspace, `JSON.${start} ${nested(126)}`);
      expect(keyspace.run('json.get', 'k')).toContain(nested(126));
    }
  });

  it('refuses a reply that is too deep, also in a transaction', () => {
    const keyspace = keyspaceWith('['.repeat(128) + ']'.repeat(128));
    for (const line of ['JSON.RESP k $', 'RKV.EXEC 0 0 json.resp 2 k $'])
      expect(run(keyspace, line)).toEqual(error('reply would exceed'));
  });

  it.each(['JSON.RESP k', 'JSON.TYPE k $.*', 'JSON.NUMINCRBY k $.* 1', 'JSON.CLEAR k $.*'])(
    '%s leaves the event loop for many values',
    (line) => {
      const keyspace = keyspaceWith(JSON.stringify(Array(50_000).fill(1)));
      expect(() => run(keyspace, line)).toThrow(OVER_BUDGET);
    },
  );

  it('does not divide a reply that depends on the protocol', () => {
    const reply = replyByProtocol(Buffer.alloc(1024 * 1024), []);
    expect(new ReplyStream(() => expect.unreachable()).divide(reply)).toBe(reply);
  });
});
