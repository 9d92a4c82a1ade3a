/** The connection commands, such as AUTH, HELLO and SELECT. CLIENT is in client.ts. */

import { REDIS_VERSION } from '../../api/info.js';
import { MAX_USER_DATABASE } from '../../api/limits.js';
import { OK, type Reply } from '../../api/reply.js';
import { DEFAULT_USER } from '../../api/users.js';
import { EMPTY_BYTES, toByteKey } from '../../common/bytes.js';
import { parseInteger } from '../../common/decimal.js';
import { CommandError, SYNTAX_ERROR, wrongArity } from '../../kv/handler/errors.js';
import { arg, optionToken } from '../../kv/spec/args.js';
import type { Credentials } from '../../server/auth/access-control.js';
import { MAX_CLIENTS_ERROR, type Mode } from '../connection/client.js';
import type { LocalCall, LocalReply } from '../registry.js';
import { writeReply } from '../results.js';
import { failure, fieldsReply, text } from './replies.js';
import { localCommands } from './spec-builders.js';

const NO_AUTH_FLAGS = ['noscript', 'loading', 'stale', 'fast', 'no_auth', 'allow_busy'] as const;

const NO_PASSWORD =
  'ERR AUTH <password> called without any password configured for the default user. ' +
  'Are you sure your configuration is correct?';
const HELLO_NEEDS_LOGIN =
  'NOAUTH HELLO must be called with the client already authenticated, otherwise the HELLO <proto> AUTH <user> <pass> option can be used to authenticate the client and select the RESP protocol version at the same time';
const WRONG_PASSWORD = 'WRONGPASS invalid username-password pair or user is disabled.';

/** Limit on each of a client's name, library name and library version. */
const MAX_LABEL_BYTES = 512;
export const LABEL_LIMIT = `Names and versions are limited to ${MAX_LABEL_BYTES} bytes.`;

/** Checks that a label can appear in CLIENT LIST. Returns an error about `subject`, or null. */
export function validateLabel(label: Uint8Array, subject: string): string | null {
  if (label.length > MAX_LABEL_BYTES) {
    return `ERR ${subject} cannot be longer than ${MAX_LABEL_BYTES} bytes.`;
  }
  if (label.every((byte) => byte > 0x20 && byte < 0x7f)) return null;
  return `ERR ${subject} cannot contain spaces, newlines or special characters.`;
}

export const CLIENT_NAMES = 'Client names';

/** Redis stores the database number in a C int. */
const OUT_OF_INT_RANGE = `ERR value is out of range, value must between ${-(2 ** 31)} and ${2 ** 31 - 1}`;

/** Returns the database number or Redis's error text. */
export function parseDatabase(arg: Uint8Array, mode: Mode): number | string {
  const number = parseInteger(arg);
  if (number === null) return 'ERR value is not an integer or out of range';
  if (number !== BigInt.asIntN(32, number)) return OUT_OF_INT_RANGE;
  if (number < 0n || number > BigInt(MAX_USER_DATABASE)) return 'ERR DB index is out of range';
  if (mode === 'cluster' && number !== 0n) return 'ERR SELECT is not allowed in cluster mode';
  return Number(number);
}

/** After a failure, the connection keeps its previous user. */
async function logIn({ client, context }: LocalCall, credentials: Credentials): Promise<void> {
  const caller = context.auth.renew(await client.control.checkPassword(credentials));
  const error = caller.check([]);
  if (error?.code === 'UNAUTHENTICATED') {
    // An unknown name is not shown, because it may be a password typed into the wrong field.
    const user = context.auth.hasUser(credentials.user) ? credentials.user : '(redacted)';
    context.aclLog.add(client, user, { reason: 'auth', object: 'AUTH' });
    throw new CommandError(WRONG_PASSWORD, error.code);
  }
  if (error !== null) throw error;
  if (!client.control.slot.setUser(caller.user)) {
    context.clients.rejected++;
    throw new CommandError(MAX_CLIENTS_ERROR, 'OVERLOADED');
  }
  client.control.setCaller(caller);
}

async function auth(call: LocalCall): Promise<Reply> {
  const { args, context } = call;
  if (args.length > 2) return SYNTAX_ERROR.reply;
  if (args.length === 1 && context.auth.anonymous().isAuthenticated) return failure(NO_PASSWORD);
  const user = args.length === 1 ? DEFAULT_USER : toByteKey(arg(args, 0));
  await logIn(call, { user, password: arg(args, args.length - 1) });
  return OK;
}

async function hello(call: LocalCall): Promise<LocalReply> {
  const { args, client, out } = call;
  const version = args[0] === undefined ? BigInt(client.protocol) : parseInteger(args[0]);
  if (version === null) return failure('ERR Protocol version is not an integer or out of range');
  if (version !== 2n && version !== 3n) return failure('NOPROTO unsupported protocol version');
  let credentials: Credentials | undefined;
  let { name } = client;
  for (let i = 1; i < args.length; i++) {
    const token = optionToken(args[i]);
    if (token === 'AUTH' && i + 2 < args.length) {
      credentials = { user: toByteKey(arg(args, i + 1)), password: arg(args, i + 2) };
      i += 2;
    } else if (token === 'SETNAME' && i + 1 < args.length) {
      const errorMessage = validateLabel(arg(args, ++i), CLIENT_NAMES);
      if (errorMessage !== null) return failure(errorMessage);
      name = toByteKey(arg(args, i));
    } else return failure(`ERR Syntax error in HELLO option '${toByteKey(arg(args, i))}'`);
  }
  if (credentials !== undefined) await logIn(call, credentials);
  if (!client.caller.isAuthenticated) return failure(HELLO_NEEDS_LOGIN);
  client.name = name;
  client.control.setProtocol(version === 2n ? 2 : 3);
  const { protocol: proto, id, mode } = client;
  // Inside EXEC or behind pending replies, `out` is not the connection's own writer.
  out.protocol = proto;
  const role = mode !== 'sentinel' && { role: 'master' };
  const fields = { server: 'redis', version: REDIS_VERSION, proto, id, mode, ...role, modules: [] };
  // Written at once, so that no message in the new protocol can precede it.
  writeReply(fieldsReply(fields), out);
}

export const CONNECTION_SPECS = localCommands('connection', {
  'ping [<message>]': {
    flags: ['fast'],
    since: '1.0.0',
    summary: 'Returns PONG or the given message.',
    handle({ args, client }) {
      const [message] = args;
      if (args.length > 1) return wrongArity('ping').reply;
      return client.isInSubscriberMode
        ? [text('pong'), message ?? EMPTY_BYTES]
        : (message ?? 'PONG');
    },
  },
  'echo <message>': {
    flags: ['loading', 'stale', 'fast'],
    since: '1.0.0',
    summary: 'Returns the string it is given.',
    handle: ({ args }) => arg(args, 0),
  },
  'quit ...': {
    flags: NO_AUTH_FLAGS,
    since: '1.0.0',
    summary: 'Closes the connection after sending pending replies.',
    isBarrier: true,
    handle({ client }) {
      client.control.endWhenSent();
      return OK;
    },
  },
  'auth <user-or-password> [<password>]': {
    flags: NO_AUTH_FLAGS,
    since: '1.0.0',
    summary: 'Logs in as a user.',
    differs: 'The connection closes when the password is removed or the user is disabled.',
    isBarrier: true,
    secrets: (args) => args.map((_, i) => i),
    handle: auth,
  },
  'hello [<version> [AUTH <user> <password>] [SETNAME <name>]]': {
    flags: NO_AUTH_FLAGS,
    since: '6.0.0',
    summary: 'Performs the handshake and selects RESP2 or RESP3.',
    differs: LABEL_LIMIT,
    secrets: (args) =>
      args.flatMap((arg, i) => (optionToken(arg) === 'AUTH' ? [i + 1, i + 2] : [])),
    isBarrier: true,
    handle: hello,
  },
  'select <database>': {
    flags: ['loading', 'stale', 'fast'],
    since: '1.0.0',
    summary: 'Selects a database from 0 to 15.',
    handle({ args, client }) {
      const chosen = parseDatabase(arg(args, 0), client.mode);
      if (typeof chosen === 'string') return failure(chosen);
      client.database = chosen;
      return OK;
    },
  },
  reset: {
    flags: NO_AUTH_FLAGS,
    since: '6.2.0',
    summary: 'Resets the connection to its initial state.',
    isBarrier: true,
    handle({ client, context }) {
      context.monitors.delete(client);
      context.tracking.disable(client);
      client.reset();
      client.control.setCaller(context.auth.anonymous());
      client.control.setProtocol(2);
      return 'RESET';
    },
  },
});
