/**
 * TIME, LASTSAVE, ROLE, WAIT, WAITAOF, MONITOR, MODULE, and the snapshot and replication commands
 * that rkv rejects.
 */

import { MODULES } from '../../api/info.js';
import { isErrorReply, OK, type Reply } from '../../api/reply.js';
import { parseInteger } from '../../common/decimal.js';
import { RkvError } from '../../common/errors.js';
import { NOT_AN_INTEGER } from '../../kv/handler/errors.js';
import { integerArg } from '../../kv/spec/args.js';
import type { Args } from '../../kv/spec/spec.js';
import { connectedReplicas, quorumFollowers, reachableFollowers } from '../discovery/topology.js';
import type { LocalCall, RespContext } from '../registry.js';
import { failure, fieldsReply, text } from './replies.js';
import { type Command, container, localCommands, NODE_LOCAL_NOTE } from './spec-builders.js';

/** Reports cluster time rather than this node's wall clock. */
function time({ context }: LocalCall): Reply {
  const now = context.node.now();
  const seconds = Math.floor(now / 1000);
  return [text(seconds), text(Math.floor((now - seconds * 1000) * 1000))];
}

/**
 * Every node serves every key, so to a client each is a master. The replicas have the same offset,
 * because a read on any node sees every acknowledged write.
 */
function role({ context, client }: LocalCall): Reply {
  const offset = context.node.localStats().shards.reduce((sum, shard) => sum + shard.applied, 0);
  const replicas = connectedReplicas(context.node, client);
  return [text('master'), offset, replicas.map(({ host, port }) => [host, port, offset].map(text))];
}

/** The number of followers guaranteed to have an acknowledged write: a quorum minus the leader. */
function guaranteedReplicas({ node }: RespContext): number {
  const counts = node.shards().map((shard) => quorumFollowers(shard.nodes));
  return counts.length === 0 ? 0 : Math.min(...counts);
}

/** Both WAIT and WAITAOF end with the number of replicas and the timeout. */
const waitArgs = (args: Args) => ({
  wanted: Number(parseInteger(args.at(-2) as Uint8Array)),
  timeoutMs: Number(parseInteger(args.at(-1) as Uint8Array)),
});

const exceedsQuorum = (args: Args, context: RespContext): boolean =>
  waitArgs(args).wanted > guaranteedReplicas(context);

function waitForFollowers(
  call: LocalCall,
  toReply: (count: number) => Reply,
): Reply | Promise<Reply> {
  const { args, client, context } = call;
  if (call.isInTransaction || !exceedsQuorum(args, context))
    return toReply(guaranteedReplicas(context));
  const buckets = client.written.list();
  if (buckets.length === 0) return toReply(reachableFollowers(context.node));
  const wait = context.startReplicationWait({ buckets, ...waitArgs(args) });
  return call.block(wait).then((result) => {
    if (wait.isFullyReplicated) client.written.clear();
    // CLIENT UNBLOCK can end the wait with an error.
    return !(result instanceof RkvError) && isErrorReply(result) ? result : toReply(wait.synced);
  });
}

/** Returns Redis's error unless all arguments are integers and the timeout is non-negative. */
function validateWaitArgs({ args }: LocalCall): Reply {
  const numbers = args.map(parseInteger);
  const timeout = numbers.pop() ?? null;
  if (numbers.includes(null)) return NOT_AN_INTEGER.reply;
  if (timeout === null) return failure('ERR timeout is not an integer or out of range');
  return timeout < 0n ? failure('ERR timeout is negative') : null;
}

function waitAof(call: LocalCall): Reply | Promise<Reply> {
  const error = validateWaitArgs(call);
  if (error !== null) return error;
  const local = integerArg(call.args, 0);
  if (local > 1 || local < 0) return failure('ERR value is out of range, must be between 0 and 1');
  return waitForFollowers(call, (count) => [1, count]);
}

const WAIT_DIFFERS =
  'Reports the minimum over the written shards, and never waits for a dead follower. Inside MULTI, ' +
  "or if a quorum covers the requested count, returns the quorum's followers at once.";

/** An OK would let a backup job believe that it has a snapshot. */
const snapshotCommand = (name: string, since: string, ...flags: 'no_multi'[]): Command => ({
  flags: ['admin', 'noscript', 'no_async_loading', ...flags],
  since,
  summary: 'Not supported; use rkv backup.',
  differs:
    'Acknowledged writes are already on disk. Use `rkv backup` or `rkv export --format rdb`.',
  alwaysFails: true,
  handle: () =>
    failure(
      `ERR ${name} is not supported: acknowledged writes are already on disk and replicated; ` +
        'use rkv backup create for a snapshot, or rkv export --format rdb for an RDB file',
    ),
});

const FOLLOW_COMMAND = 'rkv migrate follow --from redis://HOST:PORT';

/** NO ONE fails too, since an OK would let a cutover script believe that it has ended an import. */
const replicaOfCommand = (name: string, since: string): Command => ({
  flags: ['admin', 'noscript', 'stale', 'no_async_loading'],
  since,
  summary: 'Not supported; use rkv migrate follow.',
  differs: `To copy a running Redis, use \`${FOLLOW_COMMAND}\`.`,
  alwaysFails: true,
  handle: () =>
    failure(
      `ERR ${name} is not supported: rkv nodes replicate only from each other; ` +
        `to copy a running Redis, use ${FOLLOW_COMMAND}`,
    ),
});

export const REJECTED_SPECS = localCommands('server', {
  'replicaof <host> <port>': replicaOfCommand('REPLICAOF', '5.0.0'),
  'slaveof <host> <port>': replicaOfCommand('SLAVEOF', '1.0.0'),
  save: snapshotCommand('SAVE', '1.0.0', 'no_multi'),
  'bgsave [SCHEDULE]': snapshotCommand('BGSAVE', '1.0.0'),
  bgrewriteaof: snapshotCommand('BGREWRITEAOF', '1.0.0'),
  sync: snapshotCommand('SYNC', '1.0.0', 'no_multi'),
  'psync <replication-id> <offset> ...': snapshotCommand('PSYNC', '2.8.0', 'no_multi'),
});

export const MODULE = container({
  name: 'module',
  group: 'server',
  since: '4.0.0',
  helpSince: '5.0.0',
  summary: 'A container for module commands.',
  table: {
    list: {
      flags: ['admin', 'noscript'],
      summary: 'Lists the built-in JSON type and search as modules.',
      handle: () => MODULES.map(({ name, ver }) => fieldsReply({ name, ver, path: '', args: [] })),
    },
  },
});

export const SERVER_SPECS = localCommands('server', {
  time: {
    flags: ['loading', 'stale', 'fast'],
    since: '2.6.0',
    summary: 'Returns the time of the cluster.',
    handle: time,
  },
  lastsave: {
    flags: ['loading', 'stale', 'fast'],
    since: '1.0.0',
    summary: 'Returns the current time, since acknowledged writes are already durable.',
    differs: 'Always returns the current time.',
    handle: ({ context }) => Math.floor(context.node.now() / 1000),
  },
  role: {
    flags: ['noscript', 'loading', 'stale', 'fast'],
    since: '2.8.12',
    summary: 'Returns the role of this node: always master, it serves every key.',
    differs:
      'Every node is a master, and lists as many other nodes as its replicas as WAIT can reach (on the cluster port, those of CLUSTER NODES).',
    handle: role,
  },
  'wait <replicas> <timeout>': {
    group: 'generic',
    since: '3.0.0',
    summary: "Returns the number of replicas that have this connection's writes.",
    differs: WAIT_DIFFERS,
    mayBlock: exceedsQuorum,
    handle: (call) => validateWaitArgs(call) ?? waitForFollowers(call, (count) => count),
  },
  'waitaof <local> <replicas> <timeout>': {
    group: 'generic',
    since: '7.2.0',
    summary: "Returns the number of nodes that have fsynced this connection's writes.",
    differs: WAIT_DIFFERS,
    mayBlock: exceedsQuorum,
    handle: waitAof,
  },
  monitor: {
    flags: ['admin', 'noscript', 'loading', 'stale'],
    since: '1.0.0',
    summary: 'Shows every command of this node’s Redis clients.',
    differs: `${NODE_LOCAL_NOTE} Arguments are truncated to 64 KiB, and long argument lists are shortened.`,
    isBarrier: true,
    handle({ client, context }) {
      client.isMonitor = true;
      context.monitors.add(client);
      return OK;
    },
  },
});
