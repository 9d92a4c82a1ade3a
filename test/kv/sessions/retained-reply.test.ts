import { describe, expect, it } from 'vitest';
import { MAX_CACHED_LIST_REPLY_BYTES } from '../../../src/common/limits.js';
import type { Reply } from '../../../src/common/reply.js';
import { retainReply } from '../../../src/kv/sessions/retained-reply.js';

const integers = (count: number): Reply => ({
  kind: 'list',
  items: Array.from({ length: count }, (_, i) => ({ kind: 'integer', value: BigInt(i) })),
});

describe('retainReply', () => {
  it('retains the full reply of a typical transaction', () => {
    expect(retainReply(integers(5_000), false)).toEqual(integers(5_000));
  });

  it('drops the payload if a list is too large or the table is full', () => {
    const items = [{ kind: 'bytes', bytes: Buffer.alloc(MAX_CACHED_LIST_REPLY_BYTES) }] as const;
    expect(retainReply({ kind: 'list', items }, false)).toEqual({ kind: 'applied' });
    expect(retainReply({ kind: 'bytes', bytes: Buffer.alloc(1) }, true)).toEqual({
      kind: 'applied',
    });
    expect(retainReply({ kind: 'integer', value: 7n }, true)).toEqual({
      kind: 'integer',
      value: 7n,
    });
  });

  it('copies the reply bytes', () => {
    const value = Buffer.from('value');
    const retained = retainReply({ kind: 'bytes', bytes: value }, false);
    value.fill(0);
    expect(retained).toMatchObject({ bytes: Buffer.from('value') });
  });
});
