/** Reads the definitions of a server's search indexes, and finds those that rkv cannot have. */

import { replyError } from '../../api/reply.js';
import { fromByteKey, toByteKey } from '../../common/bytes.js';
import { RkvError } from '../../common/errors.js';
import { FETCH_CATALOG, type FetchedCatalog } from '../../kv/commands/search.js';
import { CommandError } from '../../kv/handler/errors.js';
import { indexArgsOf, splitAliases } from '../../kv/search/language/index-args.js';
import { parseSchema } from '../../kv/search/language/schema.js';
import type { IndexDefinition } from '../../storage/store/index/types.js';
import type { Checkpoint } from './checkpoint.js';
import { argsFromInfo, type InfoReply } from './index-info.js';
import { OMISSIONS } from './omissions.js';
import { countKeys, type RedisConnection, type RedisMaster, withRedis } from './redis-source.js';

/** A name, and the arguments that follow it in RKV.SETINDEX: any aliases, and those of FT.CREATE. */
export type IndexArgs = Pick<IndexDefinition, 'name' | 'args'>;
type Named = Pick<IndexDefinition, 'name'>;
type Databases = Pick<Checkpoint, 'sourceDatabase' | 'targetDatabase'>;

export interface SourceIndexes {
  readonly definitions: IndexArgs[];
  /** Indexes that rkv cannot have, or that would answer differently there. */
  readonly unsupported: Named[];
  /** The reasons for those, and what else may be lost. See `OMISSIONS`. */
  readonly omitted: string[];
  /** False if a server has refused to list its indexes. */
  isListed: boolean;
}

const MAX_SHOWN_CHARACTERS = 200;

export const displayName = ({ name }: Named): string => fromByteKey(name).toString();

export const indexOmission = (index: Named, reason: string): string =>
  `the search index ${JSON.stringify(displayName(index).slice(0, MAX_SHOWN_CHARACTERS))} (${reason.slice(0, MAX_SHOWN_CHARACTERS)})`;

/** Returns null if the server replies with an error. */
const unlessRefused = <T>(call: Promise<T>): Promise<T | null> =>
  call.catch((error: RkvError) => (error.code === 'UNREACHABLE' ? Promise.reject(error) : null));

class IndexReader {
  readonly result: SourceIndexes = {
    definitions: [],
    unsupported: [],
    omitted: [],
    isListed: true,
  };
  readonly #databases: Databases;
  /** By database and name. The masters of a Redis Cluster normally have the same indexes. */
  readonly #seen = new Set<string>();

  constructor(databases: Databases) {
    this.#databases = databases;
  }

  async readServer(connection: RedisConnection): Promise<void> {
    const { sourceDatabase } = this.#databases;
    if ((sourceDatabase ?? 0) === 0) await this.#readDatabase(connection, 0);
    // RediSearch and rkv index only database 0, but list those indexes in every database.
    if ((await connection.info('server')).valkey_version === undefined) return;
    for (const { database } of await countKeys(connection, sourceDatabase)) {
      if (database === 0) continue;
      await connection.call('SELECT', database);
      await this.#readDatabase(connection, database);
    }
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
    for (const bytes of names) {
      const name = toByteKey(bytes);
      if (this.#seen.has(`${database} ${name}`)) continue;
      this.#seen.add(`${database} ${name}`);
      try {
        if ((this.#databases.targetDatabase ?? database) !== 0)
          throw new RkvError('USAGE', 'rkv indexes only database 0');
        const original = originals?.find((other) => other.name === name)?.args;
        const args = original ?? (await reconstructArgs(connection, bytes));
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

  #omit(omission: string): void {
    if (!this.result.omitted.includes(omission)) this.result.omitted.push(omission);
  }
}

async function reconstructArgs({ call }: RedisConnection, name: Buffer): Promise<Buffer[]> {
  const args = argsFromInfo(await call<InfoReply>('FT.INFO', name));
  const synonyms = await call<unknown[]>('FT.SYNDUMP', name).catch((error: RkvError) => {
    if (error.code === 'NOT_ALLOWED' || error.code === 'UNREACHABLE') throw error;
    // Only RediSearch has synonyms.
    return [];
  });
  if (synonyms.length > 0) throw new RkvError('USAGE', 'rkv does not support synonyms');
  return args;
}

/**
 * Reads the indexes on the imported databases.
 *
 * @throws {RkvError} `UNREACHABLE`, or the error of a login. Other refusals are part of the result.
 */
export async function readSourceIndexes(
  masters: readonly RedisMaster[],
  databases: Databases,
): Promise<SourceIndexes> {
  const reader = new IndexReader(databases);
  for (const master of masters) await withRedis(master, (server) => reader.readServer(server));
  return reader.result;
}
