import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as fc from 'fast-check';
import { afterAll, afterEach, expect, it, vi } from 'vitest';
import { credentialsFromFlags } from '../../src/cli/client-command.js';
import { loginInterceptors } from '../../src/client/security.js';
import { readPasswordFile } from '../../src/config/password-file.js';

const dir = mkdtempSync(join(tmpdir(), 'rkv-password-'));
afterAll(() => rmSync(dir, { recursive: true }));
afterEach(() => vi.unstubAllEnvs());

function read(content: string | Buffer): Promise<string> {
  writeFileSync(join(dir, 'password'), content);
  return readPasswordFile(join(dir, 'password'));
}

it('reads the visible password, with any BOM, line ends and blank lines', async () => {
  const unit = fc.constantFrom('a', ' ', '#', 'я', '😀', '\ufffd');
  const password = fc.string({ unit }).filter((text) => text.trim() !== '');
  const before = fc.constantFrom('', '\ufeff', '\n', '\ufeff \r\n');
  const after = fc.constantFrom('', '\n', '\r\n', '\r', '\n\n', '\r\n \r\n');
  await fc.assert(
    fc.property(before, password, after, async (prefix, text, suffix) => {
      expect(await read(prefix + text + suffix)).toBe(text);
    }),
  );
});

it('keeps the line ends within a password', async () => {
  expect(await read('first\nsecond\n')).toBe('first\nsecond');
});

it.each([
  ['CP1251', Buffer.of(0xef, 0xe0, 0xf0), 'not UTF-8'],
  ['UTF-16', Buffer.from('\ufeffpw', 'utf16le'), 'not UTF-8'],
  ['UTF-16 without a BOM', Buffer.from('pw', 'utf16le'), 'as UTF-16 does'],
  ['blank lines', '\n\n', 'must contain a password'],
  ['a long password', 'x'.repeat(1025), '1 to 1024 bytes'],
])('refuses %s', (_, content, message) => expect(read(content)).rejects.toThrow(message));

it('refuses a password whose bytes were replaced, or would be', async () => {
  vi.stubEnv('RKV_PASSWORD', Buffer.of(0xef, 0xe0).toString());
  await expect(credentialsFromFlags({})).rejects.toThrow('RKV_PASSWORD is not UTF-8');
  expect(() => loginInterceptors({ endpoints: [], password: 'a\ud800' })).toThrow('Unicode');
  expect(loginInterceptors({ endpoints: [], password: '😀\ufffd' })).toHaveLength(1);
});
