import { toName } from '../operations.js';
import { type Element, fromJsonBytes, toChunks, toJsonBytes } from '../records.js';
import type { SourceKey } from '../source-key.js';
import { compareMembers, elementsToParts, isLargeElement, pagesToParts } from './collection.js';
import type { ValueType } from './value-type.js';

async function* readPages(key: SourceKey): AsyncGenerator<Element[]> {
  for await (const members of key.scan('SSCAN')) yield members.map(toJsonBytes);
}

export const SET_TYPE: ValueType<'set'> = {
  read: (key) => pagesToParts(readPages(key)),
  fromRdb: ({ items }) => elementsToParts(items),
  isSuspect: isLargeElement,
  toRdb: ({ value }) => value.map(fromJsonBytes),
  write: ({ value }) => toChunks(value).map((chunk) => [{ name: 'sadd', args: chunk.map(toName) }]),
  compare: (comparison) =>
    compareMembers(comparison, 'SCARD', async ({ value }, { key, server }) => {
      const found = await server.call<number[]>('SMISMEMBER', key, ...value.map(fromJsonBytes));
      return found.includes(0) ? 'value' : found.length;
    }),
};
