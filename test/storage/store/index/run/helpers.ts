import { fromByteKey } from '../../../../../src/common/bytes.js';
import type { Analysis, ColumnValues } from '../../../../../src/storage/store/index/run/types.js';

/** Words get positions, and tags do not. No word may equal a tag. */
export function toAnalysis(
  words: readonly string[],
  tags: readonly string[] = [],
  columns: readonly ColumnValues[] = [],
): Analysis {
  const terms = new Map<string, number[]>(tags.map((tag) => [tag, []]));
  for (const [position, word] of words.entries())
    terms.set(word, [...(terms.get(word) ?? []), position]);
  const endsOf = (parts: Iterable<{ length: number }>): Uint32Array => {
    let end = 0;
    return Uint32Array.from(parts, ({ length }) => {
      end += length;
      return end;
    });
  };
  return {
    termBytes: fromByteKey([...terms.keys()].join('')),
    termEnds: endsOf(terms.keys()),
    frequencies: Uint32Array.from(terms.values(), ({ length }) => length || 1),
    positions: Uint32Array.from([...terms.values()].flat()),
    positionEnds: endsOf(terms.values()),
    columns,
    length: words.length,
  };
}
