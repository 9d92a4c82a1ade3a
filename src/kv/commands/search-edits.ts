/** FT.ALTER and the commands on aliases, which change an existing index in the catalog. */

import { OK, type Reply } from '../../api/reply.js';
import { requestBytes } from '../../api/request.js';
import { MAX_CATALOG_BYTES } from '../../api/search.js';
import { type ByteKey, toByteKey } from '../../common/bytes.js';
import type { IndexDefinition } from '../../storage/store/index/types.js';
import { CommandError } from '../handler/errors.js';
import type { Txn } from '../handler/txn.js';
import { CATALOG_TOO_LARGE, type Catalog } from '../search/catalog.js';
import { createDefinition } from '../search/language/definition.js';
import { alteredArgs } from '../search/language/schema.js';
import { arg } from '../spec/args.js';
import type { Args } from '../spec/spec.js';

// These texts have no prefix in Redis, and clients compare them.
const NO_INDEX_TO_ALTER = new CommandError('Unknown index name', 'NOT_FOUND');
const NO_INDEX_FOR_ALIAS = new CommandError(
  'Unknown index name (or name is an alias itself)',
  'NOT_FOUND',
);
const ALIAS_EXISTS = new CommandError('Alias already exists', 'BUSY_KEY');
const NO_ALIAS = new CommandError('Alias does not exist', 'NOT_FOUND');

const PARSE_STEPS_PER_BYTE = 4;

/** Returns a name of an index or an alias, shortened if it is too long for the catalog. */
export const indexName = (args: Args, position = 0): ByteKey =>
  toByteKey(arg(args, position).subarray(0, MAX_CATALOG_BYTES));

/** Returns the arguments after the index's name, unless there are too many to parse at once. */
export function argsAfterName(args: Args): Args {
  if (requestBytes({ args }) > MAX_CATALOG_BYTES) throw CATALOG_TOO_LARGE;
  return args.slice(1);
}

/** @param args - Those of FT.CREATE after the name. */
export function newDefinition(txn: Txn, name: ByteKey, args: Args): IndexDefinition {
  txn.charge(requestBytes({ args }) * PARSE_STEPS_PER_BYTE);
  return createDefinition(name, args, `${txn.now} ${txn.random.below(2 ** 32)}`);
}

interface CatalogEdit {
  /** How many leading arguments name an index or an alias. A user needs write access to those indexes. */
  readonly names: number;
  apply(catalog: Catalog, args: Args, txn: Txn): Reply;
}

function setAlias(catalog: Catalog, args: Args, mayExist: boolean): Reply {
  const [alias, name] = [indexName(args), indexName(args, 1)];
  if (catalog.get(name) === null) throw NO_INDEX_FOR_ALIAS;
  if (!mayExist && catalog.find(alias)?.aliases.includes(alias)) throw ALIAS_EXISTS;
  catalog.setAlias(alias, name);
  return OK;
}

export const CATALOG_EDITS: ReadonlyMap<string, CatalogEdit> = new Map(
  Object.entries<CatalogEdit>({
    'ft.alter': {
      names: 1,
      apply(catalog, args, txn) {
        const entry = catalog.find(indexName(args));
        if (entry === undefined) throw NO_INDEX_TO_ALTER;
        const { definition: old } = entry;
        const definition = newDefinition(txn, old.name, alteredArgs(old.args, argsAfterName(args)));
        catalog.put({ ...entry, definition, serving: entry.serving ?? old });
        return OK;
      },
    },
    'ft.aliasadd': { names: 2, apply: (catalog, args) => setAlias(catalog, args, false) },
    'ft.aliasupdate': { names: 2, apply: (catalog, args) => setAlias(catalog, args, true) },
    'ft.aliasdel': {
      names: 1,
      apply(catalog, args) {
        if (catalog.deleteAlias(indexName(args))) return OK;
        throw NO_ALIAS;
      },
    },
  }),
);
