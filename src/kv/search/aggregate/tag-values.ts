/**
 * FT.TAGVALS lists the tags of a field. It reads them from the column of the live documents, because the
 * postings keep the tags of deleted ones until a merge.
 */

import { MAX_REPLY_BYTES } from '../../../api/limits.js';
import { bulk, ITEM_OVERHEAD_BYTES, type Reply, setReply } from '../../../api/reply.js';
import { type ByteKey, toByteKey } from '../../../common/bytes.js';
import { NameSet } from '../../../common/map-key.js';
import type { Steps } from '../../../common/steps.js';
import { CommandError } from '../../handler/errors.js';
import { fieldNamed } from '../language/fields.js';
import { splitTags, tagFormOf } from '../language/tags.js';
import { normalizeInSteps } from '../language/unicode.js';
import { collect } from '../query/collect.js';
import type { Matches, Strings } from '../query/collector.js';
import type { IndexSource } from '../query/source.js';
import type { Schema, TagField } from '../types.js';
import { ITEM_UNITS } from '../work.js';
import { writePart } from './collectors.js';
import { Meter } from './meter.js';
import type { AggregatePart } from './plan.js';
import { readRows } from './row-codec.js';
import { firstInOrder } from './rows.js';
import { compareValues, detached } from './values.js';

const TOO_MANY_TAGS = new CommandError(
  `ERR the tags exceed the limit of ${MAX_REPLY_BYTES} bytes; read them with FT.AGGREGATE and WITHCURSOR`,
  'REPLY_TOO_LARGE',
);
const TAG_OVERHEAD_BYTES = 64;

/** @throws {CommandError} Unless the schema has such a TAG field. */
export function findTagField(schema: Schema, attribute: Uint8Array): TagField {
  const field = fieldNamed(schema, toByteKey(attribute));
  if (field?.type === 'TAG') return field;
  throw new CommandError(field === undefined ? 'No such field' : 'Not a tag field');
}

class TagSet {
  readonly tags = new NameSet();
  readonly #meter: Meter;
  #replyBytes = 0;

  constructor(meter: Meter) {
    this.#meter = meter;
  }

  add(tag: ByteKey): void {
    if (this.tags.has(tag)) return;
    this.#replyBytes += ITEM_OVERHEAD_BYTES + tag.length;
    if (this.#replyBytes > MAX_REPLY_BYTES) throw TOO_MANY_TAGS;
    this.#meter.charge(TAG_OVERHEAD_BYTES + tag.length);
    this.tags.add(detached(tag));
  }
}

/** Returns one shard's part. */
export function listTags(
  source: IndexSource,
  schema: Schema,
  field: TagField,
): Promise<AggregatePart> {
  const { budget } = source;
  const meter = new Meter((bytes) => budget.charge(bytes));
  const set = new TagSet(meter);
  function* add({ dictionary, ordinals }: Strings): Steps {
    const isSeen = new Uint8Array(dictionary.length);
    for (const ordinal of ordinals) isSeen[ordinal] = 1;
    for (const [ordinal, value] of dictionary.entries()) {
      if (isSeen[ordinal] === 0) continue;
      for (const tag of splitTags(field, value)) {
        if (tag !== '' || field.indexesEmpty)
          set.add(yield* normalizeInSteps(tag, tagFormOf(field)));
        if (meter.isDue(4 * ITEM_UNITS + tag.length)) yield;
      }
    }
  }
  function* rows(): Generator<[ByteKey]> {
    for (const tag of set.tags) yield [tag];
  }
  return collect(source, schema, { query: { kind: 'all' }, knn: null, keys: null }, null, {
    needsScores: false,
    fields: [field],
    async visit(matches: Matches) {
      if (!field.isUnindexed) await budget.run(add(await matches.strings(field)));
    },
    async finish() {
      return { chunks: await budget.run(writePart(rows(), meter)), total: 0, hasMore: false };
    },
  });
}

/** Returns the tags of all shards in order. */
export function* tagValuesReply(parts: readonly AggregatePart[], meter: Meter): Steps<Reply> {
  const set = new TagSet(meter);
  for (const [tag] of readRows(parts.flatMap(({ chunks }) => chunks))) {
    set.add(tag as ByteKey);
    if (meter.isDue(2 * ITEM_UNITS)) yield;
  }
  const items: Reply[] = [];
  for (const tag of yield* firstInOrder(set.tags, compareValues, meter)) {
    meter.charge(2 * TAG_OVERHEAD_BYTES + tag.length);
    items.push(bulk(tag));
    if (meter.isDue(2 * ITEM_UNITS)) yield;
  }
  return setReply(items);
}
