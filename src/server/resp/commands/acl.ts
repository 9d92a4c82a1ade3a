/** The ACL subcommands. */
import { randomBytes } from 'node:crypto';
import { toByteKey } from '../../../common/bytes.js';
import { OK, type Reply } from '../../../common/reply.js';
import { RIGHTS, type User } from '../../../common/users.js';
import { arg, integerArg, optionToken } from '../../../kv/commands/args.js';
import { CommandError, wrongArity } from '../../../kv/txn/errors.js';
import { Caller } from '../../auth/caller.js';
import { IMPLICIT_USER } from '../../auth/user-service.js';
import { authorize, needsAdmin } from '../authorize.js';
import type { LocalCall, RespSpec } from '../registry.js';
import { fitsArity } from '../resolve.js';
import { writeReply } from '../results.js';
import { applyRules, toRules } from './acl-rules.js';
import { ADMIN_ACL, container } from './admin.js';
import { localSpecBuilder } from './local-spec.js';

const MAX_RULES = 256;
const MAX_GENPASS_BITS = 4096;
const NO_HASHES = 'Password hashes are not shown.';

const text = (value: string): Buffer => Buffer.from(value);

const replyWith = (run: (call: LocalCall) => Reply | Promise<Reply>) => async (call: LocalCall) =>
  writeReply(await run(call), call.out);

async function allUsers({ context }: LocalCall): Promise<readonly User[]> {
  const records = await context.auth.users.records();
  return records.length === 0 ? [IMPLICIT_USER] : records;
}

const namedUser = async (call: LocalCall): Promise<User | undefined> =>
  (await allUsers(call)).find(({ name }) => name === toByteKey(arg(call.args, 0)));

async function setUser({ args, client, context }: LocalCall): Promise<Reply> {
  const rules = args.slice(1);
  if (rules.length > MAX_RULES)
    throw new CommandError(`ERR ACL SETUSER takes at most ${MAX_RULES} rules`);
  await context.auth.users.edit(client.caller.user, toByteKey(arg(args, 0)), (user, hasher) =>
    applyRules(user, rules, hasher),
  );
  return OK;
}

async function getUser(call: LocalCall): Promise<Reply> {
  const user = await namedUser(call);
  if (user === undefined) return null;
  const { flags, commands, keys, channels } = toRules(user);
  const fields: Record<string, Reply> = {
    flags: { kind: 'set', items: flags.map(text) },
    passwords: [],
    commands: text(commands.join(' ')),
    keys: text(keys.join(' ')),
    channels: text(channels.join(' ')),
    selectors: [],
  };
  return {
    kind: 'map',
    items: Object.entries(fields).flatMap(([name, value]) => [text(name), value]),
  };
}

const listUsers = async (call: LocalCall): Promise<Reply> =>
  (await allUsers(call)).map((user) =>
    text(['user', user.name, ...Object.values(toRules(user)).flat()].join(' ')),
  );

async function dryRun(call: LocalCall): Promise<Reply> {
  const { args, context } = call;
  const user = await namedUser(call);
  if (user === undefined) throw new CommandError(`ERR User '${toByteKey(arg(args, 0))}' not found`);
  const name = toByteKey(arg(args, 1));
  const { registry } = context;
  const found = registry.findByName(`${name}|${optionToken(args[2])}`) ?? registry.findByName(name);
  if (found === undefined) throw new CommandError(`ERR Command '${name}' not found`);
  if (!fitsArity(found.spec.arity, args.length - 1)) throw wrongArity(found.fullName);
  const client = { caller: new Caller(user.name, user), database: 0 };
  const denial = authorize(context, client, found, args.slice(1 + found.nameTokens));
  return denial === null ? OK : text(denial.message);
}

function categories({ args, context }: LocalCall): Reply {
  if (args.length === 0) return RIGHTS.map(text);
  const category = optionToken(args[0]).toLowerCase();
  if (!RIGHTS.some((right) => right === category))
    throw new CommandError(`ERR Unknown category '${category}'`);
  return context.registry.entries
    .flatMap((entry) => (entry.subcommands === null ? [entry] : entry.subentries))
    .filter((entry) =>
      needsAdmin(entry) ? category === 'admin' : entry.spec.acl.includes(`@${category}`),
    )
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
const COMMON = { group: 'server', isBarrier: true } as const;
const forAnyUser = localSpecBuilder({
  ...COMMON,
  flags: FLAGS,
  acl: ['@slow'],
  complexity: 'O(1)',
});
const forAdmin = localSpecBuilder({
  ...COMMON,
  flags: ['admin', ...FLAGS],
  acl: ADMIN_ACL,
  complexity: 'O(N) with N users',
});
const since = '6.0.0';

export const ACL_SPECS: readonly RespSpec[] = [
  container({
    name: 'acl',
    since,
    helpSince: since,
    summary: 'A container for commands that manage users.',
    subcommands: [
      forAdmin({
        name: 'setuser',
        usage: '<username> [<rule> ...]',
        arity: -3,
        since,
        summary: 'Creates or changes a user.',
        differs:
          'Durable and cluster-wide. The first user must be an administrator, and ends anonymous access. Rules for single commands, most categories, selectors and hashes are rejected.',
        secrets: (args) => args.map((_, i) => i).slice(1),
        handle: replyWith(setUser),
      }),
      forAdmin({
        name: 'deluser',
        usage: '<username> [<username> ...]',
        arity: -3,
        since,
        summary: 'Deletes users and closes their connections.',
        differs: 'Can delete `default`, but not the last administrator.',
        handle: replyWith(({ args, client, context }) =>
          context.auth.users.remove(client.caller.user, args.map(toByteKey)),
        ),
      }),
      forAdmin({
        name: 'getuser',
        usage: '<username>',
        arity: 3,
        since,
        summary: 'Returns the rules of a user.',
        differs: NO_HASHES,
        handle: replyWith(getUser),
      }),
      forAdmin({
        name: 'list',
        arity: 2,
        since,
        summary: 'Lists the users with their rules.',
        differs: NO_HASHES,
        handle: replyWith(listUsers),
      }),
      forAdmin({
        name: 'users',
        arity: 2,
        since,
        summary: 'Lists the user names.',
        handle: replyWith(async (call) => (await allUsers(call)).map(({ name }) => text(name))),
      }),
      forAdmin({
        name: 'dryrun',
        // The simulated command may carry a password.
        secrets: (args) => args.map((_, i) => i).slice(2),
        usage: '<username> <command> [<arg> ...]',
        arity: -4,
        since: '7.0.0',
        summary: 'Checks whether a user may run a command.',
        handle: replyWith(dryRun),
      }),
      forAdmin({
        name: 'save',
        arity: 2,
        since,
        summary: 'Has no effect: users are always durable.',
        differs: 'Has no effect.',
        handle: ({ out }) => out.ok(),
      }),
      forAnyUser({
        name: 'whoami',
        arity: 2,
        since,
        summary: 'Returns the user of this connection.',
        handle: ({ client, out }) => out.text(client.caller.user),
      }),
      forAnyUser({
        name: 'cat',
        usage: '[<category>]',
        arity: -2,
        since,
        summary: 'Lists the categories, or the commands in one.',
        differs: 'The categories are read, write and admin.',
        handle: replyWith(categories),
      }),
      forAnyUser({
        name: 'genpass',
        usage: '[<bits>]',
        arity: -2,
        since,
        summary: 'Returns a random password.',
        handle: replyWith(generatePassword),
      }),
    ],
  }),
];
