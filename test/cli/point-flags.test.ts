import { expect, it } from 'vitest';
import { parsePointTarget } from '../../src/cli/point-flags.js';

it.each([
  '2027-01-02T09:14Z',
  '2027-01-02T09:14:00.000999Z',
  '2027-01-02 10:14:00+01:00',
  '2027-01-01T23:14:00-1000',
])('accepts the time %s', (text) =>
  expect(parsePointTarget(text)).toEqual({ kind: 'time', time: Date.UTC(2027, 0, 2, 9, 14) }),
);

it("accepts a point's ID", () => {
  expect(parsePointTarget('c3p120')).toEqual({ kind: 'id', chain: 3, index: 120 });
});

it.each([
  '',
  '120',
  '2027-01-02',
  '2027-01-02T09:14:07',
  '2027-02-30T09:14Z',
  '2027-13-02T09:14Z',
  '2027-01-02T25:14Z',
])("rejects '%s'", (text) =>
  expect(() => parsePointTarget(text)).toThrow('neither a time with a zone'),
);
