/** Validates and commits changes to users. */

import { randomUUID } from 'node:crypto';
import { isDeepStrictEqual } from 'node:util';
import { type CommandRuleCheck, parseSelector } from '../../api/acl-rules.js';
import {
  ADMIN_USER,
  ALL_GRANTS,
  DEFAULT_USER,
  type Grants,
  MAX_PATTERN_BYTES,
  NO_GRANTS,
  PRESETS,
  requireIntactPassword,
  type User,
  type UserChange,
  type UserRecord,
} from '../../api/users.js';
import type { MetaReply, UserTable } from '../../cluster/metadata/cluster-metadata.js';
import type { UserUpdate } from '../../cluster/metadata/commands.js';
import { RkvError } from '../../common/errors.js';
import type { Caller } from './caller.js';
import { isPasswordHash, type PasswordHasher } from './passwords.js';

/** The metadata group. Both methods reject if it has no leader. */
export interface UserStore {
  /** A linearizable read. */
  read(timeoutMs: number): Promise<UserTable>;
  update(update: UserUpdate, timeoutMs: number): Promise<MetaReply>;
}

interface UserServiceDeps extends UserStore {
  readonly hasher: PasswordHasher;
  readonly checkCommandRule: CommandRuleCheck;
  readonly audit: (fields: Readonly<Record<string, unknown>>) => void;
}

export type EditTools = Pick<UserServiceDeps, 'hasher' | 'checkCommandRule'>;

/** The client that makes a change, or a name for the audit log if the change needs no permission. */
type Actor = Caller | string;

type Edit = Partial<Pick<UserUpdate, 'put' | 'remove'>>;

const TIMEOUT_MS = 4000;
const MAX_ATTEMPTS = 32;
const MAX_RIGHTS = 1024;
const MAX_PATTERNS = 64;
/** Per user. A failed login costs one hash for each of the user's passwords. */
const MAX_PASSWORDS = 4;

export const blankUser = (name: string): UserRecord => ({
  name,
  enabled: false,
  noPassword: false,
  ...NO_GRANTS,
  rights: ['-@all'],
  passwordHashes: [],
});

/** Stands in for every client while the cluster has no users. */
export const IMPLICIT_USER: UserRecord = {
  ...blankUser(DEFAULT_USER),
  ...ALL_GRANTS,
  enabled: true,
  noPassword: true,
};

export const withoutSecrets = ({ passwordHashes: _hashes, ...user }: UserRecord): User => user;

const noSuchUser = (name: string): RkvError =>
  new RkvError('NOT_FOUND', `there is no user '${name}'`);

const notConfirmed = (cause: unknown): RkvError =>
  new RkvError('OUTCOME_UNKNOWN', 'the metadata group did not confirm the change', {
    cause,
    hint: 'rkv user list',
  });

function ensure(isValid: boolean, message: string): void {
  if (!isValid) throw new RkvError('USAGE', message);
}

const isList = (list: unknown, maxLength: number, isValid: (item: string) => boolean): boolean =>
  Array.isArray(list) &&
  list.length <= maxLength &&
  list.every((item) => typeof item === 'string' && isValid(item));

const isPattern = (text: string): boolean =>
  /^[^\s\p{Cc}\p{Cs}\uFFFD]+$/u.test(text) && Buffer.byteLength(text) <= MAX_PATTERN_BYTES;

function validatePatterns({ readKeys, writeKeys, channels }: Grants): void {
  ensure(
    [readKeys, writeKeys, channels].every((list) => isList(list, MAX_PATTERNS, isPattern)),
    `a user may have ${MAX_PATTERNS} patterns of each kind, each 1 to ${MAX_PATTERN_BYTES} bytes of UTF-8 without spaces or control characters`,
  );
}

function validateRight(right: string, check: CommandRuleCheck): void {
  let problem: string | null =
    `expected ${PRESETS.join(', ')}, or a lowercase rule such as +get or -@dangerous`;
  if (PRESETS.includes(right)) return;
  if (right.startsWith('(')) {
    const selector = parseSelector(right, check);
    problem = typeof selector === 'string' ? selector : null;
    if (typeof selector !== 'string') validatePatterns(selector);
  } else if (/^[+-]/.test(right) && right === right.toLowerCase()) problem = check(right);
  ensure(problem === null, `invalid right '${right.slice(0, 128)}': ${problem}`);
}

/** Checks the types too, because a malformed record would be replicated to every node. */
function validateUser(user: UserRecord, check: CommandRuleCheck): void {
  const { name, enabled, noPassword, rights, passwordHashes } = user;
  const unknown = Object.keys(user).find((field) => !Object.hasOwn(IMPLICIT_USER, field));
  ensure(unknown === undefined, `a user has no field '${unknown}'`);
  ensure(
    typeof name === 'string' && /^[\w.@-]{1,64}$/.test(name),
    'a user name must have 1 to 64 letters, digits or any of _.@-',
  );
  ensure(
    typeof enabled === 'boolean' && typeof noPassword === 'boolean',
    'enabled and noPassword must be booleans',
  );
  ensure(
    isList(rights, MAX_RIGHTS, Boolean),
    `rights must be a list of at most ${MAX_RIGHTS} rules`,
  );
  for (const right of rights) validateRight(right, check);
  validatePatterns(user);
  ensure(
    isList(passwordHashes, MAX_PASSWORDS, isPasswordHash),
    `a user may have at most ${MAX_PASSWORDS} passwords, hashed with scrypt`,
  );
}

/**
 * Changes reject with `USAGE`, with `NOT_READY` if the actor's own permissions change first, with
 * `CONFLICT` if no administrator would remain, or with `NO_LEADER` or `OUTCOME_UNKNOWN`.
 */
export class UserService {
  readonly #deps: UserServiceDeps;

  constructor(deps: UserServiceDeps) {
    this.#deps = deps;
  }

  async records(): Promise<readonly UserRecord[]> {
    return (await this.#deps.read(TIMEOUT_MS)).records;
  }

  /** Creates or changes a user. `edit` runs again if another change commits first. */
  async edit(
    actor: Actor,
    name: string,
    edit: (user: UserRecord, tools: EditTools) => Promise<UserRecord>,
  ): Promise<void> {
    await this.#commit(actor, async (users) => {
      const current = users.size === 0 && name === DEFAULT_USER ? IMPLICIT_USER : users.get(name);
      return { put: [await edit(current ?? blankUser(name), this.#deps)] };
    });
  }

  /** Succeeds if an identical user exists, so that it is safe to retry. */
  async add(actor: Actor, name: string, change: UserChange): Promise<User> {
    ensure(change.password !== undefined, 'a new user needs a password');
    requireIntactPassword(change.password ?? '', 'the password');
    const { put } = await this.#commit(actor, async (users) => {
      const existing = users.get(name);
      const passwordHashes = existing?.passwordHashes ?? [];
      const user = await this.#apply(
        { ...blankUser(name), ...NO_GRANTS, enabled: true, passwordHashes },
        change,
      );
      if (existing === undefined || isDeepStrictEqual(existing, user)) return { put: [user] };
      throw new RkvError('CONFLICT', `user '${name}' already exists`, {
        hint: `rkv user update ${name}`,
      });
    });
    return withoutSecrets(put[0] as UserRecord);
  }

  async update(actor: Actor, name: string, change: UserChange): Promise<User> {
    requireIntactPassword(change.password ?? '', 'the password');
    const { put } = await this.#commit(actor, async (users) => {
      const user = users.get(name);
      if (user === undefined) throw noSuchUser(name);
      return { put: [await this.#apply(user, change)] };
    });
    return withoutSecrets(put[0] as UserRecord);
  }

  /** Returns how many of the users existed. */
  async remove(actor: Actor, names: readonly string[]): Promise<number> {
    const { remove } = await this.#commit(actor, async (users) => ({
      remove: [...new Set(names)].filter((name) => users.has(name)),
    }));
    return remove.length;
  }

  /** Adds the users of a backup, except those that already exist. */
  async import(actor: Actor, records: readonly UserRecord[]): Promise<void> {
    ensure(Array.isArray(records) && records.every(Boolean), 'expected a list of users');
    await this.#commit(actor, async (users) => ({
      put: records.filter(({ name }) => !users.has(name)),
    }));
  }

  /** Like `import`, but a cluster that has users keeps exactly those, so deleted ones stay deleted. */
  async importIfEmpty(actor: Actor, records: readonly UserRecord[]): Promise<void> {
    await this.#commit(actor, async (users) => (users.size === 0 ? { put: records } : {}));
  }

  /** Creates `admin` if there are no users, or in any case if `reset` is set. */
  async bootstrapAdmin(password: string, reset: boolean): Promise<void> {
    await this.#commit('(node configuration)', async (users) => {
      if (users.size > 0 && !reset) return {};
      const admin = users.get(ADMIN_USER) ?? blankUser(ADMIN_USER);
      return { put: [await this.#apply(admin, { ...ALL_GRANTS, enabled: true, password })] };
    });
  }

  async #apply(user: UserRecord, { password, ...fields }: UserChange): Promise<UserRecord> {
    const changed = { ...user, ...fields, name: user.name };
    if (password === undefined) return changed;
    ensure(typeof password === 'string', 'the password must be a string');
    const { hasher } = this.#deps;
    const bytes = Buffer.from(password);
    // A new hash for the same password would log out the clients that use it.
    const hash = (await hasher.findMatch(bytes, user.passwordHashes)) ?? (await hasher.hash(bytes));
    return { ...changed, noPassword: false, passwordHashes: [hash] };
  }

  async #commit(
    actor: Actor,
    plan: (users: ReadonlyMap<string, UserRecord>) => Promise<Edit>,
  ): Promise<Required<Edit>> {
    const { read, update, audit } = this.#deps;
    for (let attempt = 0; attempt < MAX_ATTEMPTS; attempt++) {
      const { version, records } = await read(TIMEOUT_MS);
      const { put = [], remove = [] } = await plan(
        new Map(records.map((user) => [user.name, user])),
      );
      if (put.length + remove.length === 0) return { put, remove };
      for (const user of put) validateUser(user, this.#deps.checkCommandRule);
      // The read has revoked the callers of changed users, and `ifVersion` covers any later change.
      const revoked = typeof actor === 'string' ? null : actor.recheck();
      // A proposal that was applied and then resent also fails its condition.
      if (revoked !== null) throw attempt === 0 ? revoked : notConfirmed(revoked);
      const user = typeof actor === 'string' ? actor : actor.user;
      const entry = { user, put: put.map(withoutSecrets), remove };
      const reply = await update(
        { requestId: randomUUID(), ifVersion: version, put, remove },
        TIMEOUT_MS,
      ).catch((cause) => {
        audit({ ...entry, outcome: 'unknown' });
        throw notConfirmed(cause);
      });
      if (reply.ok) {
        audit(entry);
        // The read makes this node enforce the change before the client sees the reply.
        await read(TIMEOUT_MS).catch(() => undefined);
        return { put, remove };
      }
      if (reply.code !== 'CONDITION_FALSE') throw new RkvError(reply.code, reply.message);
    }
    throw new RkvError('OVERLOADED', 'too many users are being changed at once; retry later');
  }
}
