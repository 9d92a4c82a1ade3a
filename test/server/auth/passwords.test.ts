import { scryptSync } from 'node:crypto';
import { expect, it } from 'vitest';
import { parseBasicAuth } from '../../../src/server/auth/access-control.js';
import { PasswordHasher } from '../../../src/server/auth/passwords.js';
import { memoryAccessControl } from './support.js';

it('does not take a padded password for one that was hashed without a digest', async () => {
  const salt = Buffer.alloc(16, 1);
  const key = scryptSync('pw', salt, 32, { N: 2 ** 15, maxmem: 64 * 1024 * 1024 });
  const hash = `scrypt:15:8:1:${Buffer.concat([salt, key]).toString('base64url')}`;
  const hasher = new PasswordHasher();
  expect(await hasher.findMatch(Buffer.from('pw'), [hash])).toBe(hash);
  expect(await hasher.findMatch(Buffer.from('pw\0'), [hash])).toBeNull();
});

it.each(['\ufffd\ufffd', 'a\ud800'])(
  'does not store %j, which other bytes also give',
  async (password) => {
    const { users } = memoryAccessControl().auth;
    await expect(users.add('admin', 'app', { password })).rejects.toThrow('not UTF-8');
    await expect(users.update('admin', 'app', { password })).rejects.toThrow('not UTF-8');
  },
);

it('takes the exact bytes from a Basic token, and nothing but the token', () => {
  const password = Buffer.of(0xff, 0xfe, 0xef);
  const bytes = Buffer.concat([Buffer.from('app:'), password]);
  const token = bytes.toString('base64');
  for (const valid of [token, bytes.toString('base64url')])
    expect(parseBasicAuth(`Basic ${valid}`)).toEqual({ user: 'app', password });
  for (const altered of [`${token}more`, `!${token}`, token.replace('w==', 'x==')])
    expect(parseBasicAuth(`Basic ${altered}`)).toBeNull();
});
