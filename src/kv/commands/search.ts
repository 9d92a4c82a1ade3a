/**
 * The commands on secondary indexes. Only those that change or read the catalog have handlers. The node
 * that receives any other runs it itself, in cluster/search/search-router.ts. That router also checks the
 * cluster version, and the permissions that depend on an index's definition.
 */

import { OK } from '../../api/reply.js';
import { type ByteKey, fromByteKey } from '../../common/bytes.js';
import { CommandError, SYNTAX_ERROR } from '../handler/errors.js';
import { Catalog } from '../search/catalog.js';
import { newEntry } from '../search/catalog-entry.js';
import { splitAliases } from '../search/language/index-args.js';
import { parseSchema, usesIndexEdits } from '../search/language/schema.js';
import { type Access, SCAN_ALL, scanPrefix } from '../spec/access.js';
import { arg, integerArg, optionToken } from '../spec/args.js';
import { type Args, type CommandSpec, rkvCommand } from '../spec/spec.js';
import { argsAfterName, CATALOG_EDITS, indexName, newDefinition } from './search-edits.js';

export const FETCH_CATALOG = 'rkv.indexes';
/** The entries are encoded. They are null if the catalog still has the given revision. */
export type FetchedCatalog = readonly [revision: number, entries: readonly Uint8Array[] | null];

export const DROP_INDEX = 'rkv.dropindex';
/** Unlike FT.CREATE and FT.DROPINDEX, it is idempotent, so restores and imports can repeat it. */
export const SET_INDEX = 'rkv.setindex';
export const EDIT_INDEX = 'rkv.editindex';
export const FINISH_ALTER = 'rkv.finishalter';

// These texts have no prefix in Redis, and clients compare them. FT.INFO and FT.SEARCH have their own.
const INDEX_EXISTS = new CommandError('Index already exists', 'BUSY_KEY');
export const NO_INDEX_TO_DROP = new CommandError('Unknown Index name', 'NOT_FOUND');
const NAME_IS_ALIAS = new CommandError('ERR another index has an alias of that name', 'CONFLICT');
const WRONG_DATABASE = new CommandError('Cannot create index on db != 0', 'USAGE');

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

/**
 * True if a command needs `INDEX_EDITS_CLUSTER_VERSION`.
 *
 * @throws {CommandError} If it has a malformed schema.
 */
export function needsIndexEdits({ name, args }: { name: string; args: Args }): boolean {
  if (name !== 'ft.create' && name !== SET_INDEX)
    return CATALOG_EDITS.has(name) || name === EDIT_INDEX || name === FINISH_ALTER;
  const { aliases, schemaArgs } = splitAliases(argsAfterName(args));
  return aliases.length > 0 || (schemaArgs.length > 0 && usesIndexEdits(schemaArgs));
}

const areEqual = (a: Args, b: Args): boolean =>
  a.length === b.length && a.every((value, i) => Buffer.compare(value, arg(b, i)) === 0);

const SEARCH = { group: 'search', usesCatalog: true, accesses: () => [] } as const;
const READ = { ...SEARCH, flags: ['readonly', 'noscript', 'no_multi'] } as const;
const OUTSIDE_MULTI = 'Not allowed in MULTI or a script.';

const edit = (name: string) =>
  ({
    ...SEARCH,
    name,
    flags: ['write', 'denyoom', 'noscript', 'no_multi'],
    since: '8.0.0',
    complexity: 'O(N) with N indexes',
    differs: OUTSIDE_MULTI,
    handler: (txn, args) => CATALOG_EDITS.get(name)!.apply(new Catalog(txn), args, txn),
  }) satisfies Partial<CommandSpec>;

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
    accesses: (args) => indexAccesses(parseSchema(argsAfterName(args)).prefixes, 'write'),
    handler(txn, args) {
      if (txn.database !== 0) throw WRONG_DATABASE;
      const name = indexName(args);
      const catalog = new Catalog(txn);
      if (catalog.find(name)) throw INDEX_EXISTS;
      catalog.put(newEntry(newDefinition(txn, name, argsAfterName(args))));
      return OK;
    },
  },
  {
    ...edit('ft.alter'),
    arity: -4,
    complexity: 'O(N) with N fields. The index is filled again in the background.',
    summary: 'Adds fields to an index.',
    usage: 'index SCHEMA ADD field ...',
    differs: `The old schema answers queries until the new one has been filled. ${OUTSIDE_MULTI}`,
  },
  {
    ...edit('ft.aliasadd'),
    arity: 3,
    summary: 'Gives an index another name.',
    usage: 'alias index',
  },
  {
    ...edit('ft.aliasupdate'),
    arity: 3,
    summary: 'Adds an alias, or moves it to another index.',
    usage: 'alias index',
  },
  {
    ...edit('ft.aliasdel'),
    arity: 2,
    flags: ['write', 'noscript', 'no_multi'],
    summary: 'Removes an alias.',
    usage: 'alias',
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
      const catalog = new Catalog(txn);
      const entry = catalog.find(indexName(args));
      if (entry === undefined) throw NO_INDEX_TO_DROP;
      catalog.delete(entry.definition.name);
      return OK;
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
    name: 'ft.aggregate',
    arity: -3,
    since: '8.0.0',
    complexity: 'O(N) with N matches, for each shard',
    summary: 'Groups, transforms and sorts the documents that match a query.',
    usage: 'index query [LOAD | GROUPBY | APPLY | FILTER | SORTBY | LIMIT ...] [option ...]',
    differs: `Has the guarantees of FT.SEARCH. ${OUTSIDE_MULTI}`,
  },
  {
    ...READ,
    name: 'ft.cursor',
    arity: -4,
    since: '8.0.0',
    complexity: 'O(N) with N rows, or that of the aggregation',
    summary: 'Returns the next rows of an aggregation, or closes its cursor.',
    usage: 'READ | DEL index cursor [COUNT count]',
    differs: `Works on any node, but only for the user who opened the cursor. ${OUTSIDE_MULTI}`,
  },
  {
    ...READ,
    name: 'ft.tagvals',
    arity: 3,
    since: '8.0.0',
    complexity: 'O(N) with N documents, for each shard',
    summary: 'Lists the distinct tags of a field.',
    usage: 'index attribute',
    differs: `Never lists a tag that only deleted documents had. ${OUTSIDE_MULTI}`,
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
    summary:
      'Removes an index if it was created with this ID, or with CHECK only compares it. Returns the ID.',
    usage: 'index id [CHECK]',
    accesses: () => [{ kind: 'write-all' }, SCAN_ALL],
    handler(txn, args) {
      const isCheck = args.length === 3 && optionToken(args[2]) === 'CHECK';
      if (args.length > 2 && !isCheck) throw SYNTAX_ERROR;
      const [name, id] = [indexName(args), integerArg(args, 1)];
      const catalog = new Catalog(txn);
      if (catalog.get(name)?.originId !== id) throw NO_INDEX_TO_DROP;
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
    usage: 'index [[ALIASES count alias ...] argument of FT.CREATE ...]',
    // The admin right alone allows a full restore.
    accesses: () => [],
    handler(txn, args) {
      const name = indexName(args);
      const catalog = new Catalog(txn);
      if (args.length === 1) {
        catalog.delete(name);
        return OK;
      }
      const { aliases, schemaArgs } = splitAliases(argsAfterName(args));
      const old = catalog.find(name);
      if (old && old.definition.name !== name) throw NAME_IS_ALIAS;
      if (!old || !areEqual(old.definition.args, schemaArgs)) {
        const entry = newEntry(newDefinition(txn, name, schemaArgs));
        catalog.put({ ...entry, aliases: old?.aliases ?? [] });
      }
      for (const alias of new Set(aliases)) catalog.setAlias(alias, name);
      return OK;
    },
  },
  {
    name: EDIT_INDEX,
    arity: -4,
    ...rkvCommand('write', 'denyoom', 'noscript', 'no_multi'),
    since: '1.1.0',
    usesCatalog: true,
    allowsFullDisk: (args) => optionToken(args[1]) === 'FT.ALIASDEL',
    complexity: 'O(N) with N indexes',
    summary:
      'Runs FT.ALTER or a command on aliases, unless it would change an index that was not created with one of these IDs.',
    usage: 'id[,id ...] command argument ...',
    accesses: () => [{ kind: 'write-all' }, SCAN_ALL],
    handler(txn, args) {
      const change = CATALOG_EDITS.get(optionToken(args[1]).toLowerCase());
      if (change === undefined || args.length < 2 + change.names) throw SYNTAX_ERROR;
      const allowed = new Set(indexName(args).split(',').map(Number));
      return change.apply(new Catalog(txn, allowed), args.slice(2), txn);
    },
  },
  {
    name: FINISH_ALTER,
    arity: 3,
    ...rkvCommand('write', 'noscript', 'no_multi'),
    since: '1.1.0',
    usesCatalog: true,
    complexity: 'O(1)',
    summary:
      "Removes the definition that serves after FT.ALTER, if the index's new one has this ID.",
    usage: 'index id',
    accesses: () => [{ kind: 'write-all' }, SCAN_ALL],
    handler(txn, args) {
      const catalog = new Catalog(txn);
      const entry = catalog.get(indexName(args));
      if (entry?.serving && entry.definition.id === integerArg(args, 1))
        catalog.put({ ...entry, serving: null });
      return OK;
    },
  },
];
