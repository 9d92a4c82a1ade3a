import { describe, expect, it } from 'vitest';
import { commandCode } from '../../../src/common/commands/table.js';
import type { MonoMs } from '../../../src/common/ids.js';
import { LINEARIZABLE } from '../../../src/common/request.js';
import { extractBucketRange } from '../../../src/server/grpc/bucket-range.js';

const request = (name: string, ...args: string[]) => ({
  command: { code: commandCode(name), database: 0, args: args.map((word) => Buffer.from(word)) },
  requestId: null,
  read: LINEARIZABLE,
  deadline: 1 as MonoMs,
});

describe('extractBucketRange', () => {
  it('extracts the range from a scan', () => {
    expect(
      extractBucketRange(request('scan', '', '', 'KEYSONLY', 'FIRST', '16', 'LAST', '31')),
    ).toEqual({
      ...request('scan', '', '', 'KEYSONLY'),
      buckets: { first: 16, last: 31 },
    });
  });

  it.each([
    request('mset', 'FIRST', '1', 'LAST', '2'),
    request('scan', 'a', 'b', 'REVERSE'),
    request('scan', '', ''),
    request('scan', '', '', 'FIRST', '16', 'LAST', '256'),
    request('scan', '', '', 'FIRST', '16', 'LAST', '3'),
    request('scan', '', '', 'FIRST', '-1', 'LAST', '3'),
  ])('leaves %j unchanged', (item) => {
    expect(extractBucketRange(item)).toBe(item);
  });
});
