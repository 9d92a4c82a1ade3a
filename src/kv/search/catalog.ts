/**
 * The catalog of secondary indexes: one collection in the hidden database, so it is replicated like
 * any key. Each element maps an index's name to its encoded definition. The key does not exist while
 * there are no indexes.
 *
 * @see docs/adr/0065-secondary-indexes.md
 */

import { PROBE_DATABASE } from '../../api/limits.js';
import { decodeDefinition } from '../../storage/store/index/definition.js';
import type { IndexDefinition } from '../../storage/store/index/types.js';
import type { KeyRef } from '../../storage/store/types.js';
import type { Element } from '../handler/txn.js';

/** The tag hashes to slot 0, where commands without keys are routed. */
export const CATALOG_KEY: KeyRef = { bucket: 0, database: PROBE_DATABASE, key: '{06S}indexes' };

export const isCatalog = (ref: { readonly database: number; readonly key: string }): boolean =>
  ref.database === CATALOG_KEY.database && ref.key === CATALOG_KEY.key;

/** Decodes the definitions from some or all of the catalog's elements. */
export const catalogDefinitions = (elements: readonly Element[]): IndexDefinition[] =>
  elements.map(({ value }) => decodeDefinition(value));
