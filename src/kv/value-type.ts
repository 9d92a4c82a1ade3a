/** Value type codes. They are stored in key metadata and must never change. */
export const STRING = 1;
export const HASH = 2;

/** Names reported by the TYPE command. */
const NAMES: Readonly<Record<number, string>> = {
  [STRING]: 'string',
  [HASH]: 'hash',
};

export const typeName = (type: number): string => NAMES[type] ?? 'unknown';

/** Case-insensitive. Returns null for an unknown name. */
export function parseTypeName(name: string): number | null {
  const lowerCase = name.toLowerCase();
  const found = Object.entries(NAMES).find(([, candidate]) => candidate === lowerCase);
  return found === undefined ? null : Number(found[0]);
}
