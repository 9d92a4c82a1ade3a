import { scryptSync } from 'node:crypto';
import { expect, it } from 'vitest';
import { PasswordHasher } from '../../../src/server/auth/passwords.js';

it('does not take a padded password for one that was hashed without a digest', async () => {
  const salt = Buffer.alloc(16, 1);
  const key = scryptSync('pw', salt, 32, { N: 2 ** 15, maxmem: 64 * 1024 * 1024 });
  const hash = `scrypt:15:8:1:${Buffer.concat([salt, key]).toString('base64url')}`;
  const hasher = new PasswordHasher();
  expect(await hasher.findMatch(Buffer.from('pw'), [hash])).toBe(hash);
  expect(await hasher.findMatch(Buffer.from('pw\0'), [hash])).toBeNull();
});
