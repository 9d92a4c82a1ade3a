import { expect, it } from 'vitest';
import type { EpochMs, Revision } from '../../../src/common/ids.js';
import { MAX_REPLY_DEPTH, type Reply } from '../../../src/common/reply.js';
import { decodeStep, encodeStep, type StepMessage } from '../../../src/kv/locks/messages.js';

it('carries the deepest allowed reply in a commit', () => {
  let reply: Reply = 1;
  for (let depth = 0; depth < MAX_REPLY_DEPTH; depth++) reply = [reply];
  const message: StepMessage<'txn.commit'> = [[['id', 0, 1 as EpochMs], 1 as Revision, reply], []];
  expect(decodeStep(encodeStep('txn.commit', message))).toEqual(message);
});
