/** Sorts the members of large collections into the order in which they are cheapest to write. */

import type { ByteKey } from '../../common/bytes.js';
import { memberName } from '../../kv/types/element-names.js';
import {
  CHUNK_BYTES,
  CHUNK_ITEMS,
  fromJsonBytes,
  type KeyRecord,
  payloadBytes,
  type SourceRecord,
  toChunks,
} from './records.js';
import { type Member, type MemberRecord, nameOf } from './write-plan.js';

/** Limits of a run: the consecutive parts that are sorted together in memory. */
const MAX_RUN_PARTS = 128;
const MAX_RUN_BYTES = 16 * CHUNK_BYTES;
/**
 * A sorted set is ordered both by name and by score. Sorting by name within slices of neighboring scores
 * confines each write in both orders (Leutenegger et al., "STR: A Simple and Efficient Algorithm for R-Tree Packing").
 */
const SLICE_MEMBERS = 16 * CHUNK_ITEMS;

const scoreOf = (member: Member): number =>
  typeof member === 'object' && 'score' in member ? Number(member.score) || 0 : 0;

function sortMembers(records: readonly MemberRecord[]): Member[] {
  // The last occurrence of a member must still win.
  const byName = new Map<ByteKey, Member>();
  for (const { value } of records)
    for (const member of value) byName.set(memberName(fromJsonBytes(nameOf(member))), member);
  const names = Array.from(byName, ([name, member]) => ({ name, score: scoreOf(member) }))
    .sort((a, b) => a.score - b.score)
    .map(({ name }) => name);
  const sliceLength = records[0]?.type === 'zset' ? SLICE_MEMBERS : names.length;
  const members: Member[] = [];
  for (let start = 0; start < names.length; start += sliceLength)
    for (const name of names.slice(start, start + sliceLength).sort())
      members.push(byName.get(name) as Member);
  return members;
}

function sortRun(run: readonly SourceRecord[]): readonly SourceRecord[] {
  const records = run.map(({ record }) => record as MemberRecord);
  const members = sortMembers(records);
  // A small collection remembers the order in which its members were added.
  if (members.length <= CHUNK_ITEMS) return run;
  const { record: last, fraction } = run.at(-1) as SourceRecord;
  return toChunks(members).map((value, i, { length }) => {
    const part = (records[0]?.part ?? 0) + i;
    return {
      record: { ...last, value, part, more: last.more || i < length - 1 } as KeyRecord,
      fraction,
    };
  });
}

/**
 * Reorders the members of large hashes, sets and sorted sets. In a source's order, nearly every member
 * would rewrite another leaf of the collection's tree, and its ancestors, on every replica. For a set
 * of 150,000 random members, sorting cuts the nodes' CPU time to 0.33.
 *
 * @returns The same data. Afterwards, a part's number tells only whether it is the first.
 * @see docs/internals/collections.md
 */
export async function* inTreeOrder(
  records: AsyncIterable<SourceRecord>,
): AsyncGenerator<SourceRecord> {
  const run: SourceRecord[] = [];
  let bytes = 0;
  for await (const item of records) {
    const { type, value, part, more } = item.record;
    if ((part || more) && (type === 'hash' || type === 'set' || type === 'zset')) {
      run.push(item);
      bytes += payloadBytes(value);
      if (more && run.length < MAX_RUN_PARTS && bytes < MAX_RUN_BYTES) continue;
      yield* sortRun(run.splice(0));
      bytes = 0;
    } else yield item;
  }
}
