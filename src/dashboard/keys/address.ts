/** The state of the key browser in the page's address: `#/keys/KEY/database=1&prefix=user:`. */
import { MAX_USER_DATABASE } from '../../api/limits.js';
import { type Bytes, fromAddress, toAddress, toText } from './bytes.js';

export const DATABASES = Array.from({ length: MAX_USER_DATABASE + 1 }, (_, database) => database);
/** An empty segment means that no key is selected. */
const EMPTY_KEY = '%';

export interface KeysAddress {
  readonly selected: Bytes | null;
  readonly database: number;
  readonly prefix: string;
}

/** Without a prefix, the list shows the keys that begin with the selected one. */
export function keysLink({
  selected,
  database,
  prefix,
}: Omit<KeysAddress, 'prefix'> & { prefix?: string }): string {
  const parameters = new URLSearchParams({
    ...(database !== 0 && { database: `${database}` }),
    ...(prefix !== undefined && { prefix }),
  });
  return `#/keys/${selected === null ? '' : toAddress(selected) || EMPTY_KEY}/${parameters}`;
}

export function parseKeysAddress([, key = '', query]: readonly string[]): KeysAddress {
  const parameters = new URLSearchParams(query);
  const selected = key === '' ? null : fromAddress(key === EMPTY_KEY ? '' : key);
  return {
    selected,
    database: Number(parameters.get('database')),
    prefix: parameters.get('prefix') ?? (selected && toText(selected)) ?? '',
  };
}
