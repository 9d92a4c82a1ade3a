/** What the INFO of a connection and that of a script share. */

/** The Redis version that rkv emulates, reported by INFO and HELLO. */
export const REDIS_VERSION = '7.4.0';

/** Clients look for this module before they use JSON commands. The version stands for 8.0.0. */
export const JSON_MODULE = { name: 'ReJSON', ver: 80000 } as const;

export const MODULE_FIELDS: Fields = [
  [
    'module',
    `name=${JSON_MODULE.name},ver=${JSON_MODULE.ver},api=1,filters=0,usedby=[],using=[],options=[]`,
  ],
];

export type Fields = readonly (readonly [string, string | number])[];

export const formatFields = (fields: Fields): string =>
  fields.map(([name, value]) => `${name}:${value}\r\n`).join('');
