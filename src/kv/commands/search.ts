/**
 * The commands on secondary indexes. Only those that change or read the catalog have handlers. The node
 * that receives any other runs it itself, in cluster/search/search-router.ts. That router also checks the
 * cluster version, and the permissions that depend on an index's definition.
 */

import { OK } from '../../api/reply.js';
import { requestBytes } from '../../api/request.js';
import { MAX_CATALOG_BYTES } from '../../api/search.js';
import { type ByteKey, fromByteKey, toByteKey } from '../../common/bytes.js';
import type { IndexDefinition } from '../../storage/store/index/types.js';
import { type Access, SCAN_ALL, scanPrefix } from '../access/access.js';
import { CommandError, SYNTAX_ERROR } from '../handler/errors.js';
import type { Txn } from '../handler/txn.js';
import { CATALOG_TOO_LARGE, Catalog } from '../search/catalog.js';
import { createDefinition } from '../search/language/definition.js';
import { parseSchema } from '../search/language/schema.js';
import { arg, integerArg, optionToken } from './args.js';
import { type Args, type CommandSpec, rkvCommand } from './spec.js';

export const FETCH_CATALOG = 'rkv.indexes';
/** The definitions are encoded. They are null if the catalog still has the given revision. */
export type FetchedCatalog = readonly [revision: number, definitions: readonly Uint8Array[] | null];

export const DROP_INDEX = 'rkv.dropindex';
/** Unlike FT.CREATE and FT.DROPINDEX, it is idempotent, so restores and imports can repeat it. */
export const SET_INDEX = 'rkv.setindex';

// These texts have no prefix in Redis, and clients compare them. FT.INFO and FT.SEARCH have their own.
const INDEX_EXISTS = new CommandError('Index already exists', 'BUSY_KEY');
export const NO_INDEX_TO_DROP = new CommandError('Unknown Index name', 'NOT_FOUND');
const WRONG_DATABASE = new CommandError('Cannot create index on db != 0', 'USAGE');

const PARSE_STEPS_PER_BYTE = 4;

/** Returns the name in `args[0]`, shortened if it is too long for any index to have it. */
export const indexName = (args: Args): ByteKey =>
  toByteKey(arg(args, 0).subarray(0, MAX_CATALOG_BYTES));

/**
 * What a command needs of the keys that an index covers. Filtering the results instead would leak data
 * through counts and scores. An index slows the writers of its keys, so changing one counts as a write.
 */
export const indexAccesses = (prefixes: readonly ByteKey[], mode: 'read' | 'write'): Access[] =>
  prefixes.flatMap((prefix): Access[] => {
    const name = fromByteKey(prefix);
    return mode === 'read'
      ? [scanPrefix(name)]
      : [scanPrefix(name), { kind: 'write-prefix', name }];
  });

/**
 * Returns whether the arguments of FT.DROPINDEX include DD.
 *
 * @throws {CommandError} For any other option.
 */
export function deletesDocuments(args: Args): boolean {
  if (args.length === 1) return false;
  if (args.length === 2 && optionToken(args[1]) === 'DD') return true;
  throw new CommandError('Unknown argument: the only option of FT.DROPINDEX is DD');
}

/** Returns the arguments of FT.CREATE after the name, unless there are too many to parse at once. */
function schemaArgs(args: Args): Args {
  if (requestBytes({ args }) > MAX_CATALOG_BYTES) throw CATALOG_TOO_LARGE;
  return args.slice(1);
}

/** @param args - Those of FT.CREATE. */
function newDefinition(txn: Txn, args: Args): IndexDefinition {
  const schema = schemaArgs(args);
  txn.charge(requestBytes({ args }) * PARSE_STEPS_PER_BYTE);
  return createDefinition(indexName(args), schema, `${txn.now} ${txn.random.below(2 ** 32)}`);
}

const areEqual = (a: Args, b: Args): boolean =>
  a.length === b.length && a.every((value, i) => Buffer.compare(value, arg(b, i)) === 0);

const SEARCH = { group: 'search', usesCatalog: true, accesses: () => [] } as const;
const READ = { ...SEARCH, flags: ['readonly', 'noscript', 'no_multi'] } as const;
const OUTSIDE_MULTI = 'Not allowed in MULTI or a script.';

export const SEARCH_COMMANDS: readonly CommandSpec[] = [
  {
    ...SEARCH,
    name: 'ft.create',
    arity: -5,
    flags: ['write', 'denyoom', 'noscript', 'no_multi'],
    isReadLikeOnError: true,
    since: '8.0.0',
    complexity: 'O(N) with N fields. Existing keys are indexed in the background.',
    summary: 'Creates an index of the hashes or JSON documents with certain key prefixes.',
    usage: 'index [ON HASH | JSON] [PREFIX count prefix ...] [option ...] SCHEMA field ...',
    differs: `Options that rkv lacks are refused by name. ${OUTSIDE_MULTI}`,
    accesses: (args) => indexAccesses(parseSchema(schemaArgs(args)).prefixes, 'write'),
    handler(txn, args) {
      if (txn.database !== 0) throw WRONG_DATABASE;
      const name = indexName(args);
      const catalog = new Catalog(txn);
      if (catalog.has(name)) throw INDEX_EXISTS;
      catalog.add(newDefinition(txn, args));
      return OK;
    },
  },
  {
    ...SEARCH,
    name: 'ft.dropindex',
    arity: -2,
    flags: ['write', 'noscript', 'no_multi'],
    since: '8.0.0',
    complexity: 'O(1), or O(N) with DD and N documents',
    summary: 'Removes an index and, with DD, its documents.',
    usage: 'index [DD]',
    differs: `DD is not atomic, and waits until the index has been filled. ${OUTSIDE_MULTI}`,
    // Only the batch of an import gets here. The router turns any other call into RKV.DROPINDEX.
    handler(txn, args) {
      if (deletesDocuments(args))
        throw new CommandError('ERR DD is not allowed in a transaction', 'NOT_ALLOWED');
      if (new Catalog(txn).delete(indexName(args))) return OK;
      throw NO_INDEX_TO_DROP;
    },
  },
  {
    ...READ,
    name: 'ft.search',
    arity: -3,
    since: '8.0.0',
    complexity: 'O(N) with N candidates, for each shard',
    summary: 'Returns the number of documents that match a query, and a page of them.',
    usage: 'index query [option ...]',
    differs:
      'A snapshot within each shard, but not across shards. Waits until a new index has been filled. ' +
      `Options that rkv lacks are refused by name. ${OUTSIDE_MULTI}`,
  },
  {
    ...READ,
    name: 'ft.info',
    arity: 2,
    since: '8.0.0',
    complexity: 'O(N) with N shards',
    summary: 'Returns the definition, size and progress of an index.',
    usage: 'index',
    differs: `Waits up to a second for a new index to be filled. ${OUTSIDE_MULTI}`,
  },
  {
    ...READ,
    name: 'ft._list',
    arity: 1,
    since: '8.0.0',
    complexity: 'O(N) with N indexes',
    summary: 'Lists the names of the indexes.',
    differs: `Lists only the indexes whose keys the user may read. ${OUTSIDE_MULTI}`,
  },
  {
    name: FETCH_CATALOG,
    arity: 2,
    ...rkvCommand('readonly', 'noscript', 'no_multi'),
    since: '1.1.0',
    usesCatalog: true,
    complexity: 'O(1), or O(N) with N indexes',
    summary: 'Returns the revision of the catalog of indexes and, if it differs, all definitions.',
    usage: 'revision',
    accesses: () => [SCAN_ALL],
    handler(txn, args): FetchedCatalog {
      const catalog = new Catalog(txn);
      const { revision } = catalog;
      return [revision, revision === integerArg(args, 0) ? null : catalog.listEncoded()];
    },
  },
  {
    name: DROP_INDEX,
    arity: -3,
    ...rkvCommand('write', 'noscript', 'no_multi'),
    since: '1.1.0',
    usesCatalog: true,
    complexity: 'O(1)',
    summary: 'Removes an index if it has this ID, or with CHECK only compares it. Returns the ID.',
    usage: 'index id [CHECK]',
    accesses: () => [{ kind: 'write-all' }, SCAN_ALL],
    handler(txn, args) {
      const isCheck = args.length === 3 && optionToken(args[2]) === 'CHECK';
      if (args.length > 2 && !isCheck) throw SYNTAX_ERROR;
      const [name, id] = [indexName(args), integerArg(args, 1)];
      const catalog = new Catalog(txn);
      if (catalog.get(name)?.id !== id) throw NO_INDEX_TO_DROP;
      if (!isCheck) catalog.delete(name);
      return id;
    },
  },
  {
    name: SET_INDEX,
    arity: -2,
    ...rkvCommand('write', 'denyoom', 'noscript', 'no_multi'),
    since: '1.1.0',
    usesCatalog: true,
    allowsFullDisk: (args) => args.length === 1,
    complexity: 'O(N) with N fields',
    summary:
      'Creates an index, replacing one of the same name unless it is identical. Without a definition, removes it.',
    usage: 'index [argument of FT.CREATE ...]',
    // The admin right alone allows a full restore.
    accesses: () => [],
    handler(txn, args) {
      const [name, schema] = [indexName(args), schemaArgs(args)];
      const catalog = new Catalog(txn);
      if (areEqual(catalog.get(name)?.args ?? [], schema)) return OK;
      catalog.delete(name);
      if (schema.length > 0) catalog.add(newDefinition(txn, args));
      return OK;
    },
  },
];
