/** The ACL subcommands. */

import { randomBytes } from 'node:crypto';
import {
  applyRule,
  CATEGORIES,
  describeSelector,
  formatSelector,
  toSelectors,
  withItem,
} from '../../api/acl-rules.js';
import { doubleReply, OK, type Reply, setReply } from '../../api/reply.js';
import { requestBytes } from '../../api/request.js';
import type { User, UserRecord } from '../../api/users.js';
import { asBuffer, toByteKey } from '../../common/bytes.js';
import { denialText } from '../../kv/access/permissions.js';
import { CommandError, wrongArity } from '../../kv/handler/errors.js';
import { arg, integerArg, optionToken } from '../../kv/spec/args.js';
import { type Args, allowsArgc } from '../../kv/spec/spec.js';
import { Caller, isPermissionError } from '../../server/auth/caller.js';
import type { PasswordHasher, Secret } from '../../server/auth/passwords.js';
import { blankUser, type EditTools, IMPLICIT_USER } from '../../server/auth/user-service.js';
import { parseRequest } from '../../server/validator.js';
import { authorize } from '../authorize.js';
import type { LocalCall } from '../registry.js';
import { fieldsReply, text, wrongArgumentsText } from './replies.js';
import { container } from './spec-builders.js';

const KEYWORDS: ReadonlyMap<string, Partial<UserRecord>> = new Map(
  Object.entries({
    '': {},
    on: { enabled: true },
    off: { enabled: false },
    nopass: { noPassword: true, passwordHashes: [] },
    resetpass: { noPassword: false, passwordHashes: [] },
    // RESTORE always validates its payload.
    'sanitize-payload': {},
    'skip-sanitize-payload': {},
  }),
);

const ruleError = (rule: string, reason: string): CommandError =>
  new CommandError(`ERR Error in ACL SETUSER modifier '${rule.slice(0, 128)}': ${reason}`);

/** Parses `>password`, `<password`, `#digest` or `!digest`. */
function parseSecret(bytes: Buffer): Secret {
  const rule = bytes.toString();
  if (/^[<>]/.test(rule)) return bytes.subarray(1);
  if (/^.[\da-f]{64}$/.test(rule)) return { digest: Buffer.from(rule.slice(1), 'hex') };
  throw ruleError(
    rule,
    'The password hash must be exactly 64 characters and contain only lowercase hexadecimal characters',
  );
}

async function passwordRule(
  { passwordHashes }: UserRecord,
  initial: UserRecord,
  rule: Buffer,
  hasher: PasswordHasher,
): Promise<Partial<UserRecord>> {
  const secret = parseSecret(rule);
  // Reusing the hash from before a `reset` keeps the clients with this password logged in.
  const known = new Set([...passwordHashes, ...initial.passwordHashes]);
  const match = await hasher.findMatch(secret, [...known]);
  if (/^[>#]/.test(rule.toString())) {
    const hash = match ?? (await hasher.hash(secret));
    return { noPassword: false, passwordHashes: withItem(passwordHashes, hash) };
  }
  if (match === null || !passwordHashes.includes(match))
    throw ruleError(
      rule.toString(),
      'The password you are trying to remove from the user does not exist',
    );
  return { passwordHashes: passwordHashes.filter((hash) => hash !== match) };
}

/** Joins the arguments from a `(` to the next `)`, since a selector need not be quoted. */
function joinSelectors(args: Args): Buffer[] {
  const rules: Buffer[] = [];
  let open = '';
  for (const bytes of args.map(asBuffer)) {
    if (open === '' && bytes.toString('latin1', 0, 1) !== '(') rules.push(bytes);
    else open += open === '' ? bytes : ` ${bytes}`;
    if (!open.endsWith(')')) continue;
    rules.push(Buffer.from(open));
    open = '';
  }
  if (open === '') return rules;
  throw new CommandError(
    `ERR Unmatched parenthesis in acl selector starting at '${open.split(' ')[0]}'.`,
  );
}

/** @throws {CommandError} For a malformed rule. */
async function applyRules(
  initial: UserRecord,
  rules: readonly Buffer[],
  { hasher, checkCommandRule }: EditTools,
): Promise<UserRecord> {
  const user = { ...initial };
  for (const bytes of rules) {
    const rule = bytes.toString();
    const keyword = rule.toLowerCase();
    const fields = /^[<>#!]/.test(rule)
      ? await passwordRule(user, initial, bytes, hasher)
      : keyword === 'reset'
        ? blankUser(user.name)
        : (KEYWORDS.get(keyword) ?? applyRule(user, rule, checkCommandRule));
    if (typeof fields === 'string') throw ruleError(rule, fields);
    Object.assign(user, fields);
  }
  return user;
}

const flagsOf = ({ enabled, noPassword }: User): string[] => [
  enabled ? 'on' : 'off',
  ...(noPassword ? ['nopass'] : []),
  'sanitize-payload',
];

/** Lets one ACL SETUSER name every command. */
const MAX_RULES = 1024;
const MAX_RULE_BYTES = 64 * 1024;
const MAX_GENPASS_BITS = 4096;
const NO_HASHES = 'Password hashes are salted, and are not shown.';

async function allUsers({ context }: LocalCall): Promise<readonly User[]> {
  const records = await context.auth.users.records();
  return records.length === 0 ? [IMPLICIT_USER] : records;
}

const namedUser = async (call: LocalCall): Promise<User | undefined> =>
  (await allUsers(call)).find(({ name }) => name === toByteKey(arg(call.args, 0)));

async function setUser({ args, client, context }: LocalCall): Promise<Reply> {
  const name = toByteKey(arg(args, 0));
  if (/[\s\0]/.test(name))
    throw new CommandError("ERR Usernames can't contain spaces or null characters");
  if (args.length > MAX_RULES || requestBytes({ args }) > MAX_RULE_BYTES)
    throw new CommandError(
      `ERR ACL SETUSER takes at most ${MAX_RULES} rules and ${MAX_RULE_BYTES} bytes`,
    );
  const rules = joinSelectors(args.slice(1));
  await context.auth.users.edit(client.caller, name, (user, tools) =>
    applyRules(user, rules, tools),
  );
  return OK;
}

async function getUser(call: LocalCall): Promise<Reply> {
  const user = await namedUser(call);
  if (user === undefined) return null;
  const [root, ...selectors] = toSelectors(user).map(describeSelector);
  return fieldsReply({
    flags: setReply(flagsOf(user).map(text)),
    passwords: [],
    ...root,
    selectors: selectors.map(fieldsReply),
  });
}

const listUsers = async (call: LocalCall): Promise<Reply> =>
  (await allUsers(call)).map((user) => {
    const [root, ...selectors] = toSelectors(user).map(formatSelector);
    const rules = [...flagsOf(user), root, ...selectors.map((selector) => `(${selector})`)];
    return text(`user ${user.name} ${rules.join(' ')}`);
  });

function log({ args, context: { aclLog, clock } }: LocalCall): Reply {
  if (args.length > 1) throw new CommandError(wrongArgumentsText('ACL', 'log'));
  if (optionToken(args[0]) === 'RESET') {
    aclLog.entries.length = 0;
    return OK;
  }
  const count = args.length === 0 ? 10 : Math.max(0, integerArg(args, 0));
  return aclLog.entries.slice(0, count).map((entry) =>
    fieldsReply({
      count: entry.count,
      reason: entry.reason,
      context: entry.context,
      object: entry.object,
      username: entry.user,
      'age-seconds': doubleReply((Math.floor(clock.wall()) - entry.updatedAt) / 1000),
      'client-info': entry.clientInfo,
      'entry-id': entry.id,
      'timestamp-created': entry.createdAt,
      'timestamp-last-updated': entry.updatedAt,
    }),
  );
}

async function dryRun(call: LocalCall): Promise<Reply> {
  const { args, context } = call;
  const user = await namedUser(call);
  if (user === undefined) throw new CommandError(`ERR User '${toByteKey(arg(args, 0))}' not found`);
  const name = toByteKey(arg(args, 1));
  const { registry } = context;
  const found = registry.findByName(`${name}|${optionToken(args[2])}`) ?? registry.findByName(name);
  if (found === undefined) throw new CommandError(`ERR Command '${name}' not found`);
  if (!allowsArgc(found.spec.arity, args.length - 1)) throw wrongArity(found.fullName);
  const rest = args.slice(1 + found.nameTokens);
  const command = { name: found.fullName, database: 0, args: rest };
  const request = found.spec.kind === 'data' ? parseRequest(command) : null;
  const denial = authorize(new Caller(user.name, user), found, rest, request);
  if (denial === null) return OK;
  return text(
    isPermissionError(denial) ? denialText(user.name, denial.denial, true) : denial.message,
  );
}

function categories({ args, context }: LocalCall): Reply {
  if (args.length === 0) return CATEGORIES.map(text);
  if (args.length > 1) throw new CommandError(wrongArgumentsText('ACL', 'cat'));
  const category = optionToken(args[0]).toLowerCase();
  if (!CATEGORIES.includes(category))
    throw new CommandError(`ERR Unknown category '${toByteKey(arg(args, 0).subarray(0, 128))}'`);
  return context.registry.all
    .filter(({ acl, spec }) => spec.group !== 'rkv' && acl.categories.includes(category))
    .map(({ fullName }) => text(fullName));
}

function generatePassword({ args }: LocalCall): Reply {
  const bits = args.length === 0 ? 256 : integerArg(args, 0);
  if (bits < 1 || bits > MAX_GENPASS_BITS)
    throw new CommandError(
      `ERR ACL GENPASS argument must be the number of bits for the output password, a positive number up to ${MAX_GENPASS_BITS}`,
    );
  return text(
    randomBytes(Math.ceil(bits / 8))
      .toString('hex')
      .slice(0, Math.ceil(bits / 4)),
  );
}

const FLAGS = ['noscript', 'loading', 'stale'] as const;
const FOR_ANY_USER = { flags: FLAGS, complexity: 'O(1)' };

export const ACL = container({
  name: 'acl',
  group: 'server',
  since: '6.0.0',
  summary: 'A container for commands that manage users.',
  defaults: { flags: ['admin', ...FLAGS], complexity: 'O(N) with N users', isBarrier: true },
  table: {
    'setuser <username> [<rule> ...]': {
      summary: 'Creates or changes a user.',
      differs:
        'Durable and cluster-wide. The first user must be an administrator, and ends anonymous access.',
      secrets: (args) => args.map((_, i) => i).slice(1),
      handle: setUser,
    },
    'deluser <username> [<username> ...]': {
      summary: 'Deletes users and closes their connections.',
      differs: 'Can delete `default`, but not the last administrator.',
      handle: ({ args, client, context }) =>
        context.auth.users.remove(client.caller, args.map(toByteKey)),
    },
    'getuser <username>': {
      summary: 'Returns the rules of a user.',
      differs: NO_HASHES,
      handle: getUser,
    },
    list: {
      summary: 'Lists the users with their rules.',
      differs: NO_HASHES,
      handle: listUsers,
    },
    users: {
      summary: 'Lists the user names.',
      handle: async (call) => (await allUsers(call)).map(({ name }) => text(name)),
    },
    'dryrun <username> <command> [<arg> ...]': {
      // The simulated command may carry a password.
      secrets: (args) => args.map((_, i) => i).slice(2),
      since: '7.0.0',
      summary: 'Checks whether a user may run a command.',
      handle: dryRun,
    },
    'log [<count> | RESET]': {
      summary: 'Lists or clears the recent denials and failed logins.',
      differs:
        "Covers this node's Redis connections, without the calls of scripts. Unknown user names are redacted.",
      handle: log,
    },
    save: {
      summary: 'Returns OK, since every change to a user is already durable.',
      handle: () => OK,
    },
    whoami: {
      ...FOR_ANY_USER,
      summary: 'Returns the user of this connection.',
      handle: ({ client }) => text(client.caller.user),
    },
    'cat [<category>]': {
      ...FOR_ANY_USER,
      summary: 'Lists the categories, or the commands in one.',
      handle: categories,
    },
    'genpass [<bits>]': {
      ...FOR_ANY_USER,
      summary: 'Returns a random password.',
      handle: generatePassword,
    },
  },
});
