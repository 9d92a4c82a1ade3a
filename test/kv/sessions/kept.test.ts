import { describe, expect, it } from 'vitest';
import { MAX_CACHED_LIST_REPLY_BYTES } from '../../../src/common/limits.js';
import type { Reply } from '../../../src/common/reply.js';
import { retainReply } from '../../../src/kv/sessions/retained-reply.js';

const integers = (count: number): Reply => ({
  kind: 'list',
  items: Array.from({ length: count }, (_, i) => ({ kind: 'integer', value: BigInt(i) })),
});

describe('what is kept of a reply', () => {
  it('is all of what a common transaction answers', () => {
    expect(retainReply(integers(5_000), false)).toEqual(integers(5_000));
  });

  it('is only that it was done, of a list beyond the bound and when there is no room', () => {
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

  it('owns its bytes', () => {
    const value = Buffer.from('value');
    const kept = retainReply({ kind: 'bytes', bytes: value }, false);
    value.fill(0);
    expect(kept).toMatchObject({ bytes: Buffer.from('value') });
  });
});
