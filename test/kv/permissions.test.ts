import * as fc from 'fast-check';
import { expect, it } from 'vitest';
import { Permissions } from '../../src/kv/access/permissions.js';
import { type Access, scanPrefix } from '../../src/kv/spec/access.js';

it('allows exactly the names that start with one of its prefixes', async () => {
  const text = fc.string({ unit: fc.constantFrom('a', 'c', 'e'), maxLength: 4 });
  await fc.assert(
    fc.property(fc.array(text), text, (prefixes, key) => {
      const readKeys = prefixes.map((prefix) => `${prefix}*`);
      const permissions = new Permissions({
        rights: ['read'],
        readKeys,
        writeKeys: [],
        channels: [],
      });
      const name = Buffer.from(key);
      const isAllowed = prefixes.some((prefix) => key.startsWith(prefix));
      for (const access of [{ kind: 'read', name } satisfies Access, scanPrefix(name)])
        expect(permissions.findDenied([access]) === null).toBe(isAllowed);
    }),
    { numRuns: 1000 },
  );
});
