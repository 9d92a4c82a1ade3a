/**
 * Completes the decoded batches of a commit with the data that the prepare has logged. Writes are
 * found by revision and key, because replicas may have grouped the intent's buckets differently.
 */

import { toRecorded } from '../../api/reply.js';
import { isSameRequest } from '../../api/request.js';
import { assert, must } from '../../common/assert.js';
import { NameMap } from '../../common/map-key.js';
import { type Intent, type IntentReply, toKeyId, writesOf } from '../entry/intent.js';
import type { Mutation } from '../entry/mutation.js';
import type { KeyWrite, WriteBatch } from '../entry/types.js';

/** Adds the string or the edits that a decoded write omits. */
export function withData(write: KeyWrite, mutation: Mutation): KeyWrite {
  if (mutation.kind === 'delete') return write;
  if (mutation.kind === 'string') return { ...write, value: mutation.value };
  return { ...write, tree: { ...must(write.tree, 'a tree write'), edits: mutation.edits } };
}

export class IntentData {
  /** By revision, a space and `KeyId`. */
  readonly #mutations = new NameMap<Mutation>();
  readonly #replies: IntentReply[] = [];

  /** @param intents - Those that the commit resolves. */
  constructor(intents: readonly Intent[]) {
    for (const intent of intents) {
      for (const { revision, mutation } of writesOf(intent))
        this.#mutations.set(`${revision} ${toKeyId(mutation.ref)}`, mutation);
      this.#replies.push(...intent.replies);
    }
  }

  complete({ requestId, revision, writes, clears, extra }: WriteBatch): WriteBatch {
    const effects = must(extra, 'the effects of a commit');
    const replies = this.#replies
      .filter((each) => requestId !== null && isSameRequest(requestId, each.requestId))
      .map(({ bucket, result }) => ({ bucket, reply: toRecorded(result) }));
    assert(requestId === null || replies.length > 0, 'a committed reply must have been prepared');
    const completed = writes.map((write) => this.#completeWrite(write, effects.keyRevision));
    return {
      requestId,
      replies,
      revision,
      writes: completed,
      clears,
      extra: effects,
      intentData: 'included',
    };
  }

  #completeWrite(write: KeyWrite, revision: number): KeyWrite {
    const mutation = must(this.#mutations.get(`${revision} ${toKeyId(write)}`), 'a prepared write');
    return withData(write, mutation);
  }
}
