/** Reads the definitions of a server's search indexes, and finds those that rkv cannot have. */

import { replyError } from '../../api/reply.js';
import { type ByteKey, fromByteKey, toByteKey } from '../../common/bytes.js';
import { RkvError } from '../../common/errors.js';
import { FETCH_CATALOG, type FetchedCatalog } from '../../kv/commands/search.js';
import { CommandError } from '../../kv/handler/errors.js';
import { indexArgsOf, splitAliases, withAliases } from '../../kv/search/language/index-args.js';
import { parseSchema } from '../../kv/search/language/schema.js';
import type { IndexDefinition } from '../../storage/store/index/types.js';
import type { Checkpoint } from './checkpoint.js';
import { argsFromInfo, fieldsFromInfo, type InfoReply } from './index-info.js';
import { OMISSIONS } from './omissions.js';
import {
  countKeys,
  type RedisConnection,
  type RedisMaster,
  unlessRefused,
  withRedis,
} from './redis-source.js';
import { omittedDialect, readSourceDialect, supportedDialect } from './search-dialect.js';
import { toProperties } from './source-key.js';
import { hidesFieldOptions, isCaseSensitive } from './tag-case.js';

/** A name, and the arguments that follow it in RKV.SETINDEX: any aliases, and those of FT.CREATE. */
export type IndexArgs = Pick<IndexDefinition, 'name' | 'args'>;
type Named = Pick<IndexDefinition, 'name'>;
type Scope = Pick<Checkpoint, 'sourceDatabase' | 'targetDatabase' | 'aliases'>;

export interface SourceIndexes {
  readonly definitions: IndexArgs[];
  /** Indexes that rkv cannot have, or that would answer differently there. */
  readonly unsupported: Named[];
  /** The reasons for those, and what else may be lost. See `OMISSIONS`. */
  readonly omitted: string[];
  /** False if a server has refused to list its indexes. */
  isListed: boolean;
  /** The default dialect that rkv needs for `definitions`. Null if there are none, or if it is unknown. */
  dialect: number | null;
}

const MAX_SHOWN_CHARACTERS = 200;
const MAX_SHOWN_OPTIONS = 10;

export const displayName = ({ name }: Named): string => fromByteKey(name).toString();

export const indexOmission = (index: Named, reason: string): string =>
  `the search index ${JSON.stringify(displayName(index).slice(0, MAX_SHOWN_CHARACTERS))} (${reason.slice(0, MAX_SHOWN_CHARACTERS)})`;

class IndexReader {
  readonly result: SourceIndexes = {
    definitions: [],
    unsupported: [],
    omitted: [],
    isListed: true,
    dialect: null,
  };
  readonly #scope: Scope;
  /** By database and name. The masters of a Redis Cluster normally have the same indexes. */
  readonly #seen = new Set<string>();
  /** Options that a field may have, such as `UNF of orders.name`. */
  readonly #hiddenFieldOptions: string[] = [];

  constructor(scope: Scope) {
    this.#scope = scope;
  }

  async readServer(connection: RedisConnection): Promise<void> {
    const { sourceDatabase } = this.#scope;
    const hadDefinitions = this.result.definitions.length > 0;
    if ((sourceDatabase ?? 0) === 0) await this.#readDatabase(connection, 0);
    // RediSearch and rkv index only database 0, but list those indexes in every database.
    const isValkey = (await connection.info('server')).valkey_version !== undefined;
    for (const { database } of isValkey ? await countKeys(connection, sourceDatabase) : []) {
      if (database === 0) continue;
      await connection.call('SELECT', database);
      await this.#readDatabase(connection, database);
    }
    if (hadDefinitions || this.result.definitions.length === 0) return;
    const dialect = await readSourceDialect(connection);
    this.result.dialect = dialect && supportedDialect(dialect);
    for (const omission of omittedDialect(dialect)) this.#omit(omission);
  }

  /** Adds what concerns all indexes, after the last call of `readServer`. */
  finish(): SourceIndexes {
    if (this.#hiddenFieldOptions.length > 0) {
      const shown = this.#hiddenFieldOptions.slice(0, MAX_SHOWN_OPTIONS);
      const more = this.#hiddenFieldOptions.length - shown.length;
      const options = shown.map((option) => JSON.stringify(option.slice(0, MAX_SHOWN_CHARACTERS)));
      this.#omit(
        `${OMISSIONS.hiddenFieldOptions}: ${options.join(', ')}${more > 0 ? `, and ${more} more` : ''}`,
      );
    }
    return this.result;
  }

  async #readDatabase(connection: RedisConnection, database: number): Promise<void> {
    const names = await connection.call<Buffer[]>('FT._LIST').catch(async (error: RkvError) => {
      if (error.code === 'UNREACHABLE') throw error;
      if (error.code === 'UNKNOWN_COMMAND') return [];
      // Redis 8 always has the search module, so a refusal matters only if there are indexes.
      const modules = await unlessRefused(connection.info('modules'));
      if (modules?.search_number_of_indexes !== '0') {
        this.result.isListed = false;
        this.#omit(OMISSIONS.unlistedIndexes);
      }
      return [];
    });
    if (names.length === 0) return;
    // If the source is rkv, this has the original arguments.
    const catalog = await unlessRefused(connection.call<FetchedCatalog>(FETCH_CATALOG, 0));
    const originals = catalog?.[1]?.map(indexArgsOf);
    const namedAliases = await resolveAliases(connection, this.#scope.aliases ?? []);
    for (const bytes of names) {
      const name = toByteKey(bytes);
      if (this.#seen.has(`${database} ${name}`)) continue;
      this.#seen.add(`${database} ${name}`);
      try {
        if ((this.#scope.targetDatabase ?? database) !== 0)
          throw new RkvError('USAGE', 'rkv indexes only database 0');
        const original = originals?.find((other) => other.name === name)?.args;
        const args =
          original ??
          withAliases(
            await listAliases(connection, name, namedAliases),
            await this.#reconstructArgs(connection, bytes),
          );
        parseSchema(splitAliases(args).schemaArgs);
        this.result.definitions.push({ name, args });
        if (original === undefined) this.#omit(OMISSIONS.hiddenIndexOptions);
      } catch (thrown) {
        const error = thrown instanceof CommandError ? replyError(thrown.reply) : thrown;
        if (!(error instanceof RkvError) || error.code === 'UNREACHABLE') throw error;
        this.result.unsupported.push({ name });
        this.#omit(indexOmission({ name }, error.message));
      }
    }
  }

  async #reconstructArgs(connection: RedisConnection, name: Buffer): Promise<Buffer[]> {
    const { call } = connection;
    const info = await call<InfoReply>('FT.INFO', name);
    const synonyms = await call<unknown[]>('FT.SYNDUMP', name).catch((error: RkvError) => {
      if (error.code === 'NOT_ALLOWED' || error.code === 'UNREACHABLE') throw error;
      // Only RediSearch has synonyms.
      return [];
    });
    if (synonyms.length > 0) throw new RkvError('USAGE', 'rkv does not support synonyms');
    const caseSensitive: ByteKey[] = [];
    for (const field of (await hidesFieldOptions(connection)) ? fieldsFromInfo(info) : []) {
      const { type, flags } = field;
      const label = `${name}.${displayName(field)}`;
      const isSensitive = type === 'TAG' && (await isCaseSensitive(connection, name, field.name));
      if (isSensitive) caseSensitive.push(field.name);
      else if (isSensitive === null) this.#hiddenFieldOptions.push(`CASESENSITIVE of ${label}`);
      if (flags.has('SORTABLE') && !flags.has('UNF') && (type === 'TAG' || type === 'TEXT'))
        this.#hiddenFieldOptions.push(`UNF of ${label}`);
    }
    return argsFromInfo(info, caseSensitive);
  }

  #omit(omission: string): void {
    if (!this.result.omitted.includes(omission)) this.result.omitted.push(omission);
  }
}

/** Finds the index that each alias stands for now. Leaves out the aliases that are gone. */
async function resolveAliases(
  { call }: RedisConnection,
  aliases: readonly ByteKey[],
): Promise<Map<ByteKey, ByteKey>> {
  const indexes = new Map<ByteKey, ByteKey>();
  for (const alias of aliases) {
    const info = await unlessRefused(call<unknown[]>('FT.INFO', fromByteKey(alias)));
    const index = info && toByteKey(toProperties(info).index_name as Buffer);
    if (index !== null && index !== alias) indexes.set(alias, index);
  }
  return indexes;
}

/** @param known - A result of `resolveAliases`, for the servers before Redis 8.10, which cannot list them. */
async function listAliases(
  { call }: RedisConnection,
  index: ByteKey,
  known: ReadonlyMap<ByteKey, ByteKey>,
): Promise<ByteKey[]> {
  const listed = await unlessRefused(call<Buffer[]>('FT.ALIASLIST', fromByteKey(index)));
  return (
    listed?.map((alias) => toByteKey(alias)) ??
    [...known.keys()].filter((alias) => known.get(alias) === index)
  );
}

/**
 * Reads the indexes on the imported databases.
 *
 * @throws {RkvError} `UNREACHABLE`, or the error of a login. Other refusals are part of the result.
 */
export async function readSourceIndexes(
  masters: readonly RedisMaster[],
  scope: Scope,
): Promise<SourceIndexes> {
  const reader = new IndexReader(scope);
  for (const master of masters) await withRedis(master, (server) => reader.readServer(server));
  return reader.finish();
}
