/** CLIENT and its subcommands. */

import { MAX_KEY_BYTES, MAX_REPLY_BYTES } from '../../api/limits.js';
import { bulk, OK, type Reply } from '../../api/reply.js';
import { toByteKey } from '../../common/bytes.js';
import { parseInteger } from '../../common/decimal.js';
import { NOT_AN_INTEGER, SYNTAX_ERROR } from '../../kv/handler/errors.js';
import { arg, optionToken } from '../../kv/spec/args.js';
import {
  type ClientCommand,
  type ClientCommandResult,
  type ClientSelector,
  runClientCommand,
} from '../admin/client-commands.js';
import { formatClientLine } from '../connection/client.js';
import type { LocalCall, LocalReply } from '../registry.js';
import { caching, PREFIX_LIMIT, tracking, trackingInfo } from './client-tracking.js';
import { CLIENT_NAMES, LABEL_LIMIT, validateLabel } from './connection.js';
import { failure, wrongArgumentsText } from './replies.js';
import { container } from './spec-builders.js';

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
      differs: `Invalidations for other clients' writes can follow their replies, and a failover can flush the cache; see the Redis guarantees. A connection ${PREFIX_LIMIT}.`,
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
