import { bulk, toPairs } from '../../../api/reply.js';
import type { RdbItems } from '../../../kv/types/rdb/rdb-object.js';
import { toName } from '../operations.js';
import { type Element, fromJsonBytes, toChunks, toJsonBytes, toScore } from '../records.js';
import type { SourceKey } from '../source-key.js';
import { compareMembers, elementsToParts, isLargeElement, pagesToParts } from './collection.js';
import type { ValueType } from './value-type.js';

/** A score is text in RESP2, and may be a number in rkv's client. */
function parseScore(reply: Buffer | number): number | 'inf' | '-inf' {
  if (typeof reply === 'number') return toScore(reply);
  const text = reply.toString();
  return text === 'inf' || text === '-inf' ? text : Number(text);
}

async function* readPages(key: SourceKey): AsyncGenerator<Element[]> {
  for await (const items of key.scan('ZSCAN'))
    yield toPairs(items).map(([member, score]) => ({
      member: toJsonBytes(member),
      score: parseScore(score),
    }));
}

function* toElements(items: Iterable<RdbItems['zset']>): Iterable<Element> {
  for (const { member, score } of items) yield { member, score: toScore(score) };
}

export const SORTED_SET_TYPE: ValueType<'zset'> = {
  read: (key) => pagesToParts(readPages(key)),
  fromRdb: ({ items }) => elementsToParts(toElements(items)),
  isSuspect: isLargeElement,
  toRdb: ({ value }) =>
    value.map(({ member, score }) => ({
      member: fromJsonBytes(member),
      score: typeof score === 'number' ? score : score === 'inf' ? Infinity : -Infinity,
    })),
  write: ({ value }) =>
    toChunks(value).map((chunk) => {
      const args: Buffer[] = [];
      for (const { member, score } of chunk) args.push(bulk(`${score}`), toName(member));
      return [{ name: 'zadd', args }];
    }),
  compare: (comparison) =>
    compareMembers(comparison, 'ZCARD', async ({ value }, { key, server }) => {
      const members = value.map(({ member }) => fromJsonBytes(member));
      const scores = await server.call<(Buffer | number | null)[]>('ZMSCORE', key, ...members);
      const isSame = scores.every(
        (score, i) => score !== null && parseScore(score) === value[i]?.score,
      );
      return isSame ? scores.length : 'value';
    }),
};
