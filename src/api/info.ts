/** What the INFO of a connection and that of a script share. */

/** The Redis version that rkv emulates, reported by INFO and HELLO. */
export const REDIS_VERSION = '7.4.0';

/** Clients look for these modules before they use their commands. The version stands for 8.0.0. */
export const MODULES = [
  { name: 'ReJSON', ver: 80000, group: 'json' },
  { name: 'search', ver: 80000, group: 'search' },
] as const;

export const MODULE_FIELDS: Fields = MODULES.map(({ name, ver }) => [
  'module',
  `name=${name},ver=${ver},api=1,filters=0,usedby=[],using=[],options=[]`,
]);

export type Fields = readonly (readonly [string, string | number])[];

export const formatFields = (fields: Fields): string =>
  fields.map(([name, value]) => `${name}:${value}\r\n`).join('');
