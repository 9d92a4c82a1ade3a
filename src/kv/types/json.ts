/**
 * JSON documents. A document is stored like a list of one element, which is its canonical text.
 *
 * @see docs/guide/json.md
 */

import { MAX_VALUE_BYTES } from '../../api/limits.js';
import { BAD_FORMAT } from '../handler/errors.js';
import { JSON_DOCUMENT, type Key, type Txn } from '../handler/txn.js';
import { DOCUMENT_TOO_LARGE } from '../json/editor.js';
import { JsonNode, UNMETERED } from '../json/node.js';
import { parseJson } from '../json/parse.js';
import type { ValueType } from './value-type.js';

const PLACEHOLDER = Buffer.from('null');

function storedText(key: Key): Uint8Array {
  const text = key.slice(0, 1)[0]?.value;
  // Data that a coordinator has yet to fetch appears empty, in a run that it will discard.
  return text?.length ? text : PLACEHOLDER;
}

/**
 * Whether an existing key's document is a placeholder. A write must not fail on one: that would end
 * the run, and the coordinator would fetch a batch's documents in one round trip each.
 */
export const isUnfetched = (key: Key): boolean => storedText(key) === PLACEHOLDER;

/**
 * Returns the root of a key's document, or null if the key does not exist.
 *
 * @throws {CommandError} `WRONG_TYPE` if the key holds another type.
 */
export const readDocument = (txn: Txn, key: Key): JsonNode | null =>
  key.holds(JSON_DOCUMENT) ? JsonNode.root(storedText(key), txn) : null;

/**
 * Creates or replaces a key's document, and keeps its expiry.
 *
 * @param text - Canonical text, from `parseJson` or a `JsonEditor`.
 * @throws {CommandError} If the key holds another type, or the text is too long.
 */
export function writeDocument(key: Key, text: Uint8Array): void {
  // Throws for a key of another type.
  key.holds(JSON_DOCUMENT);
  if (text.length > MAX_VALUE_BYTES) throw DOCUMENT_TOO_LARGE;
  const { expiresAt } = key;
  // Editing the old tree instead would log every intermediate version that a transaction writes.
  key.createCollection(JSON_DOCUMENT);
  key.splice(0, 0, text);
  if (expiresAt !== null) key.setExpiry(expiresAt);
}

export const JSON_TYPE: ValueType<'ReJSON-RL'> = {
  name: 'ReJSON-RL',
  encoding: () => 'raw',
  dump: (_txn, key) => [storedText(key)],
  checkElement({ name, value }) {
    if (name !== '' || !parseJson(value, UNMETERED).equals(value)) throw BAD_FORMAT;
  },
  restore(txn, key, texts) {
    for (const text of texts) writeDocument(key, parseJson(text, txn));
  },
};
