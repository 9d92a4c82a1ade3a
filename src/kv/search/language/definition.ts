/** Converts between the arguments of FT.CREATE, an index's stored definition, and its schema. */

import { LRUCache } from 'lru-cache';
import { MAX_INDEXES } from '../../../api/search.js';
import { type ByteKey, copyBytes } from '../../../common/bytes.js';
import { xxh3Hash64 } from '../../../common/xxhash.js';
import { encodeDefinition } from '../../../storage/store/index/definition.js';
import type { IndexDefinition, IndexId } from '../../../storage/store/index/types.js';
import { HASH, JSON_DOCUMENT } from '../../handler/txn.js';
import type { Args } from '../../spec/spec.js';
import type { Schema } from '../types.js';
import { parseSchema } from './schema.js';

const ID_BITS = 48;

/**
 * Validates the arguments of FT.CREATE, and returns a definition that does not refer to them.
 *
 * @param args - The arguments after the index's name.
 * @param nonce - Must differ each time that an index is created, since it decides the ID.
 * @throws {CommandError} As `parseSchema` does.
 */
export function createDefinition(name: ByteKey, args: Args, nonce: string): IndexDefinition {
  const schema = parseSchema(args);
  const definition = {
    id: 0,
    name,
    keyType: schema.on === 'HASH' ? HASH : JSON_DOCUMENT,
    prefixes: withoutOverlaps(schema.prefixes),
    args: args.map(copyBytes),
  };
  const hash = xxh3Hash64(Buffer.concat([encodeDefinition(definition), Buffer.from(nonce)]));
  return { ...definition, id: Number(BigInt.asUintN(ID_BITS, hash)) };
}

/** Sorts prefixes, and drops each that another covers, as `order:` covers `order:eu:`. */
function withoutOverlaps(prefixes: readonly ByteKey[]): ByteKey[] {
  const kept: ByteKey[] = [];
  for (const prefix of prefixes.toSorted())
    if (kept.length === 0 || !prefix.startsWith(kept.at(-1)!)) kept.push(prefix);
  return kept;
}

/** An ID is a hash of the arguments, so nodes that run in one process can share this cache. */
const schemas = new LRUCache<IndexId, Schema>({ max: 4 * MAX_INDEXES });

/**
 * Returns a definition's schema. Repeated calls normally return the same object.
 *
 * @throws {CommandError} If `createDefinition` would have refused the arguments.
 */
export function schemaOf(definition: IndexDefinition): Schema {
  let schema = schemas.get(definition.id);
  if (schema === undefined) {
    schema = parseSchema(definition.args);
    schemas.set(definition.id, schema);
  }
  return schema;
}

const servingSchemas = new WeakMap<IndexDefinition, Schema>();

/**
 * Returns the schema of a definition that serves while `latest` is being filled. Parsing a query with it
 * throws `NEEDS_ADDED_FIELD` if only `latest` can answer.
 */
export function servingSchemaOf(serving: IndexDefinition, latest: IndexDefinition): Schema {
  let schema = servingSchemas.get(latest);
  if (schema === undefined) {
    const old = schemaOf(serving);
    schema = { ...old, addedFields: schemaOf(latest).fields.slice(old.fields.length) };
    servingSchemas.set(latest, schema);
  }
  return schema;
}
