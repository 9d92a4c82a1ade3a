/** Reads a stored hash or JSON document for the analyzer and for replies. */

import { MAX_REPLY_BYTES, MAX_REPLY_ELEMENTS } from '../../../api/limits.js';
import { type ByteKey, fromByteKey, toByteKey } from '../../../common/bytes.js';
import type { Steps } from '../../../common/steps.js';
import type { EpochMs } from '../../../common/time.js';
import { DocumentTree } from '../../../storage/store/index/documents.js';
import type { AnalysisResult } from '../../../storage/store/index/run/types.js';
import type {
  Analyzer,
  IndexDefinition,
  StoredDocument,
} from '../../../storage/store/index/types.js';
import { readElements } from '../../../storage/store/pages/page-store.js';
import { HASH } from '../../handler/txn.js';
import { expiryIndexName, MEMBERS_TO, memberName } from '../../types/element-names.js';
import {
  decodeField,
  type Field,
  inInsertionOrder,
  type NamedField,
  toNamedField,
} from '../../types/hash.js';
import { schemaOf } from '../language/definition.js';
import type { WordStarts } from '../language/words.js';
import type { DocumentContent, Field as SchemaField } from '../types.js';
import { analyze } from './analyze.js';

/** A hash can have gigabytes. This bounds what is read of one. */
export const MAX_CONTENT_BYTES = MAX_REPLY_BYTES;

const FIELDS_PER_STEP = 1024;

const isAlive = ({ expiresAt }: Field, asOf: number): boolean =>
  expiresAt === null || expiresAt > asOf;

/**
 * @param hashFields - The fields to read of a hash, or null for all.
 * @param asOf - Hash fields that expire by this cluster time are left out.
 * @returns Null if the fields exceed `MAX_CONTENT_BYTES`, or are too many for a reply.
 */
export async function readContent(
  document: StoredDocument,
  hashFields: readonly ByteKey[] | null,
  asOf: number,
): Promise<DocumentContent | null> {
  const tree = new DocumentTree(document);
  if (document.meta.type !== HASH) {
    const [element] = await tree.read((each) => [...each.select(0, 1)]);
    return { kind: 'json', text: element?.value as Uint8Array };
  }
  if (hashFields === null) return readWholeHash(document, asOf);
  const fields = new Map<ByteKey, Uint8Array>();
  let bytes = 0;
  let next = 0;
  // A repeated lookup continues at the field that needed a page.
  await tree.read((each) => {
    for (; next < hashFields.length && bytes <= MAX_CONTENT_BYTES; next++) {
      const name = hashFields[next] as ByteKey;
      const stored = each.get(memberName(fromByteKey(name)));
      const field = stored && decodeField(stored);
      if (field !== null && isAlive(field, asOf)) fields.set(name, field.value);
      bytes += stored?.length ?? 0;
    }
  });
  return bytes > MAX_CONTENT_BYTES ? null : { kind: 'hash', fields };
}

async function readWholeHash(
  { view, tree, root }: StoredDocument,
  asOf: number,
): Promise<DocumentContent | null> {
  if (root.bytes > MAX_CONTENT_BYTES || root.count > MAX_REPLY_ELEMENTS) return null;
  const fields = new Map<ByteKey, Uint8Array>();
  let unsorted: NamedField[] = [];
  const addUnsorted = (): void => {
    for (const { name, value } of inInsertionOrder(unsorted)) fields.set(toByteKey(name), value);
    unsorted = [];
  };
  for await (const elements of readElements(view, tree, root.page)) {
    for (const element of elements) {
      const field = element.name < MEMBERS_TO ? toNamedField(element) : null;
      if (field !== null && isAlive(field, asOf)) unsorted.push(field);
    }
    // A hash this large has no order, and converting it in one go would block the event loop.
    if (unsorted.length > FIELDS_PER_STEP) addUnsorted();
  }
  addUnsorted();
  return { kind: 'hash', fields };
}

/**
 * Whether every field of a hash has expired, so that the key does not exist for clients. The fields are
 * followed by one element per expiring field, in order of expiry, so the expired ones must be as many.
 */
export function hasOnlyExpiredFields(document: StoredDocument, asOf: number): Promise<boolean> {
  return new DocumentTree(document).read(
    (tree) => tree.rank(expiryIndexName((asOf + 1) as EpochMs, '')) === 2 * tree.rank(MEMBERS_TO),
  );
}

/**
 * The node's `Analyzer`.
 *
 * @param asOf - See `readContent`. By default no field is left out, so that the result depends on no clock.
 * @param wanted - See `analyze`, also for `words`.
 */
export const analyzeStored = (async (
  definition: IndexDefinition,
  document: StoredDocument,
  asOf = -Infinity,
  wanted: ReadonlySet<SchemaField> | null = null,
  words: WordStarts | null = null,
): Promise<Steps<AnalysisResult>> => {
  const content = await readContent(document, identifiersOf(definition), asOf);
  return analyzeSafely(definition, document.key, content, wanted, words);
}) satisfies Analyzer;

const identifiersByIndex = new WeakMap<IndexDefinition, ByteKey[]>();

function identifiersOf(definition: IndexDefinition): ByteKey[] {
  try {
    if (!identifiersByIndex.has(definition)) {
      const { fields, filter } = schemaOf(definition);
      const all = [...fields, ...(filter?.inputs ?? [])].flatMap((each) => each.identifier ?? []);
      identifiersByIndex.set(definition, [...new Set(all)]);
    }
    return identifiersByIndex.get(definition)!;
  } catch {
    // `analyzeSafely` meets the same error, and reports it.
    return [];
  }
}

/** A bug in the analyzer would otherwise stop every replica, and again after each restart. */
function* analyzeSafely(
  definition: IndexDefinition,
  key: ByteKey,
  content: DocumentContent | null,
  wanted: ReadonlySet<SchemaField> | null,
  words: WordStarts | null,
): Steps<AnalysisResult> {
  if (content === null) return { failure: `the indexed fields exceed ${MAX_CONTENT_BYTES} bytes` };
  try {
    return yield* analyze(schemaOf(definition), key, content, wanted, words);
  } catch (error) {
    return { failure: toByteKey(Buffer.from(`internal error: ${error}`)) };
  }
}
