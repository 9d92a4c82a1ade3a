/** JSON output and exit codes of the key-value commands, tested against a real gRPC server. */

import type { Command } from '@oclif/core';
import { afterAll, beforeAll, beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import Append from '../../commands/append.js';
import Cad from '../../commands/cad.js';
import Cas from '../../commands/cas.js';
import Del from '../../commands/del.js';
import Exists from '../../commands/exists.js';
import Expire from '../../commands/expire.js';
import Get from '../../commands/get.js';
import Incr from '../../commands/incr.js';
import Mget from '../../commands/mget.js';
import Mset from '../../commands/mset.js';
import Persist from '../../commands/persist.js';
import Scan from '../../commands/scan.js';
import SetCommand from '../../commands/set.js';
import Ttl from '../../commands/ttl.js';
import { MAX_KEY_BYTES } from '../../src/api/limits.js';
import { errorReply } from '../../src/api/reply.js';
import { type FakeNode, startFakeNode } from '../client/support/fake-node.js';
import { useClientClock } from './support/client-clock.js';
import { type CommandResult, runCommand } from './support/run.js';

let node: FakeNode;

beforeAll(async () => {
  node = await startFakeNode();
});

afterAll(() => node.close());

beforeEach(() => {
  node.setHandler(null);
  node.store.clear();
});

const run = (command: typeof Command, ...argv: string[]): Promise<CommandResult> =>
  runCommand(command, ['--endpoints', node.address, ...argv]);
const json = (command: typeof Command, ...argv: string[]): Promise<CommandResult> =>
  run(command, ...argv, '-o', 'json');
const stdoutAndCode = (result: CommandResult): [string, number] => [result.stdout, result.code];

describe('JSON shapes', () => {
  it('set and get', async () => {
    expect(stdoutAndCode(await json(SetCommand, 'k', 'v'))).toEqual([
      '{"key":"k","revision":1,"applied":true,"previous":null}\n',
      0,
    ]);
    expect(stdoutAndCode(await json(Get, 'k'))).toEqual([
      '{"key":"k","value":"v","revision":1,"expiresAt":null,"shard":1}\n',
      0,
    ]);
    expect(stdoutAndCode(await json(Get, 'missing'))).toEqual([
      '{"key":"missing","found":false}\n',
      1,
    ]);
    expect(stdoutAndCode(await json(SetCommand, 'k', 'w', '--if-absent', '--get-old'))).toEqual([
      '{"key":"k","revision":1,"applied":false,"previous":"v"}\n',
      1,
    ]);
  });

  it('times are RFC 3339, UTC', async () => {
    await run(SetCommand, 'k', 'v', '--ttl', '10s');
    node.store.keyspace.run('pexpireat', 'k', Date.UTC(2127, 0, 2, 3, 4, 5, 6));
    expect((await json(Get, 'k')).stdout).toContain('"expiresAt":"2127-01-02T03:04:05.006Z"');
  });

  it('binary keys and values are base64-encoded', async () => {
    await run(SetCommand, 'ff00', 'c328', '--hex');
    const { stdout } = await json(Get, 'ff00', '--hex');
    expect(JSON.parse(stdout)).toMatchObject({ keyBase64: '/wA=', valueBase64: 'wyg=' });
    expect((await run(Get, 'ff00', '--hex')).stdout).toBe('c328\n');
    expect((await json(SetCommand, 'ff00', '00', '--hex', '--get-old')).stdout).toContain(
      '"previousBase64":"wyg="',
    );
  });

  it('counters are strings', async () => {
    await run(SetCommand, 'n', '9223372036854775800');
    expect(stdoutAndCode(await json(Incr, 'n', '--by', '7'))).toEqual([
      '{"key":"n","value":"9223372036854775807"}\n',
      0,
    ]);
    expect(stdoutAndCode(await run(Incr, 'm', '--by', '-3'))).toEqual(['-3\n', 0]);
  });

  it('del, exists, append, mget, mset', async () => {
    expect(stdoutAndCode(await json(Mset, 'a', '1', 'b', '1', 'c', '3'))).toEqual([
      '{"written":3}\n',
      0,
    ]);
    expect(stdoutAndCode(await json(Exists, 'a', 'b', 'x'))).toEqual(['{"count":2}\n', 1]);
    expect(stdoutAndCode(await json(Append, 'a', '23'))).toEqual(['{"key":"a","bytes":3}\n', 0]);
    expect(stdoutAndCode(await json(Mget, 'a', 'x'))).toEqual([
      '{"items":[{"key":"a","value":"123","revision":2,"expiresAt":null},' +
        '{"key":"x","found":false}]}\n',
      1,
    ]);
    expect(stdoutAndCode(await json(Del, 'a', 'b', 'x'))).toEqual(['{"deleted":2}\n', 0]);
    expect(stdoutAndCode(await json(Del, 'c', '--must-exist'))).toEqual(['{"deleted":1}\n', 0]);
    expect(stdoutAndCode(await json(Del, 'c', '--must-exist'))).toEqual(['{"deleted":0}\n', 1]);
  });

  it('expire, ttl, persist', async () => {
    await run(SetCommand, 'k', 'v');
    expect(stdoutAndCode(await json(Expire, 'k', '10m'))).toEqual([
      '{"key":"k","applied":true}\n',
      0,
    ]);
    expect((await json(Ttl, 'k')).stdout).toMatch(/^\{"key":"k","ttlMs":59\d{4}\}\n$/);
    expect(stdoutAndCode(await json(Persist, 'k'))).toEqual(['{"key":"k","applied":true}\n', 0]);
    expect(stdoutAndCode(await json(Persist, 'k'))).toEqual(['{"key":"k","applied":false}\n', 1]);
    expect(stdoutAndCode(await json(Ttl, 'k'))).toEqual(['{"key":"k","ttlMs":null}\n', 0]);
    expect(stdoutAndCode(await json(Ttl, 'x'))).toEqual(['{"key":"x","found":false}\n', 1]);
    expect(stdoutAndCode(await json(Expire, 'x', '1s'))).toEqual([
      '{"key":"x","applied":false}\n',
      1,
    ]);
    expect(stdoutAndCode(await run(Ttl, 'k'))).toEqual(['none\n', 0]);
  });

  it('cas and cad', async () => {
    await run(SetCommand, 'k', 'v');
    expect(stdoutAndCode(await json(Cas, 'k', 'v', 'w'))).toEqual([
      '{"key":"k","revision":2,"applied":true,"previous":null}\n',
      0,
    ]);
    expect(stdoutAndCode(await json(Cad, 'k', 'v'))).toEqual([
      '{"key":"k","revision":2,"applied":false,"previous":null}\n',
      1,
    ]);
    expect(stdoutAndCode(await run(Cad, 'k', 'w'))).toEqual(['OK\n', 0]);
    expect((await json(Cas, 'k', 'w', 'x')).stdout).toContain('"revision":null,"applied":false');
  });

  it('yaml is the same document', async () => {
    await run(SetCommand, 'k', 'v');
    expect((await run(Get, 'k', '-o', 'yaml')).stdout).toBe(
      'key: k\nvalue: v\nrevision: 1\nexpiresAt: null\nshard: 1\n',
    );
  });

  it.each(['no', 'on', '1:30:00', '2127-01-02', '0o7', '1_000'])(
    'yaml: %s stays a string for readers of YAML 1.1 too',
    async (value) => {
      await run(SetCommand, 'k', value);
      expect((await run(Get, 'k', '-o', 'yaml')).stdout).toContain(`value: "${value}"\n`);
    },
  );
});

describe('plain output', () => {
  it('get prints the value with a newline, without one for raw, and nothing if missing', async () => {
    await run(SetCommand, 'k', 'v');
    expect(stdoutAndCode(await run(Get, 'k'))).toEqual(['v\n', 0]);
    expect(stdoutAndCode(await run(Get, 'k', '-o', 'raw'))).toEqual(['v', 0]);
    expect(await run(Get, 'x')).toEqual({ stdout: '', stderr: 'not found\n', code: 1 });
    expect(await run(Get, 'x', '-o', 'raw')).toMatchObject({ stdout: '', code: 1 });
  });

  it('set prints OK, or the previous value with --get-old', async () => {
    expect(stdoutAndCode(await run(SetCommand, 'k', 'v'))).toEqual(['OK\n', 0]);
    expect(stdoutAndCode(await run(SetCommand, 'k', 'w', '--get-old'))).toEqual(['v\n', 0]);
    expect(await run(SetCommand, 'k', 'x', '--if-absent')).toEqual({
      stdout: '',
      stderr: 'not set: the condition was not met\n',
      code: 1,
    });
    expect(stdoutAndCode(await run(SetCommand, '--', '-k', '-v'))).toEqual(['OK\n', 0]);
  });
});

describe('boolean flags with =true and =false', () => {
  beforeEach(() => run(Mset, 'k', 'v', 'true', 'v', 'false', 'v'));

  it('are not treated as positional arguments', async () => {
    expect(stdoutAndCode(await run(Del, 'k', '--must-exist=true', '--json=true'))).toEqual([
      '{"deleted":1}\n',
      0,
    ]);
    expect(stdoutAndCode(await run(Del, '--must-exist=false', 'k', '--json=false'))).toEqual([
      '0\n',
      0,
    ]);
    expect(stdoutAndCode(await run(Exists, 'true', 'false'))).toEqual(['2\n', 0]);
    expect(await run(Get, 'x', 'y', '--json=true')).toMatchObject({
      code: 2,
      stderr: expect.stringMatching(/^\{/),
    });
  });

  it('are left alone as flag values and after --', async () => {
    expect(stdoutAndCode(await run(Scan, '--prefix', '--json=true'))).toEqual(['', 0]);
    expect(stdoutAndCode(await run(SetCommand, '--', 'k', '--json=true'))).toEqual(['OK\n', 0]);
    expect(stdoutAndCode(await run(Get, 'k'))).toEqual(['--json=true\n', 0]);
  });
});

describe('scan', () => {
  beforeEach(async () => {
    for (const [i, key] of ['u:1', 'u:2', 'u:3', 'u:4', 'v:1'].entries()) {
      await run(SetCommand, key, `${i}`);
    }
  });

  it('prints all pages as key-value pairs, keys only, or a count', async () => {
    expect((await run(Scan, '--prefix', 'u:')).stdout).toBe('u:1\t0\nu:2\t1\nu:3\t2\nu:4\t3\n');
    expect((await run(Scan, '--keys-only', '-0', '--from', 'u:3')).stdout).toBe('u:3\0u:4\0v:1\0');
    expect(stdoutAndCode(await run(Scan, '--count-only'))).toEqual(['5\n', 0]);
    expect(stdoutAndCode(await json(Scan, '--count-only', '--prefix', 'u'))).toEqual([
      '{"count":4}\n',
      0,
    ]);
    expect((await run(Scan, '--reverse', '--keys-only', '--unordered')).stdout).toMatch(/^v:1\n/);
  });

  describe('over a hash', () => {
    beforeEach(async () => {
      await run(SetCommand, 'u:5', '');
      node.store.keyspace.run('hset', 'u:6', 'f', 'v');
    });

    it('prints the type instead of a value, with one note on stderr', async () => {
      const { stdout, stderr } = await run(Scan, '--from', 'u:4', '--to', 'v');
      expect(stdout).toBe('u:4\t3\nu:5\t\nu:6\t(hash)\n');
      expect(stderr).toMatch(/^[^\n]*not strings[^\n]*\n$/);
      expect((await run(Scan, '--hex', '--from', '753a36', '--to', '76')).stdout).toBe(
        '753a36\t(hash)\n',
      );
    });

    it('omits the note with --limit or --keys-only', async () => {
      const limited = await run(Scan, '--from', 'u:6', '--to', 'v', '--limit', '9');
      expect(limited).toEqual({ stdout: 'u:6\t(hash)\n', stderr: '', code: 0 });
      const keys = await run(Scan, '--from', 'u:6', '--to', 'v', '--keys-only');
      expect(keys).toEqual({ stdout: 'u:6\n', stderr: '', code: 0 });
    });

    it('as JSON', async () => {
      const result = await json(Scan, '--from', 'u:5', '--to', 'v');
      const items = [
        '{"key":"u:5","value":"","revision":6,"expiresAt":null}',
        '{"key":"u:6","value":null,"type":"hash","revision":7,"expiresAt":null}',
      ];
      expect(result).toEqual({
        stdout: `{"items":[${items.join()}],"cursor":null}\n`,
        stderr: '',
        code: 0,
      });
      const keys = await json(Scan, '--from', 'u:5', '--to', 'v', '--keys-only');
      expect(JSON.parse(keys.stdout)).toMatchObject({
        items: [{ key: 'u:5' }, { key: 'u:6', type: 'hash' }],
      });
      expect(keys.stdout).not.toContain('value');
    });
  });

  it('with --limit, prints a cursor to stderr that resumes the scan', async () => {
    const first = await run(Scan, '--limit', '2', '--prefix', 'u:');
    expect(first).toMatchObject({ stdout: 'u:1\t0\nu:2\t1\n', code: 0 });
    const cursor = first.stderr.trim();
    const rest = await run(Scan, '--limit', '5', '--prefix', 'u:', '--cursor', cursor);
    expect(rest).toEqual({ stdout: 'u:3\t2\nu:4\t3\n', stderr: '', code: 0 });
  });

  it.each([
    ['the empty key', ''],
    ['a key whose base64url starts with a dash', 'f8'],
    ['a key whose base64url looks like a flag', 'fb4d'],
  ])('resumes from a cursor at %s', async (_title, key) => {
    node.store.clear();
    for (const hexKey of [key, 'ff'])
      await run(SetCommand, hexKey, '00', '--hex', '--allow-empty-key');
    const view = ['--keys-only', '--hex', '--limit', '1'];
    const first = await run(Scan, ...view);
    expect(first).toMatchObject({ stdout: `${key}\n`, code: 0 });
    const rest = await run(Scan, ...view, '--cursor', first.stderr.trim());
    expect(rest).toEqual({ stdout: 'ff\n', stderr: '', code: 0 });
  });

  it('as JSON', async () => {
    const { stdout } = await json(Scan, '--prefix', 'u:', '--limit', '1');
    expect(stdout).toBe(
      '{"items":[{"key":"u:1","value":"0","revision":1,"expiresAt":null}],"cursor":"dTox"}\n',
    );
    const all = JSON.parse((await json(Scan, '--keys-only')).stdout);
    expect(all.cursor).toBeNull();
    expect(all.items.map((item: { key: string }) => item.key)).toEqual([
      'u:1',
      'u:2',
      'u:3',
      'u:4',
      'v:1',
    ]);
    expect((await json(Scan, '--prefix', 'none')).stdout).toBe('{"items":[],"cursor":null}\n');
  });
});

describe('usage errors exit with 2, print one line and send no request', () => {
  const cases: [string, typeof Command, string[]][] = [
    ['a missing argument', Get, []],
    ['an extra argument', Get, ['a', 'b']],
    ['an unknown flag', Get, ['k', '--nope']],
    ['an unknown output format', Get, ['k', '-o', 'xml']],
    ['an empty key', Get, ['']],
    ['an empty key among others', Mget, ['a', '']],
    ['a key over the limit', Get, ['k'.repeat(MAX_KEY_BYTES + 1)]],
    ['odd hex', Get, ['abc', '--hex']],
    ['invalid UTF-8', Del, ['a', 'b\ufffd']],
    ['invalid hex', Get, ['zz', '--hex']],
    ['an invalid duration', Get, ['k', '--timeout', 'soon']],
    ['a zero duration', SetCommand, ['k', 'v', '--ttl', '0s']],
    ['two conditions', SetCommand, ['k', 'v', '--if-absent', '--if-present']],
    ['a key without its value', Mset, ['a', '1', 'b']],
    ['a non-integer increment', Incr, ['n', '--by', '1.5']],
    ['a number over 64 bits', Incr, ['n', '--by', '9223372036854775808']],
    ['stale without a bound', Get, ['k', '--read', 'stale']],
    ['a bound without stale', Get, ['k', '--max-staleness', '1s']],
    ['an invalid cursor', Scan, ['--cursor', '%%']],
    ['a zero limit', Scan, ['--limit', '0']],
    ['a flag that is neither true nor false', Get, ['k', '--hex=maybe']],
  ];
  it.each(cases)('%s', async (_title, command, argv) => {
    const before = node.requests.length;
    const plain = await run(command, ...argv);
    expect([plain.code, plain.stdout]).toEqual([2, '']);
    expect(plain.stderr).toMatch(/^rkv: [^\n]+\n$/);
    const structured = await run(command, ...argv, '--json');
    expect([structured.code, structured.stdout]).toEqual([2, '']);
    expect(JSON.parse(structured.stderr).error).toMatchObject({ kind: 'usage', exitCode: 2 });
    expect(node.requests.length).toBe(before);
  });

  it('an empty key is accepted with --allow-empty-key', async () => {
    expect((await run(SetCommand, '', 'v', '--allow-empty-key')).code).toBe(0);
    expect(stdoutAndCode(await run(Get, '', '--allow-empty-key'))).toEqual(['v\n', 0]);
  });
});

describe('errors', () => {
  const expected = { code: 'NO_LEADER', kind: 'refused', retryable: true, exitCode: 5 };

  it('prints an error object with -o json', async () => {
    const { RkvError } = await import('../../src/common/errors.js');
    const clock = useClientClock();
    node.setHandler((_request, reply) => {
      // Leaves no time for a retry.
      clock.advance(399);
      reply(new RkvError('NO_LEADER', 'shard 3 has no leader', { shard: 3, leader: null }));
    });
    const result = await json(SetCommand, 'k', 'v', '--timeout', '400ms');
    expect([result.stdout, result.code]).toEqual(['', 5]);
    expect(result.stderr).toBe(
      `${JSON.stringify({
        error: {
          code: expected.code,
          kind: expected.kind,
          message: 'shard 3 has no leader',
          retryable: true,
          exitCode: 5,
          shard: 3,
          leader: null,
          hint: 'rkv status',
        },
      })}\n`,
    );
  });

  it('a timeout exits with 6 for a write and 5 for a read', async () => {
    const clock = useClientClock();
    node.setHandler(() => clock.advance(400));
    expect((await run(SetCommand, 'k', 'v', '--timeout', '400ms')).code).toBe(6);
    expect((await run(Get, 'k', '--timeout', '400ms')).code).toBe(5);
  });

  it('unreachable endpoints exit with 3', async () => {
    const result = await runCommand(Get, ['k', '--endpoints', '127.0.0.1:1']);
    expect(result).toEqual({
      stdout: '',
      stderr:
        'rkv: cannot reach any node at 127.0.0.1:1 (connection refused) ' +
        '(try: check the addresses in --endpoints, or add other nodes)\n',
      code: 3,
    });
  });

  it('a non-integer value exits with 1', async () => {
    node.setHandler((_request, reply) => reply(errorReply('NOT_INTEGER', 'ERR failed')));
    expect((await run(Incr, 'k')).code).toBe(1);
  });
});

describe('prefixes', () => {
  beforeEach(async () => {
    await run(Mset, 'user:1', 'a', 'user:2', 'b', 'users', 'c');
  });

  it('scan takes the prefix as an argument', async () => {
    expect((await run(Scan, 'user:')).stdout).toBe('user:1\ta\nuser:2\tb\n');
    expect((await run(Scan, 'user:', '--prefix', 'x')).code).toBe(2);
  });

  it('del deletes only the matching keys, and none in a dry run', async () => {
    expect((await run(Del, '--prefix', 'user:', '--dry-run')).stdout).toBe('2\n');
    expect((await run(Del, '--prefix', 'user:')).stdout).toBe('2\n');
    expect((await run(Scan, '--keys-only')).stdout).toBe('users\n');
    expect((await run(Del, '--prefix', 'user:', '--must-exist')).code).toBe(1);
  });

  it.each([
    [[]],
    [['--prefix', '']],
    [['--prefix=', '--allow-empty-key']],
    [['--prefix', '--dry-run']],
    [['users', '--prefix', 'user:']],
    [['users', '--dry-run']],
  ])('del rejects %j', async (argv) => {
    expect((await run(Del, ...argv)).code).toBe(2);
    expect((await run(Scan, '--count-only')).stdout).toBe('3\n');
  });
});

it('labels TTLs and cursors on a terminal', async () => {
  await run(SetCommand, 'a', 'v', '--ttl', '60s');
  await run(SetCommand, 'b', 'v');
  for (const stream of [process.stdout, process.stderr]) {
    const { isTTY } = stream;
    stream.isTTY = true;
    onTestFinished(() => {
      stream.isTTY = isTTY;
    });
  }
  expect((await run(Ttl, 'a')).stdout).toMatch(/^[\d.]+s\n$/);
  const { stderr } = await run(Scan, '--limit', '1');
  expect((await run(Scan, /--cursor=\S+/.exec(stderr)![0])).stdout).toBe('b\tv\n');
});
