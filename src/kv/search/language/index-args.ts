/**
 * The form in which exports, restores and migrations carry an index, and which RKV.SETINDEX takes: the
 * arguments of FT.CREATE after the name, preceded by `ALIASES count alias ...` if the index has any.
 */

import { type ByteKey, fromByteKey, toByteKey } from '../../../common/bytes.js';
import type { Args } from '../../spec/spec.js';
import { decodeEntry } from '../catalog-entry.js';
import { ArgCursor } from './arg-cursor.js';

export const withAliases = (aliases: readonly ByteKey[], schemaArgs: Args): Args =>
  aliases.length === 0
    ? schemaArgs
    : [...['ALIASES', String(aliases.length), ...aliases].map(fromByteKey), ...schemaArgs];

/** @throws {CommandError} If the list of aliases is malformed. */
export function splitAliases(args: Args): { aliases: ByteKey[]; schemaArgs: Args } {
  const cursor = new ArgCursor(args);
  const aliases = cursor.accept('ALIASES') ? cursor.list('ALIASES').map(toByteKey) : [];
  return { aliases, schemaArgs: args.slice(cursor.position) };
}

/** Decodes an element of the catalog into this form. */
export function indexArgsOf(encoded: Uint8Array): { name: ByteKey; args: Args } {
  const { definition, aliases } = decodeEntry(encoded);
  return { name: definition.name, args: withAliases(aliases, definition.args) };
}

export const catalogIndexes = (elements: readonly { readonly value: Uint8Array }[]) =>
  elements.map(({ value }) => indexArgsOf(value));
