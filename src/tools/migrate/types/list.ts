import { toValue } from '../operations.js';
import { type Element, fromJsonBytes, toChunks, toJsonBytes } from '../records.js';
import type { SourceKey } from '../source-key.js';
import { elementsToParts, isLargeElement, pagesToParts } from './collection.js';
import { compareDigests } from './digest.js';
import type { ValueType } from './value-type.js';

async function* readPages(key: SourceKey): AsyncGenerator<Element[]> {
  for (let start = 0; ;) {
    const { page, count } = await key.fetch((size) =>
      key.call<Buffer[]>('LRANGE', start, start + size - 1),
    );
    yield page.map(toJsonBytes);
    if (page.length < count) return;
    start += count;
  }
}

export const LIST_TYPE: ValueType<'list'> = {
  read: (key) => pagesToParts(readPages(key)),
  fromRdb: ({ items }) => elementsToParts(items),
  isSuspect: isLargeElement,
  toRdb: ({ value }) => value.map(fromJsonBytes),
  write: ({ value }) =>
    toChunks(value).map((chunk) => [{ name: 'rpush', args: chunk.map(toValue) }]),
  compare: (comparison) =>
    compareDigests(comparison, (digest, { value }) => {
      for (const element of value) digest.update(JSON.stringify(element));
    }),
};
