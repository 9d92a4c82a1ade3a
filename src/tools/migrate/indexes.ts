/** Reads and writes a cluster's search indexes. */

import { isDeepStrictEqual } from 'node:util';
import { bulk, replyError, unwrapReply } from '../../api/reply.js';
import type { Command } from '../../api/request.js';
import type { Client } from '../../client/client.js';
import { type ByteKey, fromByteKey } from '../../common/bytes.js';
import { RkvError } from '../../common/errors.js';
import { FETCH_CATALOG, type FetchedCatalog, SET_INDEX } from '../../kv/commands/search.js';
import { CommandError } from '../../kv/handler/errors.js';
import { indexArgsOf, splitAliases } from '../../kv/search/language/index-args.js';
import { parseSchema } from '../../kv/search/language/schema.js';
import { dialectOmission, readDialect, setDialect } from './search-dialect.js';
import {
  displayName,
  type IndexArgs,
  indexOmission,
  type SourceIndexes,
} from './source-indexes.js';
import { ifAllowed } from './target.js';

/** Needs the admin right, and the right to read all keys. */
export async function readIndexes(client: Pick<Client, 'execute'>): Promise<IndexArgs[]> {
  try {
    const reply = await client.execute({ name: FETCH_CATALOG, database: 0, args: [bulk('0')] });
    return unwrapReply<FetchedCatalog>(reply)[1]?.map(indexArgsOf) ?? [];
  } catch (error) {
    // The node runs 1.0.0, or the cluster is still at that version.
    if (error instanceof RkvError && ['UNKNOWN_COMMAND', 'CONFLICT'].includes(error.code))
      return [];
    throw error;
  }
}

/** Creates or replaces an index. Without arguments, drops it if it exists. Idempotent. */
export const setIndex = ({ name, args }: IndexArgs): Command => ({
  name: SET_INDEX,
  database: 0,
  args: [fromByteKey(name), ...args],
});

/**
 * Ignores differences in spelling, such as the case of keywords and explicit defaults. `existing` may
 * have more aliases.
 */
export function isSameIndex(wanted: IndexArgs, existing: IndexArgs): boolean {
  if (wanted.name !== existing.name) return false;
  try {
    const [a, b] = [splitAliases(wanted.args), splitAliases(existing.args)];
    return (
      a.aliases.every((alias) => b.aliases.includes(alias)) &&
      isDeepStrictEqual(parseSchema(a.schemaArgs), parseSchema(b.schemaArgs))
    );
  } catch (error) {
    if (error instanceof CommandError) return false;
    throw error;
  }
}

export const aliasesOf = (indexes: readonly IndexArgs[]): ByteKey[] =>
  indexes.flatMap(({ args }) => splitAliases(args).aliases);

/**
 * Returns the commands that remove the cluster's aliases and indexes that the source lacks. An index that
 * differs only in its aliases stays, so that it need not be filled again.
 */
export function removalsFor(
  source: readonly IndexArgs[],
  existing: readonly IndexArgs[],
): Command[] {
  const wanted = new Set(aliasesOf(source));
  const schemas = source.map(({ name, args }) => ({ name, args: splitAliases(args).schemaArgs }));
  return [
    ...aliasesOf(existing)
      .filter((alias) => !wanted.has(alias))
      .map((alias) => ({ name: 'ft.aliasdel', database: 0, args: [fromByteKey(alias)] })),
    ...existing
      .filter((index) => !schemas.some((schema) => isSameIndex(schema, index)))
      .map(({ name }) => setIndex({ name, args: [] })),
  ];
}

/** Returns why the cluster has refused an index. Throws any error that does not concern the index. */
export function refusalOf(error: unknown): string {
  const isRefusal =
    error instanceof RkvError &&
    (error.kind === 'usage' || error.code === 'CONFLICT' || error.code === 'NOT_ALLOWED');
  if (!isRefusal) throw error;
  return error.message.replace(/^.*import command .*? failed: /, '');
}

/**
 * Creates a source's indexes, replacing any different ones of the same name.
 *
 * @param existing - The cluster's indexes.
 * @param run - Runs a command, and rejects with its error.
 * @returns The names of the source's indexes that the cluster now has, and what it lacks.
 */
export async function copyIndexes(
  source: Pick<SourceIndexes, 'definitions' | 'omitted'>,
  existing: readonly IndexArgs[],
  run: (command: Command) => Promise<unknown>,
): Promise<{ copied: string[]; omitted: string[] }> {
  const copied: string[] = [];
  const omitted = [...source.omitted];
  for (const index of source.definitions) {
    const exists = existing.some((other) => isSameIndex(index, other));
    const reason = exists ? null : await run(setIndex(index)).then(() => null, refusalOf);
    if (reason === null) copied.push(displayName(index));
    else omitted.push(indexOmission(index, reason));
  }
  return { copied, omitted };
}

/**
 * Finds the indexes that a serving cluster is sure to refuse, so that an import can stop before it writes.
 *
 * @param dialect - The default dialect of their source. Null for a file, which has none.
 * @param onOmitted - Called for each index that is not copied, whether in this step or the next.
 * @returns The step that copies the rest, keeps the cluster's other indexes, and returns the copied names.
 */
export async function prepareIndexes(
  client: Client,
  indexes: readonly IndexArgs[],
  dialect: number | null,
  onOmitted: (omission: string) => void,
): Promise<() => Promise<string[]>> {
  const existing = indexes.length > 0 ? await ifAllowed(readIndexes(client)) : [];
  const definitions = indexes.filter((index) => {
    const reason = existing ? schemaProblem(index) : 'creating it needs the rights admin and read';
    if (reason !== null) onOmitted(indexOmission(index, reason));
    return reason === null;
  });
  const hasOthers = existing?.some(({ name }) => !indexes.some((index) => index.name === name));
  if (hasOthers && dialect !== null && dialect !== (await readDialect(client)))
    onOmitted(
      dialectOmission(dialect, "it would change the queries of the cluster's other indexes"),
    );
  return async () => {
    const run = (command: Command) => client.execute(command).then(unwrapReply);
    const { copied, omitted } = await copyIndexes(
      { definitions, omitted: [] },
      existing ?? [],
      run,
    );
    if (!hasOthers && dialect !== null && copied.length > 0) await setDialect(client, dialect);
    for (const omission of omitted) onOmitted(omission);
    return copied;
  };
}

function schemaProblem({ args }: IndexArgs): string | null {
  try {
    parseSchema(splitAliases(args).schemaArgs);
    return null;
  } catch (error) {
    if (error instanceof CommandError) return replyError(error.reply).message;
    throw error;
  }
}
