/** The connection commands, such as AUTH, HELLO, SELECT and CLIENT. */

import { REDIS_VERSION } from '../../api/info.js';
import { MAX_KEY_BYTES, MAX_REPLY_BYTES, MAX_USER_DATABASE } from '../../api/limits.js';
import { bulk, OK, type Reply, setReply } from '../../api/reply.js';
import { DEFAULT_USER } from '../../api/users.js';
import { type ByteKey, EMPTY_BYTES, toByteKey } from '../../common/bytes.js';
import { parseInteger } from '../../common/decimal.js';
import { scanPrefix } from '../../kv/access/access.js';
import { arg, integerArg, optionToken } from '../../kv/commands/args.js';
import { CommandError, NOT_AN_INTEGER, SYNTAX_ERROR, wrongArity } from '../../kv/handler/errors.js';
import type { Credentials } from '../../server/auth/access-control.js';
import { formatClientLine, MAX_CLIENTS_ERROR, type Mode, type Tracker } from '../client.js';
import {
  type ClientCommand,
  type ClientCommandResult,
  type ClientSelector,
  runClientCommand,
} from '../client-commands.js';
import type { LocalCall, LocalReply } from '../registry.js';
import { writeReply } from '../results.js';
import { failure, fieldsReply, text, wrongArgumentsText } from './replies.js';
import { container, localCommands } from './spec-builders.js';

const NO_AUTH_FLAGS = ['noscript', 'loading', 'stale', 'fast', 'no_auth', 'allow_busy'] as const;

const NO_PASSWORD =
  'ERR AUTH <password> called without any password configured for the default user. ' +
  'Are you sure your configuration is correct?';
const HELLO_NEEDS_LOGIN =
  'NOAUTH HELLO must be called with the client already authenticated, otherwise the HELLO <proto> AUTH <user> <pass> option can be used to authenticate the client and select the RESP protocol version at the same time';
const WRONG_PASSWORD = 'WRONGPASS invalid username-password pair or user is disabled.';

/** Limit on each of a client's name, library name and library version. */
const MAX_LABEL_BYTES = 512;
const LABEL_LIMIT = `Names and versions are limited to ${MAX_LABEL_BYTES} bytes.`;

/** Checks that a label can appear in CLIENT LIST. Returns an error about `subject`, or null. */
function validateLabel(label: Uint8Array, subject: string): string | null {
  if (label.length > MAX_LABEL_BYTES) {
    return `ERR ${subject} cannot be longer than ${MAX_LABEL_BYTES} bytes.`;
  }
  if (label.every((byte) => byte > 0x20 && byte < 0x7f)) return null;
  return `ERR ${subject} cannot contain spaces, newlines or special characters.`;
}

const CLIENT_NAMES = 'Client names';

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

const TYPES = ['normal', 'master', 'replica', 'slave', 'pubsub'];

/** On the standard port, covers every node. Cluster and Sentinel clients ask each node themselves. */
async function runOnClients(
  { client, context }: LocalCall,
  action: ClientCommand['action'],
  selector: ClientSelector,
): Promise<Required<ClientCommandResult>> {
  const { clients, clock, limits, peerClients } = context;
  const command = { action, selector, senderId: client.id };
  // An address names one connection, but clients of different nodes can have the same address.
  const isLocal =
    client.mode !== 'standalone' ||
    clients.all().some(({ address }) => address === selector.address);
  const remote = isLocal ? [] : await peerClients.run(command, limits.timeoutMs);
  const results = [await runClientCommand(clients.all(), command, clock.monotonic()), ...remote];
  return {
    count: results.reduce((sum, { count }) => sum + count, 0),
    listing: results.map(({ listing }) => listing ?? '').join(''),
  };
}

async function list(call: LocalCall): Promise<LocalReply> {
  const { args, out } = call;
  let selector: ClientSelector = {};
  const token = optionToken(args[0]);
  if (token === 'TYPE' && args.length === 2) {
    const filter = parseFilter(call, token, arg(args, 1));
    if (typeof filter === 'string') return failure(filter);
    selector = filter;
  } else if (token === 'ID' && args.length > 1) {
    const ids = args.slice(1).map((id) => parseInteger(id));
    if (ids.includes(null)) return failure('ERR Invalid client ID');
    selector = { ids: ids.map(Number) };
  } else if (args.length > 0) return SYNTAX_ERROR.reply;
  const { listing } = await runOnClients(call, 'list', selector);
  if (listing.length <= MAX_REPLY_BYTES) return out.verbatim(listing, 'latin1');
  return failure('ERR the client list exceeds 16 MiB; use CLIENT LIST ID');
}

/** Parses one filter of CLIENT KILL or CLIENT LIST, or returns an error. */
function parseFilter(call: LocalCall, token: string, bytes: Uint8Array): ClientSelector | string {
  // A longer value matches no connection either, and might not fit in a call to another node.
  const value = toByteKey(bytes.subarray(0, MAX_KEY_BYTES));
  const keyword = value.toLowerCase();
  const number = Number(parseInteger(bytes) ?? 0);
  switch (token) {
    case 'ID':
      return number > 0 ? { ids: [number] } : 'ERR client-id should be greater than 0';
    case 'ADDR':
      return { address: value };
    case 'LADDR':
      return { localAddress: value };
    case 'TYPE':
      return TYPES.includes(keyword) ? { type: keyword } : `ERR Unknown client type '${value}'`;
    case 'USER':
      return call.context.auth.hasUser(value) ? { user: value } : `ERR No such user '${value}'`;
    case 'MAXAGE':
      if (number <= 0) return 'ERR maxage is not an integer or out of range';
      return { minAgeMs: number * 1000 };
    case 'SKIPME':
      if (keyword !== 'yes' && keyword !== 'no') return SYNTAX_ERROR.message;
      return { skippedId: keyword === 'yes' ? call.client.id : undefined };
    default:
      return SYNTAX_ERROR.message;
  }
}

async function kill(call: LocalCall): Promise<Reply> {
  // The old form takes only an address, does not spare the sender, and has other replies.
  const isOldForm = call.args.length === 1;
  const args = isOldForm ? [bulk('ADDR'), ...call.args] : call.args;
  const selector: ClientSelector = isOldForm ? {} : { skippedId: call.client.id };
  for (let i = 0; i < args.length; i += 2) {
    if (i + 1 === args.length) return SYNTAX_ERROR.reply;
    const filter = parseFilter(call, optionToken(args[i]), arg(args, i + 1));
    if (typeof filter === 'string') return failure(filter);
    // As in Redis, a repeated filter replaces the earlier one.
    Object.assign(selector, filter);
  }
  const { count } = await runOnClients(call, 'kill', selector);
  if (!isOldForm) return count;
  return count > 0 ? OK : failure('ERR No such client');
}

/** Per connection. */
const MAX_PREFIXES = 1024;
const MAX_PREFIX_BYTES = 1024;
const PREFIX_LIMIT = `can track at most ${MAX_PREFIXES} prefixes of ${MAX_PREFIX_BYTES} bytes`;

const TRACKING_FLAGS = ['BCAST', 'OPTIN', 'OPTOUT', 'NOLOOP'];

const cannotSwitch = (what: string): string =>
  `ERR You can't switch ${what} before disabling tracking for this client, and then re-enabling it with a different mode.`;

function parseOptions({ args, client, context }: LocalCall) {
  const flags = new Set<string>();
  const prefixes: ByteKey[] = [];
  let redirect = 0;
  for (let i = 1; i < args.length; i++) {
    const token = optionToken(args[i]);
    const value = TRACKING_FLAGS.includes(token) ? null : args[++i];
    if (value === null) flags.add(token);
    else if (value !== undefined && token === 'PREFIX') prefixes.push(toByteKey(value));
    else if (value === undefined || token !== 'REDIRECT') throw SYNTAX_ERROR;
    else {
      if (redirect !== 0)
        throw new CommandError('ERR A client can only redirect to a single other client');
      redirect = integerArg(args, i);
      if (context.tracking.findTarget(client, redirect) === undefined)
        throw new CommandError('ERR The client ID you want redirect to does not exist');
    }
  }
  return { flags, prefixes, redirect };
}

function checkMode(flags: ReadonlySet<string>, tracker: Tracker | null): string | null {
  const [isOptIn, isOptOut] = [flags.has('OPTIN'), flags.has('OPTOUT')];
  if (tracker !== null && tracker.isBroadcast !== flags.has('BCAST'))
    return cannotSwitch('BCAST mode on/off');
  if (flags.has('BCAST') && (isOptIn || isOptOut))
    return 'ERR OPTIN and OPTOUT are not compatible with BCAST';
  if (isOptIn && isOptOut) return "ERR You can't specify both OPTIN mode and OPTOUT mode";
  const mode = tracker?.options.mode;
  const isOpposite = (isOptIn && mode === 'optout') || (isOptOut && mode === 'optin');
  return isOpposite ? cannotSwitch('OPTIN/OPTOUT mode') : null;
}

function checkPrefixes(added: readonly ByteKey[], existing: readonly ByteKey[]): string | null {
  const isTooLong = added.some(({ length }) => length > MAX_PREFIX_BYTES);
  if (isTooLong || added.length + existing.length > MAX_PREFIXES)
    return `ERR a connection ${PREFIX_LIMIT}`;
  // In sorted order, the prefixes that extend another one directly follow it.
  const overlapping = new Set<ByteKey>();
  let shortest: ByteKey | undefined;
  for (const prefix of [...existing, ...added].sort()) {
    if (shortest !== undefined && prefix.startsWith(shortest))
      overlapping.add(shortest).add(prefix);
    else shortest = prefix;
  }
  const index = added.findIndex((prefix) => overlapping.has(prefix));
  const prefix = added[index];
  if (prefix === undefined) return null;
  const overlaps = (other: ByteKey) => other.startsWith(prefix) || prefix.startsWith(other);
  const old = existing.find(overlaps);
  const other = old ?? added.slice(index + 1).find(overlaps);
  return `ERR Prefix '${prefix}' overlaps with ${old === undefined ? 'another provided' : 'an existing'} prefix '${other}'. Prefixes for a single client must not overlap.`;
}

async function tracking(call: LocalCall): Promise<Reply> {
  const { args, client, context } = call;
  const { flags, prefixes, redirect } = parseOptions(call);
  const state = optionToken(args[0]);
  if (state === 'OFF') context.tracking.disable(client);
  else if (state !== 'ON') throw SYNTAX_ERROR;
  else {
    const { tracker } = client;
    const errorMessage =
      prefixes.length > 0 && !flags.has('BCAST')
        ? 'ERR PREFIX option requires BCAST mode to be enabled'
        : (checkMode(flags, tracker) ?? checkPrefixes(prefixes, tracker?.sortedPrefixes ?? []));
    if (errorMessage !== null) throw new CommandError(errorMessage);
    if (flags.has('BCAST') && prefixes.length === 0) prefixes.push('');
    const mode = (['bcast', 'optin', 'optout'] as const).find((each) =>
      flags.has(each.toUpperCase()),
    );
    await context.tracking.start();
    // A broadcast reveals the names of keys.
    const denial = client.caller.check(prefixes.map((prefix) => scanPrefix(bulk(prefix))));
    if (denial !== null) throw denial;
    context.tracking.enable(client, { mode, redirect, noLoop: flags.has('NOLOOP') }, prefixes);
  }
  return OK;
}

function caching({ args, client: { tracker } }: LocalCall): Reply {
  const choice = optionToken(args[0]);
  const mode = choice === 'YES' ? 'OPTIN' : 'OPTOUT';
  if (tracker === null)
    return failure(
      'ERR CLIENT CACHING can be called only when the client is in tracking mode with OPTIN or OPTOUT mode enabled',
    );
  if (choice !== 'YES' && choice !== 'NO') return SYNTAX_ERROR.reply;
  if (tracker.options.mode !== mode.toLowerCase())
    return failure(
      `ERR CLIENT CACHING ${choice} is only valid when tracking is enabled in ${mode} mode.`,
    );
  tracker.isCachingSet = true;
  return OK;
}

function trackingInfo({ client: { tracker } }: LocalCall): Reply {
  const { mode, noLoop, redirect = -1 } = tracker?.options ?? {};
  const flags = [
    tracker === null ? 'off' : 'on',
    mode,
    tracker?.isCachingSet && mode && (mode === 'optin' ? 'caching-yes' : 'caching-no'),
    noLoop && 'noloop',
    tracker?.isRedirectBroken && 'broken_redirect',
  ].filter((flag) => typeof flag === 'string');
  const prefixes = tracker?.sortedPrefixes.map(bulk) ?? [];
  return fieldsReply({ flags: setReply(flags.map(text)), redirect, prefixes });
}

/** Stores the last argument in a field of the client. `subject` names the field in errors. */
function setLabel(
  { args, client }: LocalCall,
  field: 'name' | 'libName' | 'libVersion',
  subject: string,
): Reply {
  const label = arg(args, args.length - 1);
  const errorMessage = validateLabel(label, subject);
  if (errorMessage !== null) return failure(errorMessage);
  client[field] = toByteKey(label);
  return OK;
}

function setInfo(call: LocalCall): Reply {
  const token = optionToken(call.args[0]);
  if (token === 'LIB-NAME') return setLabel(call, 'libName', 'lib-name');
  if (token === 'LIB-VER') return setLabel(call, 'libVersion', 'lib-ver');
  return failure(`ERR Unrecognized option '${toByteKey(arg(call.args, 0))}'`);
}

function setFlag({ args, client }: LocalCall, flag: 'noEvict' | 'noTouch'): Reply {
  const token = optionToken(args[0]);
  if (token !== 'ON' && token !== 'OFF') return SYNTAX_ERROR.reply;
  client[flag] = token === 'ON';
  return OK;
}

function reply({ args, client }: LocalCall): LocalReply {
  const mode = optionToken(args[0]);
  if (mode === 'ON') {
    client.reply = 'on';
    return OK;
  }
  if (client.reply === 'off') return;
  if (mode !== 'OFF' && mode !== 'SKIP') return SYNTAX_ERROR.reply;
  client.reply = mode === 'OFF' ? 'off' : 'skip';
}

async function unblock(call: LocalCall): Promise<Reply> {
  const { args } = call;
  const id = parseInteger(arg(args, 0));
  const reason = optionToken(args[1]);
  if (args.length > 2) return failure(wrongArgumentsText('CLIENT', 'unblock'));
  if (args.length === 2 && reason !== 'TIMEOUT' && reason !== 'ERROR')
    return failure('ERR CLIENT UNBLOCK reason should be TIMEOUT or ERROR');
  if (id === null) return NOT_AN_INTEGER.reply;
  const action = reason === 'ERROR' ? 'unblock-with-error' : 'unblock';
  return (await runOnClients(call, action, { ids: [Number(id)] })).count;
}

function pause({ args, context }: LocalCall): Reply {
  const ms = parseInteger(arg(args, 0));
  const mode = args.length === 1 ? 'ALL' : optionToken(args[1]);
  if (args.length > 2) return failure(wrongArgumentsText('CLIENT', 'pause'));
  if (mode !== 'ALL' && mode !== 'WRITE')
    return failure('ERR CLIENT PAUSE mode must be WRITE or ALL');
  if (ms === null) return failure('ERR timeout is not an integer or out of range');
  if (ms < 0n) return failure('ERR timeout is negative');
  if (ms + BigInt(Math.floor(context.node.now())) >= 2n ** 63n)
    return failure('ERR timeout is out of range');
  context.pause.begin(Number(ms), mode === 'ALL');
  return OK;
}

const FLAGS = ['noscript', 'loading', 'stale'] as const;
const NODE_LOCAL_NOTE = "Applies to this node's connections only.";
const ALL_NODES_NOTE = 'On the standard port, covers the connections of every node that responds.';
const ADMIN = {
  flags: ['admin', ...FLAGS],
  complexity: 'O(N) with N connections',
  differs: NODE_LOCAL_NOTE,
} as const;

export const CLIENT = container({
  name: 'client',
  group: 'connection',
  since: '2.4.0',
  helpSince: '5.0.0',
  summary: 'A container for client connection commands.',
  defaults: { flags: FLAGS },
  table: {
    id: {
      since: '5.0.0',
      summary: 'Returns the ID of this connection.',
      handle: ({ client }) => client.id,
    },
    info: {
      since: '6.2.0',
      summary: 'Describes this connection.',
      handle: ({ client, context, out }) =>
        out.verbatim(`${formatClientLine(client, context.clock.monotonic())}\n`, 'latin1'),
    },
    'list [TYPE (NORMAL|MASTER|REPLICA|PUBSUB) | ID <id> [<id> ...]]': {
      ...ADMIN,
      summary: 'Lists connections.',
      differs: `${ALL_NODES_NOTE} Replies over 16 MiB are rejected; filter by ID.`,
      isBarrier: true,
      handle: list,
    },
    'kill <ip:port> | [ID <id>] [ADDR <ip:port>] [LADDR <ip:port>] [TYPE <type>] [USER <name>] [SKIPME (YES|NO)]':
      {
        ...ADMIN,
        arity: -3,
        summary: 'Closes connections.',
        differs: ALL_NODES_NOTE,
        isBarrier: true,
        handle: kill,
      },
    'setname <name>': {
      since: '2.6.9',
      summary: 'Sets the name of this connection.',
      differs: LABEL_LIMIT,
      handle: (call) => setLabel(call, 'name', CLIENT_NAMES),
    },
    getname: {
      since: '2.6.9',
      summary: 'Returns the name of this connection.',
      handle: ({ client: { name } }) => (name === '' ? null : bulk(name)),
    },
    'setinfo (LIB-NAME|LIB-VER) <value>': {
      since: '7.2.0',
      summary: 'Sets the client library name or version.',
      differs: LABEL_LIMIT,
      handle: setInfo,
    },
    'reply (ON|OFF|SKIP)': {
      since: '3.2.0',
      summary: 'Enables, disables or skips replies.',
      handle: reply,
    },
    'no-evict (ON|OFF)': {
      flags: ADMIN.flags,
      since: '7.0.0',
      summary: 'Has no effect: no client is exempt from the memory limit.',
      differs: 'Has no effect.',
      handle: (call) => setFlag(call, 'noEvict'),
    },
    'no-touch (ON|OFF)': {
      since: '7.2.0',
      summary: 'Has no effect: access times are not tracked.',
      differs: 'Has no effect.',
      handle: (call) => setFlag(call, 'noTouch'),
    },
    'tracking (ON|OFF) [REDIRECT <id>] [BCAST] [PREFIX <prefix> ...] [OPTIN] [OPTOUT] [NOLOOP]': {
      since: '6.0.0',
      summary: 'Turns invalidation messages for client-side caching on or off.',
      differs: `Invalidations for other clients' writes can follow their replies, and a failover flushes the cache; see the Redis guide. A connection ${PREFIX_LIMIT}.`,
      isBarrier: true,
      handle: tracking,
    },
    trackinginfo: {
      since: '6.2.0',
      summary: 'Describes the tracking state of this connection.',
      handle: trackingInfo,
    },
    getredir: {
      since: '6.0.0',
      summary: 'Returns the ID of the connection that receives the invalidations.',
      handle: ({ client }) => client.tracker?.options.redirect ?? -1,
    },
    'caching (YES|NO)': {
      since: '6.0.0',
      summary: 'Decides whether the keys of the next command are tracked, in OPTIN or OPTOUT mode.',
      handle: caching,
    },
    'unblock <id> [TIMEOUT|ERROR]': {
      flags: ADMIN.flags,
      since: '5.0.0',
      summary: 'Ends the wait of a blocked client.',
      differs: ALL_NODES_NOTE,
      isBarrier: true,
      handle: unblock,
    },
    'pause <milliseconds> [WRITE|ALL]': {
      ...ADMIN,
      since: '3.0.0',
      summary: 'Suspends all commands, or only writes, for a given time.',
      handle: pause,
    },
    unpause: {
      ...ADMIN,
      since: '6.2.0',
      summary: 'Resumes paused clients.',
      handle({ context }) {
        context.pause.end();
        return OK;
      },
    },
  },
});
