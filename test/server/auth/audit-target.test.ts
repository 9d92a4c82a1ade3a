import { expect, it } from 'vitest';
import { auditTarget } from '../../../src/server/auth/audit-target.js';

it('redacts secrets at any depth, but shows that a user has no password', () => {
  const request = (secret: unknown) => ({
    password: secret,
    values: { requirepass: secret, masterauth: secret },
    users: [{ name: 'app', noPassword: true, passwordHashes: secret }],
  });
  for (const secret of ['s3cret', ['s3cret'], 1234])
    expect(auditTarget(request(secret))).toEqual(request('(redacted)'));
});

it('cuts long values, and keeps the fields after them', () => {
  expect(auditTarget({ args: Array(1000).fill(Buffer.alloc(300, 'x')), node: 4 })).toEqual({
    args: [...Array(32).fill(`${'x'.repeat(256)}... (44 more)`), '... (968 more)'],
    node: 4,
  });
});

it('bounds the size of a deeply nested request', () => {
  const nested = (depth: number): unknown[] => Array(32).fill(depth === 0 ? 1 : nested(depth - 1));
  expect(JSON.stringify(auditTarget(nested(8))).length).toBeLessThan(10_000);
});
