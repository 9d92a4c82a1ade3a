/** Users and their permissions, as stored by the metadata group and shown to administrators. */
import { RkvError } from '../common/errors.js';

/** Names for common sets of command rules. The first three together allow every command. */
export const PRESETS: readonly string[] = ['read', 'write', 'admin', 'backup'];

/**
 * A preset (`read`, `write`, `admin` or `backup`), a Redis command rule in lowercase (`+get`, `-@dangerous`,
 * `+config|get`) or a Redis selector (`(~cache:* +del)`).
 */
export type Right = string;

/** The user that `adminPasswordFile` creates. */
export const ADMIN_USER = 'admin';
/** The user of clients that send no user name, as in Redis. */
export const DEFAULT_USER = 'default';

export const MAX_PASSWORD_BYTES = 1024;

/**
 * Checks a password that Node.js or a library has decoded already: from a variable, an argument, a
 * terminal or a request. Each invalid byte has become U+FFFD, as a lone surrogate will when it is
 * encoded, so any two CP1251 words of one length would be the same password.
 *
 * @throws {RkvError} `USAGE`, naming `source`.
 */
export function requireIntactPassword(password: string, source: string): string {
  if (!/[\ufffd\p{Surrogate}]/u.test(password)) return password;
  throw new RkvError(
    'USAGE',
    `${source} is not UTF-8 text, or has the replacement character U+FFFD`,
  );
}

/** What a user may do. Patterns are Redis globs over UTF-8 bytes, and apply to every database. */
export interface Grants {
  /**
   * The commands that the user may run, in any API. Rules apply in order, on top of the presets and
   * the connection commands. Start with `-@all` to allow only what follows.
   */
  readonly rights: readonly Right[];
  /** The keys that commands may read. Ignored with the preset `write` but not `read`. */
  readonly readKeys: readonly string[];
  /** The keys that commands may change. */
  readonly writeKeys: readonly string[];
  /** Pub/sub channels. */
  readonly channels: readonly string[];
}

export const NO_GRANTS: Grants = { rights: [], readKeys: [], writeKeys: [], channels: [] };
export const ALL_GRANTS: Grants = {
  rights: ['read', 'write', 'admin'],
  readKeys: ['*'],
  writeKeys: ['*'],
  channels: ['*'],
};

/** A user, without secrets. */
export interface User extends Grants {
  /** 1 to 64 letters, digits or any of `_.@-`. */
  readonly name: string;
  /** A disabled user cannot log in. */
  readonly enabled: boolean;
  /** Whether any password is accepted (`nopass` in Redis). */
  readonly noPassword: boolean;
}

/** A user as stored and backed up. */
export interface UserRecord extends User {
  /** Salted scrypt hashes. Several passwords allow rotation without downtime. */
  readonly passwordHashes: readonly string[];
}

/** Each field that is set replaces the user's current value. A new user starts with no grants. */
export interface UserChange extends Partial<Grants> {
  readonly enabled?: boolean;
  /** Replaces all of the user's passwords. 1 to 1,024 bytes. */
  readonly password?: string;
}

/** The longest key or channel pattern. */
export const MAX_PATTERN_BYTES = 256;
