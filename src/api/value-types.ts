/**
 * The data types, by the names that TYPE reports. Every table of types is keyed by `ValueTypeName`,
 * so a name that is added here does not compile until all of them have an entry for it.
 */

/** In the order of the stored type codes, from 1. Only append to it. */
export const VALUE_TYPE_NAMES = [
  'string',
  'hash',
  'list',
  'set',
  'zset',
  'stream',
  'ReJSON-RL',
] as const;

export type ValueTypeName = (typeof VALUE_TYPE_NAMES)[number];
