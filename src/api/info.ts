/** What the INFO of a connection and that of a script share. */

/** The Redis version that rkv emulates, reported by INFO and HELLO. */
export const REDIS_VERSION = '7.4.0';

export type Fields = readonly (readonly [string, string | number])[];

export const formatFields = (fields: Fields): string =>
  fields.map(([name, value]) => `${name}:${value}\r\n`).join('');
