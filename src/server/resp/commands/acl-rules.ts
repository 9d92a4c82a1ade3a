/** Converts between users and the rules of ACL SETUSER. */
import { asBuffer } from '../../../common/bytes.js';
import { RIGHTS, type User, type UserRecord } from '../../../common/users.js';
import { CommandError } from '../../../kv/txn/errors.js';
import type { PasswordHasher } from '../../auth/passwords.js';
import { blankUser } from '../../auth/user-service.js';

const KEYWORDS: ReadonlyMap<string, Partial<UserRecord>> = new Map(
  Object.entries({
    on: { enabled: true },
    off: { enabled: false },
    nopass: { noPassword: true, passwordHashes: [] },
    resetpass: { noPassword: false, passwordHashes: [] },
    allkeys: { readKeys: ['*'], writeKeys: ['*'] },
    resetkeys: { readKeys: [], writeKeys: [] },
    allchannels: { channels: ['*'] },
    resetchannels: { channels: [] },
    allcommands: { rights: RIGHTS },
    '+@all': { rights: RIGHTS },
    nocommands: { rights: [] },
    '-@all': { rights: [] },
    // These need no grant of their own in rkv. Their negations cannot be honored.
    '+@connection': {},
    '+@transaction': {},
    '+@scripting': {},
    '+@pubsub': {},
    'sanitize-payload': {},
    clearselectors: {},
  }),
);

const COMMAND_RULES = 'rkv supports only the categories @read, @write, @admin and @all';
const HASH_RULES = 'rkv stores scrypt hashes; use >password or <password';
/** By the first character of the rule. */
const UNSUPPORTED: Readonly<Record<string, string>> = {
  '+': COMMAND_RULES,
  '-': COMMAND_RULES,
  '#': HASH_RULES,
  '!': HASH_RULES,
  '(': 'rkv does not support selectors',
};

const ruleError = (rule: string, reason: string): CommandError =>
  new CommandError(`ERR Error in ACL SETUSER modifier '${rule.slice(0, 128)}': ${reason}`);

const withItem = (list: readonly string[], item: string): string[] => [...new Set([...list, item])];

async function passwordRule(
  { passwordHashes }: UserRecord,
  initial: UserRecord,
  isAdded: boolean,
  password: Uint8Array,
  hasher: PasswordHasher,
): Promise<Partial<UserRecord>> {
  // Reusing the hash from before a `reset` keeps the clients with this password logged in.
  const known = new Set([...passwordHashes, ...initial.passwordHashes]);
  const match = await hasher.findMatch(password, [...known]);
  if (isAdded) {
    const hash = match ?? (await hasher.hash(password));
    return { noPassword: false, passwordHashes: withItem(passwordHashes, hash) };
  }
  if (match === null)
    throw ruleError('<...', 'The password you are trying to remove from the user does not exist');
  return { passwordHashes: passwordHashes.filter((hash) => hash !== match) };
}

function permissionRule(user: UserRecord, rule: string): Partial<UserRecord> {
  const keyword = rule.toLowerCase();
  const fields = keyword === 'reset' ? blankUser(user.name) : KEYWORDS.get(keyword);
  if (fields !== undefined) return fields;
  if (rule.startsWith('&')) return { channels: withItem(user.channels, rule.slice(1)) };
  const [, sign, category] = /^([+-])@(read|write|admin)$/.exec(keyword) ?? [];
  if (category !== undefined)
    return {
      rights: RIGHTS.filter((right) =>
        right === category ? sign === '+' : user.rights.includes(right),
      ),
    };
  const [, access = 'rw', pattern] = /^(?:%([rw]{1,2}))?~(.*)$/is.exec(rule) ?? [];
  if (pattern === undefined) throw ruleError(rule, UNSUPPORTED[rule.charAt(0)] ?? 'Syntax error');
  return {
    readKeys: /r/i.test(access) ? withItem(user.readKeys, pattern) : user.readKeys,
    writeKeys: /w/i.test(access) ? withItem(user.writeKeys, pattern) : user.writeKeys,
  };
}

/** @throws {CommandError} For a rule that is malformed or that rkv cannot enforce. */
export async function applyRules(
  initial: UserRecord,
  rules: readonly Uint8Array[],
  hasher: PasswordHasher,
): Promise<UserRecord> {
  const user = { ...initial };
  for (const bytes of rules) {
    const rule = asBuffer(bytes).toString();
    const fields = /^[<>]/.test(rule)
      ? await passwordRule(user, initial, rule.startsWith('>'), bytes.subarray(1), hasher)
      : permissionRule(user, rule);
    Object.assign(user, fields);
  }
  return user;
}

/** Returns the rules that recreate a user, except for its passwords. */
export function toRules({ enabled, noPassword, rights, readKeys, writeKeys, channels }: User) {
  return {
    flags: [enabled ? 'on' : 'off', ...(noPassword ? ['nopass'] : [])],
    keys: [
      ...readKeys.map((pattern) => `${writeKeys.includes(pattern) ? '' : '%R'}~${pattern}`),
      ...writeKeys
        .filter((pattern) => !readKeys.includes(pattern))
        .map((pattern) => `%W~${pattern}`),
    ],
    channels: channels.map((pattern) => `&${pattern}`),
    commands: RIGHTS.every((right) => rights.includes(right))
      ? ['+@all']
      : ['-@all', ...rights.map((right) => `+@${right}`)],
  };
}
