import { appendFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { MAX_REQUEST_BYTES } from '../../../src/api/limits.js';
import { type Change, CommandStream } from '../../../src/tools/migrate/command-stream.js';
import { OMISSIONS } from '../../../src/tools/migrate/omissions.js';
import { RecopyNeeded } from '../../../src/tools/migrate/replication.js';
import { SkippedKeys } from '../../../src/tools/migrate/skipped-keys.js';
import { MemoryKeyspace } from '../../kv/support/memory-keyspace.js';
import { temporaryDirectory } from './support.js';

function encode(script: string): Buffer {
  const commands = script.split('; ').map((line) => line.split(' '));
  const toBulk = (word: string) => `$${word.length}\r\n${word}\r\n`;
  return Buffer.from(
    commands.map((words) => `*${words.length}\r\n${words.map(toBulk).join('')}`).join(''),
  );
}

/** Returns a function that adds input and returns the changes that it completes. */
function open({
  slots = '',
  appliedParts = 0,
  keepsEmptyDocuments = false,
  isValkey = false,
  skipped = undefined as SkippedKeys | undefined,
  sourceDatabase = null as number | null,
} = {}) {
  const chunks: Buffer[] = [];
  const stream = new CommandStream(
    {
      commands: { read: () => chunks.shift() ?? null },
      isRedis6: false,
      isValkey,
      keepsEmptyDocuments,
    },
    { slots, replicationId: 'id', offset: 100, database: 0, appliedParts },
    { sourceDatabase, targetDatabase: sourceDatabase && 5 },
    skipped,
  );
  return (bytes: Buffer): Change[] => {
    chunks.push(bytes);
    const changes: Change[] = [];
    for (let change = stream.next(); change; change = stream.next()) changes.push(change);
    return changes;
  };
}

const toText = (changes: Change[]): string =>
  changes
    .flatMap(({ commands }) => commands)
    .map(({ database, name, args }) => [database, name, ...args].join(' '))
    .join('; ');

it('yields a block only when it is complete, wherever the input is cut', () => {
  const bytes = encode('MULTI; INCR a; PUBLISH c m; SELECT 3; INCR b; EXEC');
  for (let cut = 1; cut < bytes.length; cut++) {
    const push = open();
    expect(push(bytes.subarray(0, cut))).toEqual([]);
    const changes = push(Buffer.concat([bytes.subarray(cut), bytes.subarray(0, cut)]));
    expect(changes).toMatchObject([
      { end: { offset: 100 + bytes.length, database: 3, appliedParts: 0 } },
    ]);
    expect(toText(changes)).toBe('0 incr a; 3 incr b');
  }
});

it.for([
  ['XADD s MAXLEN = 5 LIMIT 9 1-1 LIMIT 2', '5 xadd s MAXLEN = 5 1-1 LIMIT 2'],
  ['XADD s MINID 5 1-1 LIMIT 2', '5 xadd s MINID 5 1-1 LIMIT 2'],
  ['SELECT 1; TOPK.ADD k; FLUSHDB; SWAPDB 0 1; MOVE k 3; FLUSHALL', '5 flushdb'],
  ['MOVE k 1; COPY a b DB 1; COPY a DB DB 2', '5 del k; 5 copy a DB REPLACE'],
  ['SELECT 1; FUNCTION DELETE f', '0 function|delete f'],
])('translates %s from database 2 to 5', ([script, expected]) => {
  expect(toText(open({ sourceDatabase: 2 })(encode(`SELECT 2; ${script}`)))).toBe(expected);
});

it.for([
  ['TOPK.ADD k', 'TOPK.ADD to key "k" in database 0, at replication offset 125', null],
  ['SWAPDB 0 1', 'cannot apply SWAPDB,', null],
  ['EVALSHA abc 0', 'effects', null],
  ['SELECT 16; INCR k', 'only databases 0 to 15', null],
  ['MOVE k 2', 'not being imported', 2],
] as const)('stops at %s', ([script, message, sourceDatabase]) => {
  expect(() => open({ sourceDatabase })(encode(script))).toThrow(message);
});

it.for(['FLUSHALL', 'RESTORE-ASKING a 0 x', 'XGROUP CREATE a b 0', 'MSETEX 1 a b', 'TRIMSLOTS'])(
  'needs a new copy of a cluster after %s',
  (script) => {
    const push = open({ slots: '1-5,3300-3300' });
    expect(toText(push(encode('FUNCTION FLUSH; BITOP NOT b b')))).toBe('0 bitop NOT b b');
    expect(() => push(encode(script))).toThrow(RecopyNeeded);
  },
);

it('splits a huge command, and can resume after any part', () => {
  const member = 'm'.repeat(30_000);
  const input = encode(`ZADD z GT CH${` 1 ${member}`.repeat(600)}`);
  const changes = open()(input);
  expect(changes.map(({ end }) => end.offset)).toEqual([100, 100, 100, 100, 100 + input.length]);
  const resumed = open({ appliedParts: changes[1]!.end.appliedParts })(input);
  const summarize = ({ bytes, end }: Change) => ({ bytes, end });
  expect(resumed.map(summarize)).toEqual(changes.slice(2).map(summarize));
  expect(Math.max(...changes.map(({ bytes }) => bytes))).toBeLessThan(MAX_REQUEST_BYTES);
  const text = toText(changes).replaceAll(` 1 ${member}`, '.');
  expect(text).toMatch(/^(0 zadd z GT CH\.+(; |$))+$/);
  expect(text.match(/\./g)).toHaveLength(600);
});

it('splits a huge JSON.MSET between its documents', () => {
  const text = `"${'x'.repeat(5_000_000)}"`;
  const changes = open()(encode(`JSON.MSET a $ ${text} b $.c ${text}`));
  expect(toText(changes).replace(/x+/g, 'x')).toBe('0 json.mset a $ "x"; 0 json.mset b $.c "x"');
});

it.for([true, false])('keeps an emptied document if the source does: %s', (keepsEmptyDocuments) => {
  const keyspace = new MemoryKeyspace();
  const input = encode('JSON.MSET a $ [1] b $ [1]; JSON.DEL a $[0]; JSON.DEL b');
  for (const { commands } of open({ keepsEmptyDocuments })(input))
    for (const command of commands) keyspace.execute(command);
  expect(keyspace.run('json.mget', 'a', 'b', '.')).toEqual([
    keepsEmptyDocuments ? '[]' : null,
    null,
  ]);
});

const uncertainOf = (script: string, isValkey: boolean) =>
  open({ isValkey })(encode(script)).flatMap(({ uncertain }) => uncertain);

it.for([
  'NUMINCRBY k $.o[?(@.w>2)].w 1',
  'NUMINCRBY k $.n 0.5',
  'NUMMULTBY k $.n 3',
  'SET k $.*.a 1',
  'SET k ..a 1',
  'SET k $a 1',
  'SET k $["a/b"] 1',
  'DEL k $[-9]',
  'DEL k $[0,1]',
  'TOGGLE k $[1:]',
  'CLEAR k $.s',
  'ARRTRIM k $.a 0 -1',
  'MERGE k $ {"a":{"b":null}}',
  'STRAPPEND k "\\u0000"',
  'MSET a $ 1 k $..a 1',
  'MSET k $.a {} k $.a.b 1',
])('reports JSON.%s only from Valkey', (line) => {
  expect(uncertainOf(`JSON.${line}`, true)).toEqual([expect.stringContaining('key "k"')]);
  expect(uncertainOf(`JSON.${line}`, false)).toEqual([]);
});

it.for([
  'SET k $ {"a":"[?*"}',
  'SET k a.b_c[0] null NX',
  'SET k $["a.*"][\'b\'][-1] 1',
  'MSET a . 1 b .c 2',
  'DEL k $.a',
  'NUMINCRBY k $.n -1',
  'STRAPPEND k "*"',
  'ARRAPPEND k [0] 1',
  'ARRPOP k',
  'ARRTRIM k $.a 0 9',
  'MERGE k $ {"a":1}',
])('trusts JSON.%s from Valkey', (line) => expect(uncertainOf(`JSON.${line}`, true)).toEqual([]));

it('drops the expiry of a document that Valkey replaces', () => {
  const input = encode('JSON.SET a $ 1; JSON.MSET b $.x 1 c . 1');
  expect(toText(open({ isValkey: true })(input))).toBe(
    '0 json.set a $ 1; 0 persist a; 0 json.mset b $.x 1 c . 1; 0 persist c',
  );
  expect(toText(open()(input))).not.toContain('persist');
});

it.for([
  ['XADD s MAXLEN = 5 ACKED 1-1 f v', 1],
  ['XADD s 1-1 state ACKED', 0],
  ['JSON.SET k $ [0.3] FPHA FP16', 1],
  ['SCRIPT LOAD return; PING', 1],
] as const)('reports what it omits of %s', ([script, count]) => {
  expect(open()(encode(script)).flatMap(({ omitted }) => omitted)).toHaveLength(count);
});

function skipKeyS() {
  const path = join(temporaryDirectory(), 'journal');
  const reports: unknown[] = [];
  const skipped = new SkippedKeys(path, 0, (error) => reports.push(error));
  skipped.add({ database: 0, name: Buffer.from('s') });
  return { path, reports, skipped };
}

it.for([
  ['HINCRBY s f 5; XGROUP CREATE s g 0; TOPK.ADD s; PFMERGE s a; SET s 1 KEEPTTL', '', 0],
  ['SELECT 1; INCR s; FLUSHDB; SELECT 0; INCR s', '1 incr s; 1 flushdb', 0],
  ['DEL a s; INCR s', '0 del a; 0 incr s', 0],
  ['FLUSHALL; INCR s', '0 flushall; 0 incr s', 0],
  ['SET s XX XX PXAT 5; INCR s', '0 set s XX PXAT 5; 0 incr s', 0],
  ['MSETEX 2 a 1 s 2 XX KEEPTTL; MSET b 1 s 2', '0 set a 1 KEEPTTL; 0 set b 1; 0 set s 2', 0],
  ['RENAME a s; INCR s', '0 rename a s; 0 incr s', 0],
  ['LMOVE a s LEFT RIGHT; RPOPLPUSH a s; SMOVE b s m', '0 lpop a; 0 rpop a; 0 srem b m', 0],
  ['SUNIONSTORE s s a; RPOPLPUSH s s; SADD s m', '', 0],
  ['JSON.MSET a $ 1 s $ 2 b . 3; JSON.MSET s $ 1; JSON.SET s $ 1', '0 json.mset a $ 1 b . 3', 0],
  ['JSON.DEL s $.a; JSON.FORGET s $; JSON.SET s $ 1', '0 json.set s $ 1', 0],
  ['SMOVE s a m', '0 sadd a m', 0],
  ['RENAME s a; INCR a; INCR s', '0 del a; 0 incr s', 1],
  ['COPY s a DB 2; MOVE s 1; SELECT 1; INCR s', '2 del a; 1 del s', 2],
  ['ZUNIONSTORE a 2 x s; BITOP OR b a; LMOVE b c LEFT LEFT', '0 del a; 0 del b; 0 del c', 3],
  ['SORT x GET s* STORE a; SORT x BY t* STORE b', '0 del a; 0 sort x BY t* STORE b', 1],
] as const)('with s skipped, filters %s', ([script, expected, reportCount]) => {
  const { skipped, reports } = skipKeyS();
  expect(toText(open({ skipped })(encode(script)))).toBe(expected);
  expect(reports).toHaveLength(reportCount);
});

it('restores the skipped keys as of the checkpoint, from a journal that is ahead and torn', () => {
  const { skipped, path } = skipKeyS();
  const changes = open({ skipped })(encode('INCR s; COPY s a; DEL s a'));
  appendFileSync(path, '\n[0,"0:');
  skipped.save();
  const sizes = changes.map(({ end }) => new SkippedKeys(path, end.offset, () => undefined).size);
  expect(sizes).toEqual([1, 2, 0]);
});

it.each([
  'FT.CREATE i SCHEMA a TAG',
  '_FT._CREATEIFNX i SCHEMA a TAG',
  'FT._ALTERIFNX i SCHEMA ADD b TAG',
  'FT.DROPINDEX i',
  '_FT._DROPINDEXIFX i _FORCEKEEPDOCS',
  'FT._DROPIFX i KEEPDOCS',
  '_FT._ALIASADDIFNX alias i',
  'FT.ALIASUPDATE alias i',
  '_FT.SYNUPDATE i group car auto',
  'FT.INTERNAL_UPDATE i entry header',
])('only notes that %s changes the indexes', (command) => {
  const aliases = command.includes('ALIAS') ? ['alias'] : [];
  expect(open()(encode(`MULTI; DEL a; ${command}; EXEC; DEL b`))).toMatchObject([
    { commands: [{ name: 'del' }], changesIndexes: true, aliases },
    { commands: [{ name: 'del' }], changesIndexes: false, aliases: [] },
  ]);
});

it.each(['FT._DROPINDEXIFX i DD', 'FT.DROP i'])(
  'needs a new copy after %s, which leaves it to the replica to delete the documents',
  (command) => {
    expect(() => open()(encode(command))).toThrow(RecopyNeeded);
    expect(toText(open({ sourceDatabase: 3 })(encode(command)))).toBe('');
  },
);

// The commands are as Redis 8.8 propagates them.
it.for([
  ['XADD s IDMP p i 7-0 f v', '0 xadd s 7-0 f v'],
  ['XADD s IDMP p i * f v', ''],
  [
    'XADD s NOMKSTREAM IDMPAUTO p MAXLEN = 2 LIMIT 3 7-0 IDMP v',
    '0 xadd s NOMKSTREAM MAXLEN = 2 7-0 IDMP v',
  ],
  ['XADD s MAXLEN 9 ACKED IDMP p * 7-0 f v', '0 xadd s MAXLEN 9 ACKED 7-0 f v'],
  ['XCFGSET s IDMP-DURATION 50', ''],
])('drops and reports the IDMP state of %s', ([script, expected]) => {
  const changes = open()(encode(script!));
  expect(toText(changes)).toBe(expected);
  expect(changes[0]!.omitted).toContain(OMISSIONS.producers);
});
