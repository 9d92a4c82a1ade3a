import { MAX_VALUE_BYTES } from '../../../api/limits.js';
import { replyError } from '../../../api/reply.js';
import { RkvError } from '../../../common/errors.js';
import { CommandError } from '../../../kv/handler/errors.js';
import { JsonNode, UNMETERED } from '../../../kv/json/node.js';
import { parseJson } from '../../../kv/json/parse.js';
import { operation, requireMaxLength } from '../operations.js';
import { fromJsonBytes, type JsonBytes, toJsonBytes } from '../records.js';
import { isSameJson } from './json-equality.js';
import type { KeyCopy, ValueType } from './value-type.js';

/**
 * Returns the canonical text of a JSON document.
 *
 * @throws {RkvError} `LIMIT` if the document is too large or too deep, or is not valid JSON. Other
 *   servers accept some text that rkv does not, such as `1e999`, so such a key can be skipped too.
 */
function toDocument(json: JsonBytes): Buffer {
  try {
    const text = parseJson(fromJsonBytes(json), UNMETERED);
    return requireMaxLength('the document', text, MAX_VALUE_BYTES);
  } catch (error) {
    if (!(error instanceof CommandError)) throw error;
    throw new RkvError('LIMIT', `invalid document: ${replyError(error.reply).message}`);
  }
}

/**
 * Ignores the order of members, which Redis changes when it deletes one, and how the source spells
 * strings and numbers.
 */
async function isSameDocument(source: KeyCopy, target: KeyCopy): Promise<boolean> {
  const read = ({ server, key }: KeyCopy) => server.call<Buffer | null>('JSON.GET', key);
  const [expected, actual] = await Promise.all([read(source), read(target)]);
  if (expected === null || actual === null) return expected === actual;
  if (expected.equals(actual)) return true;
  try {
    return isSameJson(
      JsonNode.root(toDocument(expected), UNMETERED),
      JsonNode.root(actual, UNMETERED),
    );
  } catch (error) {
    // rkv cannot store the source's document, so it has a different one.
    if (error instanceof RkvError) return false;
    throw error;
  }
}

export const JSON_TYPE: ValueType<'ReJSON-RL'> = {
  async *read(key) {
    const text = await key.call<Buffer | null>('JSON.GET');
    if (text !== null) yield { value: toJsonBytes(text) };
  },
  *fromRdb({ items }) {
    for (const text of items) yield { value: text };
  },
  // The decoder of the file has not validated the text.
  isSuspect: () => true,
  toRdb: ({ value }) => [fromJsonBytes(value)],
  write: ({ value }) => [[operation('json.set', '$', toDocument(value))]],
  compare: async ({ source, target }) => ((await isSameDocument(source, target)) ? null : 'value'),
};
