import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import { readPeerSecrets } from '../../src/config/peer-secret-file.js';

const OLD = 'a1'.repeat(16);
const NEW = 'b2'.repeat(32);

async function read(contents: string | Buffer): Promise<string[]> {
  const dir = await mkdtemp(join(tmpdir(), 'rkv-secret-'));
  onTestFinished(() => rm(dir, { recursive: true }));
  await writeFile(join(dir, 'secret'), contents);
  return readPeerSecrets(join(dir, 'secret'));
}

it.each([OLD, `${OLD}\n`, `\uFEFF${OLD}\r\n`, `\n ${OLD}\t\r\r`])('reads %j', async (text) => {
  expect(await read(text)).toEqual([OLD]);
});

it('reads both secrets of a rotation', async () => {
  expect(await read(`${OLD}\r\n\r\n${NEW}\r\n`)).toEqual([OLD, NEW]);
});

it.each([
  ['is empty', '\n'],
  ['fewer than 32', OLD.slice(1)],
  ['at most 2', `${OLD}\n${NEW}\n${OLD}\n`],
  ['comments', `# The secret of the production cluster\n${OLD}`],
  ['not UTF-8', Buffer.from(`\uFEFF${OLD}`, 'utf16le')],
  ['exceeds the limit', OLD.repeat(1000)],
])('says "%s" without quoting the file', async (cause, contents) => {
  const error = await read(contents).catch((thrown) => thrown);
  expect(error.message).toContain(cause);
  expect(error.message).not.toContain('a1a1');
});
