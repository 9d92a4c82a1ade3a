/** Users' text must not control a terminal, and a URL's password must not reach stderr. */
import type { Command } from '@oclif/core';
import * as fc from 'fast-check';
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest';
import { parse } from 'yaml';
import Exec from '../../commands/exec.js';
import Get from '../../commands/get.js';
import Mget from '../../commands/mget.js';
import Scan from '../../commands/scan.js';
import { render } from '../../src/cli/output.js';
import { redact } from '../../src/cli/redact.js';
import { formatEvent } from '../../src/cli/watch-output.js';
import { connect } from '../../src/client/connect.js';
import { escapeBytes } from '../../src/common/escape.js';
import { redactUrls } from '../../src/common/redact.js';
import { parseRedisUrl } from '../../src/tools/migrate/redis-source.js';
import { type FakeNode, startFakeNode } from '../client/support/fake-node.js';
import { runCommand } from './support/run.js';

const TEXT = 'é\x1b[2J\r\x7f\u009b\u202e\u2066';
const ESCAPED = String.raw`é\x1b[2J\x0d\x7f\xc2\x9b\xe2\x80\xae\xe2\x81\xa6`;
const UNSAFE = /(?![\n\t])[\p{Cc}\p{Bidi_Control}]/u;

let node: FakeNode;

beforeAll(async () => {
  node = await startFakeNode();
  const stored = Buffer.from(TEXT).toString('latin1');
  node.store.keyspace.run('set', `k${stored}`, `${stored}\nb`);
});
afterAll(() => node.close());

function useTerminal(): void {
  const { isTTY } = process.stdout;
  process.stdout.isTTY = true;
  onTestFinished(() => void Object.assign(process.stdout, { isTTY }));
}

async function output(command: typeof Command, ...argv: string[]): Promise<string> {
  const { stdout } = await runCommand(command, ['--endpoints', node.address, ...argv]);
  return Buffer.from(stdout, 'latin1').toString();
}

describe.each<[string, typeof Command, string[], string]>([
  ['get', Get, [`k${TEXT}`], `${ESCAPED}\nb\n`],
  ['exec GET', Exec, ['GET', `k${TEXT}`], `${ESCAPED}\nb\n`],
  ['exec MGET', Exec, ['MGET', `k${TEXT}`], `${ESCAPED}\\x0ab\n`],
  ['mget', Mget, [`k${TEXT}`], `k${ESCAPED}\t${ESCAPED}\\x0ab\n`],
  ['scan', Scan, [], `k${ESCAPED}\t${ESCAPED}\\x0ab\n`],
])('%s', (_name, command, argv, expected) => {
  it('escapes on a terminal, except with -o raw', async () => {
    useTerminal();
    expect(await output(command, ...argv)).toBe(expected);
    expect(await output(command, ...argv, '-o', 'raw')).toContain(`${TEXT}\nb`);
  });

  it('gives a pipe the stored bytes', async () => {
    expect(await output(command, ...argv)).toContain(`${TEXT}\nb`);
  });

  it.each(['json', 'yaml'])('keeps the value of %s on a terminal', async (format) => {
    const piped = await output(command, ...argv, '-o', format);
    useTerminal();
    const shown = await output(command, ...argv, '-o', format);
    expect(shown).not.toMatch(UNSAFE);
    expect(parse(shown)).toEqual(parse(piped));
  });
});

it.each([undefined, 'json', 'yaml'] as const)('escapes an event with -o %s', async (format) => {
  useTerminal();
  const [key, value] = [Buffer.from(TEXT), Buffer.from(TEXT)];
  const flags = { isInitial: false, isValueOmitted: false };
  const event = { type: 'put', key, value, valueType: 'string', revision: 1, token: 't' } as const;
  expect(String(await formatEvent({ ...event, ...flags }, format, 'escaped'))).not.toMatch(UNSAFE);
});

it('escapes an error that quotes an argument', async () => {
  const { stderr } = await runCommand(Get, ['--hex', 'a\x1b[2J\u202e']);
  expect(stderr).toContain(String.raw`'a\x1b[2J\xe2\x80\xae'`);
});

it("makes a table's heading bold, and nothing else", async () => {
  vi.stubEnv('NO_COLOR', '').stubEnv('TERM', 'xterm');
  onTestFinished(() => void vi.unstubAllEnvs());
  const table = () => 'ID  NAME\n1   \x1b[1mann';
  expect(await render(null, { table }, undefined, true)).toBe(
    '\x1b[1mID  NAME\x1b[22m\n1   \\x1b[1mann\n',
  );
});

it('leaves ordinary text alone', () => {
  const text = 'café 日本 שלום می\u200cخواهم 👩\u200d💻 {"a":"\\""}';
  expect(escapeBytes(Buffer.from(text))).toBe(text);
});

it('shows any bytes safely, and any text as the same JSON or YAML', async () => {
  const unit = fc.oneof(fc.constantFrom(...TEXT, '\n', '\\', '"', '\u{e0041}'), fc.string());
  const property = fc.property(fc.uint8Array(), fc.string({ unit }), async (bytes, text) => {
    expect(await render(null, { text: () => bytes }, undefined, true)).not.toMatch(UNSAFE);
    for (const format of ['json', 'yaml'] as const) {
      const shown = String(await render({ text }, {}, format, true));
      expect(shown).not.toMatch(UNSAFE);
      expect(parse(shown)).toEqual({ text });
    }
  });
  await fc.assert(property, { seed: 1 });
});

describe('the password of a URL', () => {
  const PASSWORDS = ['sec7ret', 'sec#ret', 'sec/ret', 'sec@ret', 'sec,ret', 'sec ret', 'sec:"ret'];

  const LONE_PASSWORDS = PASSWORDS.filter((password) => !password.includes(':'));
  const USER_INFOS = [...PASSWORDS.map((password) => `ann:${password}`), ...LONE_PASSWORDS];

  it.each(USER_INFOS)('%s is not repeated by a usage error', async (userInfo) => {
    const url = `redis://${userInfo}@db:6379`;
    process.argv.push(url);
    onTestFinished(() => void process.argv.pop());
    for (const argv of [[url], ['--endpoints', url], ['--timeout', url], [`--from=${url}`]]) {
      for (const format of ['table', 'json']) {
        const { stderr, code } = await runCommand(Get, ['k', '-o', format, ...argv]);
        expect(code).toBe(2);
        expect(stderr.replace('retryable', '')).not.toMatch(/sec(?!ond)|ret/);
      }
    }
  });

  it('is not repeated by the client, or with an unknown flag', async () => {
    const error = await connect({ endpoints: ['redis://:secret@db:6379'] }).catch((e) => e);
    expect(error.stack).not.toContain('secret');
    expect((await runCommand(Get, ['k', '--password=secret'])).stderr).not.toContain('secret');
  });

  it('is hidden in place, and nowhere else', () => {
    expect(redact("cannot read 'redis://:read@db'", ['redis://:read@db'])).toBe(
      "cannot read 'redis://:***@db'",
    );
    expect(redact('ann:pw@db:1 failed', ['--endpoints=ann:pw@db:1'])).toBe('ann:***@db:1 failed');
    expect(redactUrls('{"a":"/tmp/redis:/u:p\\"w@h","b":"http://h:1","c":"x@y"}')).toBe(
      '{"a":"/tmp/redis:/u:***@h","b":"http://h:1","c":"x@y"}',
    );
  });

  it('is hidden if it has no colon before it, unlike an @ in a path', () => {
    const urls = ['redis://secret@db:6379/0', 'rediss://sec/ret@db', 'https://token@host/a'];
    expect(urls.map(redactUrls)).toEqual([
      'redis://***@db:6379/0',
      'rediss://***@db',
      'https://***@host/a',
    ]);
    for (const text of ['s3://bucket/a@b', 'file:///x/@scope/y', 'redis://db/0 a@b'])
      expect(redact(text, [text.split(' ')[0]])).toBe(text);
  });

  it.each(['sec#ret', 'sec/ret', '123/ret', 'sec?ret', '100%ret'])('%s gets its cause', (text) => {
    const parseUrl = () => parseRedisUrl(`redis://:${text}@db:6379/0`);
    expect(parseUrl).toThrow('the password in --from has one of # / ? %, which a URL must encode');
    expect(parseRedisUrl(`redis://:${encodeURIComponent(text)}@db/0`).password).toBe(text);
  });
});
