/**
 * Names what a source has besides its keys' values, and an import does not copy. The phrases name no
 * key, so there are few distinct ones, and a checkpoint can hold them all.
 */

export const OMISSIONS = {
  savedIndexes:
    'the search indexes in the RDB file (import from the server instead, or repeat their FT.CREATE commands)',
  staleIndexes: "the latest search indexes (the source's could not be read; compare FT._LIST)",
  hiddenIndexOptions:
    'PHONETIC, TEMPORARY and SKIPINITIALSCAN of search indexes, and before Redis 8.10 any aliases that predate the copy (FT.INFO does not show them)',
  hiddenFieldOptions: 'options that RediSearch before 2.6 does not show, if they are set',
  unknownDialect:
    'the default search dialect, if it is not 1 (CONFIG GET and FT.CONFIG GET were refused)',
  unlistedIndexes: 'any search indexes (FT._LIST was refused)',
  dictionaries: 'spell-check dictionaries',
  keyMetadata: 'metadata that modules attach to keys',
  producers: 'the IDMP state of streams',
  scripts: 'cached scripts (clients must handle NOSCRIPT)',
  users: 'ACL users',
  libraries: 'function libraries that the first master lacks',
  eviction: 'maxmemory-policy (rkv never evicts keys)',
  notifications: 'the setting notify-keyspace-events',
  ackedTrim: 'the exact extent of trims with ACKED',
  floatRounding: 'the rounding of JSON.SET with FPHA',
} as const;

/** The data types under which RediSearch and valkey-search save data outside keys. */
const MODULE_TYPES: Readonly<Record<string, string>> = {
  ft_index0: OMISSIONS.savedIndexes,
  'Vk-Search': OMISSIONS.savedIndexes,
  scdtype00: OMISSIONS.dictionaries,
};

/** @param name - Of a module, or of one of its data types. */
export const moduleOmission = (name: string): string =>
  MODULE_TYPES[name] ?? `any data that the module ${name} keeps outside keys`;

/** What an application is expected to do without, or that may not exist at all. */
const NOTES: readonly string[] = [
  OMISSIONS.hiddenIndexOptions,
  OMISSIONS.hiddenFieldOptions,
  OMISSIONS.unknownDialect,
  OMISSIONS.producers,
  OMISSIONS.scripts,
  OMISSIONS.users,
  OMISSIONS.eviction,
  OMISSIONS.notifications,
  OMISSIONS.ackedTrim,
  OMISSIONS.floatRounding,
];

/** Whether an omission is of indexes, libraries or a module's data, which need `--skip-unsupported`, as keys do. */
export const isLostData = (omission: string): boolean =>
  !NOTES.some((note) => omission.startsWith(note));

export const describeOmission = (omission: string): string => `not carried over: ${omission}`;
