/** `rkv exec -` and the line editing of `rkv shell`, against an in-memory keyspace. */
import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { bulk, mapReply } from '../../src/api/reply.js';
import { complete, helpFor, hintFor } from '../../src/cli/exec/completion.js';
import { isWorthSaving } from '../../src/cli/exec/history.js';
import { isConnectionCommand, lookUp } from '../../src/cli/exec/lookup.js';
import { resultViews } from '../../src/cli/exec/result-views.js';
import { Script } from '../../src/cli/exec/script.js';
import { Session } from '../../src/cli/exec/session.js';
import { replyJson } from '../../src/cli/reply-view.js';
import { slowlogTables } from '../../src/cli/slowlog-view.js';
import { RkvError } from '../../src/common/errors.js';
import { splitArgs } from '../../src/common/split-args.js';
import { synopsisOf } from '../../src/kv/commands/synopsis.js';
import { COMMAND_TABLE } from '../../src/kv/commands/table.js';
import { decodeExec } from '../../src/kv/commands/transaction.js';
import { RESP_SPECS } from '../../src/redis/commands/table.js';
import { MemoryKeyspace } from '../kv/support/memory-keyspace.js';

function unbatch(command) {
  if (command.name !== 'rkv.exec') return null;
  const steps = decodeExec(command.args);
  for (;;) {
    const { done, value } = steps.next();
    if (done) return value.commands;
  }
}

/** @param refuse - Returns an error for a request, given its commands. */
async function run(chunks, refuse = (_commands) => undefined) {
  const keyspace = new MemoryKeyspace();
  const requests = [];
  const client = {
    async execute(command) {
      const members = unbatch(command);
      requests.push((members ?? [command]).map(({ name }) => name).join());
      const error = refuse(members ?? [command]);
      if (error) throw new RkvError(error, 'no');
      return members ? members.map((each) => keyspace.execute(each)) : keyspace.execute(command);
    },
  };
  const results = [];
  const script = new Script(new Session(client, 0, false), async (batch) => {
    for (const { line, reply, error } of batch)
      results.push([line, error?.code ?? replyJson(reply)]);
  });
  const input = (async function* () {
    for (const chunk of [chunks].flat()) yield Buffer.from(chunk);
  })();
  const stop = await script.run(input, 'stdin').catch((error) => error.message);
  return { results, requests, stop };
}

it('batches commands, and continues after the error of one', async () => {
  const text = '\ufeff# note\r\nSET a "1"\r\n\r\nLPUSH a x\rINCR a\nBOGUS\nGET "a\nGET a';
  expect(await run(text)).toEqual({
    results: [
      [2, 'OK'],
      [4, 'WRONG_TYPE'],
      [5, 2],
      [6, 'UNKNOWN_COMMAND'],
      [7, 'USAGE'],
      [8, '2'],
    ],
    requests: ['set,lpush,incr', 'get'],
    stop: undefined,
  });
});

it.each([
  ['GET\u00a0a', 'non-breaking spaces'],
  ['SET a 1', 'not the whole command'],
])('explains why %j is no command', (name, cause) => {
  expect(() => lookUp({ name, database: 0, args: [] })).toThrow(
    expect.objectContaining({ details: { hint: expect.stringContaining(cause) } }),
  );
});

it('gives the same results however the input is divided', async () => {
  const line = fc.constantFrom(
    'INCR a',
    'APPEND a 1',
    'GET a',
    'DEL a',
    'SELECT 1',
    'SELECT 0',
    'SET é "é\\n"',
    'GET é',
    'NOPE',
  );
  await fc.assert(
    fc.property(fc.array(line), fc.integer({ min: 1, max: 40 }), async (lines, size) => {
      const bytes = Buffer.from(lines.join('\r\n'));
      const chunks = Array.from({ length: Math.ceil(bytes.length / size) }, (_, i) =>
        bytes.subarray(i * size, (i + 1) * size),
      );
      const oneByOne = await run(lines.map((each) => `${each}\n`));
      expect(oneByOne.results).toHaveLength(lines.length);
      expect((await run(chunks)).results).toEqual(oneByOne.results);
    }),
  );
});

it('runs the commands of a refused batch one by one', async () => {
  const forbidDel = (commands) => commands.some(({ name }) => name === 'del') && 'NOT_ALLOWED';
  const { results } = await run('INCR a\nDEL a\nINCR a\n', forbidDel);
  expect(results).toEqual([
    [1, 1],
    [2, 'NOT_ALLOWED'],
    [3, 2],
  ]);
});

it.each(['OUTCOME_UNKNOWN', 'NO_LEADER', 'FULL'])(
  'stops at %s, and repeats nothing',
  async (code) => {
    expect(await run('INCR a\nINCR a\nFLUSHDB\n', () => code)).toEqual({
      results: [],
      requests: ['incr,incr'],
      stop: 'lines 1 to 2: no; no later line was run',
    });
  },
);

it.each([
  ['SELECT 99\nFLUSHDB\n', /^line 1: the database must be/],
  ['SELECT "1\nFLUSHDB\n', /^line 1: a quote/],
  ['MULTI x\nFLUSHDB\nEXEC\n', /^line 1: wrong number/],
  ['MULTI\nFLUSHDB\n', /ends between MULTI and EXEC/],
  ['*1\r\n$7\r\nFLUSHDB\r\n', /Redis protocol/],
  ['MULTI\nSET a\nFLUSHDB\nEXEC\n', undefined],
  ['WATCH\nMULTI\nFLUSHDB\nEXEC\n', undefined],
  ['QUIT\nFLUSHDB\n', undefined],
])('sends nothing for %j', async (text, message) => {
  const { requests, stop } = await run(text);
  expect({ requests, stop }).toEqual({
    requests: [],
    stop: message && expect.stringMatching(message),
  });
});

it('runs the lines before one that is not text', async () => {
  const { results, stop } = await run(Buffer.from('INCR a\nSET b \xff\nINCR a\n', 'latin1'));
  expect({ results, stop }).toEqual({ results: [[1, 1]], stop: 'stdin, line 2 is not UTF-8 text' });
});

it('selects within a transaction, and reports a failed member', async () => {
  const { results } = await run(
    'MULTI\nSET a 0\nSELECT 1\nINCR a\nEXEC\nGET a\nMULTI\nLPOP a\nEXEC',
  );
  expect(results.filter(([, result]) => result !== 'QUEUED')).toEqual([
    [1, 'OK'],
    [5, ['OK', 'OK', 1]],
    [6, '1'],
    [7, 'OK'],
    [9, 'WRONG_TYPE'],
  ]);
});

it('splits a line with millions of escapes', () => {
  expect(splitArgs(`x "${'\\n'.repeat(7e6)}"`)[1]).toHaveLength(7e6);
});

it('knows the arguments of every data command, and an alternative to every other', () => {
  const takesArguments = ({ name, arity }) => arity !== name.split('|').length;
  const lacking = COMMAND_TABLE.filter((spec) => takesArguments(spec) && synopsisOf(spec) === '');
  expect(
    lacking.map(({ name }) => name),
    'these need a `usage`',
  ).toEqual([]);
  const dataNames = new Set(COMMAND_TABLE.map(({ name }) => name.split('|')[0]));
  const others = RESP_SPECS.map(({ name }) => name).filter((name) => !dataNames.has(name));
  expect(others.filter((name) => !isConnectionCommand(name))).toEqual([]);
});

it.each([
  ['hgeta', ['hgetall ']],
  ['HGETA', ['HGETALL ']],
  ['object e', ['encoding ']],
  ['SET k v KE', ['KEEPTTL ']],
  ['help zsco', ['zscore ']],
])('completes %s', (line, completions) => expect(complete(line)[0]).toEqual(completions));

it.each([
  ['hget', ' key field'],
  ['hget "a b" ', 'field'],
  ['lpop k 2', ' [count]'],
  ['del a b ', 'key ...'],
  ['hge', ''],
])('hints after %s', (line, hint) => expect(hintFor(line)).toBe(hint));

it('helps with a command and a group', () => {
  expect(helpFor(['lpop'])).toMatch(/^LPOP key \[count\]\n {2}\w/);
  expect(helpFor(['hash'])).toMatch(/\nHGETALL +Returns/);
});

it('saves no line that may hold a password', () => {
  const lines = [
    'GET a',
    'AUTH pw',
    'auht pw',
    'hunter2',
    'ACL SETUSER a >pw',
    ' SET a pw',
    'SET u redis://a:pw@h:1',
  ];
  expect(lines.filter(isWorthSaving)).toEqual(['GET a']);
});

it('shows the matches of a search as a table, or as lines in a pipe', () => {
  const hit = (key, ...fields) =>
    mapReply(['id', bulk(key), 'extra_attributes', mapReply(fields.map(bulk)), 'values', []]);
  const results = [hit('p:1', 'name', 'a\x1b'), hit('p:2', 'price', '3')];
  const reply = mapReply(['attributes', [], 'results', results, 'total_results', 9]);
  expect(resultViews('ft.search', reply, 'escaped', true).text()).toBe(
    '__key  name   price\np:1    a\\x1b  -\np:2    -      3\n(2 of 9)',
  );
  expect(String(resultViews('ft.search', reply, 'exact', false).text())).toBe(
    '__key\tp:1\tname\ta\x1b\n__key\tp:2\tprice\t3\n',
  );
});

it('limits the rows of the slow log, and shows a pipeline as one', () => {
  const entry = (address, endMs) => ({
    node: 1,
    address,
    name: '',
    user: 'u',
    api: 'redis',
    time: new Date(endMs).toISOString(),
    durationMs: 50,
    phasesMs: { fsync: 50 },
    command: ['SET', 'x'.repeat(700)],
  });
  const pipeline = Array.from({ length: 30 }, (_, i) => entry('a:1', 10_000 - i));
  const others = Array.from({ length: 9 }, (_, i) => entry('b:1', 9000 - 50 * i));
  const text = slowlogTables({ entries: [...pipeline, ...others], slowest: others }, 6);
  const rows = text.split('\n').filter((row) => row.startsWith('1970'));
  expect(rows.map((row) => /([ab]):1.*…(.*)/.exec(row).slice(1).join(''))).toEqual([
    'a (+29 more)',
    ...'bbbbb',
  ]);
  expect(Math.max(...rows.map((row) => row.length))).toBeLessThan(160);
});
