/** Users and their permissions, as stored by the metadata group and shown to administrators. */

export const RIGHTS = ['read', 'write', 'admin'] as const;

/** `read` and `write` apply to keys and channels. `admin` manages the cluster and its users. */
export type Right = (typeof RIGHTS)[number];

/** The user that `adminPasswordFile` creates. */
export const ADMIN_USER = 'admin';
/** The user of clients that send no user name, as in Redis. */
export const DEFAULT_USER = 'default';

export const MAX_PASSWORD_BYTES = 1024;

/** What a user may do. Patterns are Redis globs over UTF-8 bytes, and apply to every database. */
export interface Grants {
  readonly rights: readonly Right[];
  /** The keys to which the `read` right applies. */
  readonly readKeys: readonly string[];
  /** The keys to which the `write` right applies. */
  readonly writeKeys: readonly string[];
  /** Pub/sub channels. Subscribing also needs `read`, and publishing `write`. */
  readonly channels: readonly string[];
}

export const NO_GRANTS: Grants = { rights: [], readKeys: [], writeKeys: [], channels: [] };
export const ALL_GRANTS: Grants = {
  rights: RIGHTS,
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
