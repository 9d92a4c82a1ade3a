/** The shards refuse the prepare of a group that has already committed. */

import { expect, it } from 'vitest';
import { refusalOutcome } from '../../../src/cluster/txn/prepare.js';
import type { Refusal } from '../../../src/kv/participant/participant.js';
import { inDoubt } from './support.js';

const { requestId } = inDoubt(1);
const result = { memberResults: [1, 2] };

it.each<Refusal>([
  { outcome: 'duplicate', requestId: inDoubt(2).requestId, result: { reply: 2 } },
  { outcome: 'refused', code: 'ALREADY_COMPLETED', message: 'acknowledged' },
])("a member's outcome $outcome does not hide that its group has committed", (member) => {
  const beside = (...others: Refusal[]) => refusalOutcome([member, ...others], requestId);
  expect(beside({ outcome: 'duplicate', requestId, result })).toEqual({
    kind: 'committed',
    result,
  });
  expect(beside({ outcome: 'conflict' })).toEqual({ kind: 'conflict' });
  expect(beside()).toMatchObject({ kind: 'failed' });
});
