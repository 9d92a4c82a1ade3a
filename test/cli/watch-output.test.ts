/** The command of `rkv watch` gets the exact key and value, or does not run. */
import { expect, it } from 'vitest';
import { runForEvent, withValue } from '../../src/cli/watch-output.js';
import type { Client } from '../../src/client/client.js';
import type { KeyEvent } from '../../src/client/types.js';

const put = (key: string, value: string | null): KeyEvent => ({
  type: 'put',
  key: Buffer.from(key, 'latin1'),
  value: value === null ? null : Buffer.from(value, 'latin1'),
  valueType: 'string',
  isValueOmitted: value === null,
  isInitial: false,
  revision: 7,
  token: 'T',
});

/** Returns 0 if the command sees these variables. */
const run = (event: KeyEvent, expected: string, options = {}) =>
  runForEvent(
    ['sh', '-c', 'test "$RKV_EVENT_KEY=$RKV_EVENT_VALUE" = "$0"', expected],
    event,
    { hex: false, omitsValue: false, ...options },
    new AbortController().signal,
  );

it.each([
  ['k', 'a\0', 'its value has NUL', '6b=6100'],
  ['k', '\xff', 'its value has NUL or invalid UTF-8', '6b=ff'],
  ['\0', 'v', 'its key has NUL', '00=76'],
  ['\xff', 'v', 'its key has NUL or invalid UTF-8', 'ff=76'],
])('needs a flag for the key %j with the value %j', async (key, value, message, hex) => {
  await expect(run(put(key, value), '')).rejects.toThrow(message);
  expect(await run(put(key, value), hex, { hex: true })).toBe(0);
});

it.each([
  ['needs 200000 bytes', put('k', 'v'.repeat(200_000))],
  ['its type is hash', { ...put('k', null), valueType: 'hash', isValueOmitted: false }],
])('needs --no-value: %s', async (message, event) => {
  await expect(run(event, '')).rejects.toThrow(message);
  expect(await run(event, 'k=', { omitsValue: true })).toBe(0);
});

it('reads an omitted value only at the revision of its event', async () => {
  const storing = (revision: number) =>
    ({ get: async () => ({ value: Buffer.from('v'), revision }) }) as unknown as Client;
  expect(await withValue(storing(7), put('k', null))).toEqual(put('k', 'v'));
  await expect(withValue(storing(8), put('k', null))).rejects.toMatchObject({
    details: { hint: '--no-value, or --resume=T to skip this event' },
  });
});
