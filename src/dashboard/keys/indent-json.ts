import type { Bytes } from './bytes.js';

/** A string, which may lack its end; an empty container; or a delimiter. */
const TOKEN = /"[^"\\]*(?:\\.[^"\\]*)*"?|\{\}|\[\]|[{}[\],:]/g;

/**
 * Indents compact JSON text, which may be cut off anywhere. Parsing it instead would reorder members
 * and round numbers.
 */
export function indentJson(bytes: Bytes): string {
  const newLine = (level: number): string => `\n${'  '.repeat(level)}`;
  let depth = 0;
  return new TextDecoder().decode(bytes).replace(TOKEN, (token) => {
    if (token === '{' || token === '[') return token + newLine(++depth);
    if (token === '}' || token === ']') return newLine(--depth) + token;
    if (token === ',') return token + newLine(depth);
    return token === ':' ? ': ' : token;
  });
}
