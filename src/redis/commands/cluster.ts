/**
 * CLUSTER, READONLY, READWRITE and ASKING. Only the cluster port describes the topology and
 * redirects.
 */

import { type Fields, formatFields } from '../../api/info.js';
import { mapReply, OK, type Reply } from '../../api/reply.js';
import { toByteKey } from '../../common/bytes.js';
import { parseInteger } from '../../common/decimal.js';
import { NOT_AN_INTEGER } from '../../kv/handler/errors.js';
import { arg } from '../../kv/spec/args.js';
import { keySlot, SLOTS } from '../../shard/slot.js';
import {
  clusterReplicas,
  type Endpoint,
  endpoints,
  masterOf,
  mergeAdjacent,
  redisNodeId,
  type SlotRange,
  slotRanges,
} from '../discovery/topology.js';
import type { LocalCall } from '../registry.js';
import { countedBuckets, listedBuckets, scanSlot } from './keyspace.js';
import { failure, fieldsReply, text } from './replies.js';
import { type Command, container, localCommands, type Subcommand } from './spec-builders.js';

const isSlot = (number: bigint): boolean => number >= 0n && number < SLOTS;

/** Scans the slot's bucket, since keys are not counted per slot. */
async function countKeysInSlot(call: LocalCall): Promise<Reply> {
  const slot = parseInteger(arg(call.args, 0));
  if (slot === null) return NOT_AN_INTEGER.reply;
  if (!isSlot(slot)) return failure('ERR Invalid slot');
  return (await scanSlot(call, await countedBuckets(call), Number(slot), Infinity)).length;
}

async function getKeysInSlot(call: LocalCall): Promise<Reply> {
  const [slot = null, limit = null] = call.args.map(parseInteger);
  if (slot === null || limit === null) return NOT_AN_INTEGER.reply;
  if (!isSlot(slot) || limit < 0n) return failure('ERR Invalid slot or number of keys');
  return scanSlot(call, await listedBuckets(call, 'keys'), Number(slot), Number(limit));
}

/** rkv has no cluster bus, but the CLUSTER NODES format requires its port. */
const BUS_PORT_OFFSET = 10_000;

function slots({ context, client }: LocalCall): Reply {
  context.slotMaps.onAdvertised();
  const ranges = slotRanges(context.node, client);
  const replicas = clusterReplicas(ranges);
  const listed = (range: SlotRange) =>
    range.endpoints.filter((it, rank) => rank === 0 || replicas.includes(it));
  const nodeIds = (range: SlotRange) => String(listed(range).map(({ node }) => node));
  return mergeAdjacent(ranges, (a, b) => nodeIds(a) === nodeIds(b)).map((run) => [
    run.first,
    run.last,
    ...listed(run).map(({ host, port, id }) => [text(host), port, text(id), mapReply([])]),
  ]);
}

const shardMember = ({ id, port, host, alive }: Endpoint, rank: number): Reply =>
  fieldsReply({
    id,
    port,
    ip: host,
    endpoint: host,
    role: rank === 0 ? 'master' : 'replica',
    'replication-offset': 0,
    health: alive ? 'online' : 'fail',
  });

/**
 * Lists one entry per master, as Redis does, however many shards it leads. rueidis indexes the
 * entries by their master, and would keep the slots of only the last one.
 */
function shards({ context, client }: LocalCall): Reply {
  context.slotMaps.onAdvertised();
  const ranges = slotRanges(context.node, client);
  const all = [...endpoints(context.node, client).values()];
  const replicas = all.filter(({ node }) => masterOf(ranges, node) !== undefined);
  return all.flatMap((master) => {
    const owned = ranges.filter(({ endpoints: [leader] }) => leader?.node === master.node);
    if (owned.length === 0) return [];
    const bounds = mergeAdjacent(owned, () => true).flatMap(({ first, last }) => [first, last]);
    return [fieldsReply({ slots: bounds, nodes: [master, ...replicas].map(shardMember) })];
  });
}

/** The fields of each line of CLUSTER NODES. */
function nodeLines({ context, client }: LocalCall): (readonly (string | number)[])[] {
  context.slotMaps.onAdvertised();
  const shardRanges = slotRanges(context.node, client);
  const owner = ({ endpoints: [leader] }: SlotRange) => leader?.node;
  const leaderRanges = mergeAdjacent(shardRanges, (a, b) => owner(a) === owner(b));
  return [...endpoints(context.node, client).values()].map((endpoint) => {
    const master = masterOf(shardRanges, endpoint.node);
    const flags = `${endpoint.node === context.node.nodeId ? 'myself,' : ''}${master ? 'slave' : 'master'}${endpoint.alive ? '' : ',fail'}`;
    const epoch = (master ?? endpoint).node;
    const link = endpoint.alive ? 'connected' : 'disconnected';
    const owned = leaderRanges
      .filter((range) => owner(range) === endpoint.node)
      .map(({ first, last }) => `${first}-${last}`);
    const address = `${endpoint.host}:${endpoint.port}@${endpoint.port + BUS_PORT_OFFSET}`;
    return [endpoint.id, address, flags, master?.id ?? '-', 0, 0, epoch, link, ...owned];
  });
}

function nodes(call: LocalCall): void {
  const lines = nodeLines(call).map((fields) => `${fields.join(' ')}\n`);
  call.out.verbatim(lines.join(''));
}

function info({ context, out }: LocalCall): void {
  const all = context.node.shards();
  const peers = context.node.nodes();
  const served = all.filter((shard) => shard.leader !== null);
  const countSlots = (list: typeof all): number =>
    list.reduce((sum, shard) => sum + shard.lastSlot - shard.firstSlot + 1, 0);
  const epoch = Math.max(0, ...all.map((shard) => shard.rangeEpoch));
  const fields: Fields = [
    ['cluster_state', served.length === all.length && all.length > 0 ? 'ok' : 'fail'],
    ['cluster_slots_assigned', countSlots(all)],
    ['cluster_slots_ok', countSlots(served)],
    ['cluster_slots_pfail', 0],
    ['cluster_slots_fail', countSlots(all) - countSlots(served)],
    ['cluster_known_nodes', peers.length],
    ['cluster_size', new Set(served.map((shard) => shard.leader)).size],
    ['cluster_current_epoch', epoch],
    ['cluster_my_epoch', epoch],
    ['cluster_stats_messages_sent', 0],
    ['cluster_stats_messages_received', 0],
    ['total_cluster_links_buffer_limit_exceeded', 0],
  ];
  out.verbatim(formatFields(fields));
}

/** Peer connections are bidirectional, so each is reported as two links. */
const links = ({ context: { node } }: LocalCall): Reply =>
  node.nodes().flatMap(({ id, connectedAt }) => {
    const link = { node: redisNodeId(node.clusterId, id), 'create-time': connectedAt };
    const to = fieldsReply({ direction: 'to', ...link, events: 'w' });
    const from = fieldsReply({ direction: 'from', ...link, events: 'r' });
    return connectedAt === null ? [] : [to, from];
  });

/** Wraps a handler to reject unknown node IDs. */
const requireKnownNode =
  (handle: (call: LocalCall, id: string) => Reply) =>
  (call: LocalCall): Reply => {
    const { node } = call.context;
    const id = toByteKey(arg(call.args, 0));
    const isKnown = node.nodes().some((peer) => redisNodeId(node.clusterId, peer.id) === id);
    return isKnown ? handle(call, id) : failure(`ERR Unknown node ${id}`);
  };

function myShardId({ context: { node }, client }: LocalCall): Reply {
  const master = masterOf(slotRanges(node, client), node.nodeId);
  return text(master?.id ?? redisNodeId(node.clusterId, node.nodeId));
}

const CLUSTER_DISABLED = 'ERR This instance has cluster support disabled';

/**
 * Refuses a subcommand on the standard port. StackExchange.Redis and rueidis take any server that
 * describes a topology for a cluster, and then reject cross-slot commands and other databases.
 */
const clusterPortOnly = (subcommand: Subcommand): Subcommand => ({
  ...subcommand,
  differs: `Only on the cluster port. ${subcommand.differs ?? ''}`.trim(),
  handle(call) {
    const { context, client } = call;
    if (client.mode === 'cluster') return subcommand.handle(call);
    const own = endpoints(context.node, client).get(context.node.nodeId);
    if (own === undefined) return failure(CLUSTER_DISABLED);
    return failure(`${CLUSTER_DISABLED} on this port; cluster clients must use port ${own.port}`);
  },
});

const ADMIN_FLAGS = ['admin', 'stale'] as const;
const REPLICAS_DIFFER = 'Nodes are replicas only while one node leads every shard.';

const REPLICAS = clusterPortOnly({
  flags: ADMIN_FLAGS,
  summary: 'Lists the replicas of a master.',
  differs: REPLICAS_DIFFER,
  handle: requireKnownNode((call, id) => {
    const lines = nodeLines(call);
    if (lines.some(([node, , , master]) => node === id && master !== '-'))
      return failure('ERR The specified node is not a master');
    return lines.filter(([, , , master]) => master === id).map((fields) => text(fields.join(' ')));
  }),
});

const SCANS_SLOT = {
  complexity: 'O(N) where N is the number of keys in the bucket (64 slots)',
  differs: 'On the standard port, works for any slot.',
  isBarrier: true,
  isKeyspaceWide: true,
} as const;

/** Manual cluster management commands: name, Redis version, and the rkv alternative. */
const UNSUPPORTED_SUBCOMMANDS: readonly (readonly [string, string, string])[] = [
  ['addslots', '3.0.0', 'rkv shard split, rkv shard move'],
  ['addslotsrange', '7.0.0', 'rkv shard split, rkv shard move'],
  ['bumpepoch', '3.0.0', 'rkv status'],
  ['delslots', '3.0.0', 'rkv shard split, rkv shard move'],
  ['delslotsrange', '7.0.0', 'rkv shard split, rkv shard move'],
  ['failover', '3.0.0', 'rkv shard transfer ID --to NODE'],
  ['flushslots', '3.0.0', 'rkv cluster down --wipe'],
  ['forget', '3.0.0', 'rkv node remove N'],
  ['meet', '3.0.0', 'rkv node add'],
  ['replicate', '3.0.0', 'rkv shard move ID --from NODE --to NODE'],
  ['reset', '3.0.0', 'rkv cluster down --wipe'],
  ['saveconfig', '3.0.0', 'rkv status'],
  ['set-config-epoch', '3.0.0', 'rkv status'],
  ['setslot', '3.0.0', 'rkv shard move ID --from NODE --to NODE'],
];

const unsupported = ([name, since, alternative]: readonly [string, string, string]): [
  string,
  Subcommand,
] => [
  `${name} ...`,
  {
    since,
    flags: ADMIN_FLAGS,
    complexity: 'O(1)',
    summary: `Not supported; use ${alternative}.`,
    differs: `rkv manages its own cluster; use ${alternative}.`,
    alwaysFails: true,
    handle: () =>
      failure(
        `ERR CLUSTER ${name.toUpperCase()} is not supported because rkv manages its own ` +
          `cluster; use ${alternative}`,
      ),
  },
];

export const CLUSTER = container({
  name: 'cluster',
  group: 'cluster',
  since: '3.0.0',
  helpSince: '5.0.0',
  summary: 'A container for cluster commands.',
  defaults: { flags: ['loading', 'stale'], complexity: 'O(N) with N nodes' },
  table: {
    slots: clusterPortOnly({
      summary: 'Returns the nodes serving each slot range, leader first.',
      differs: REPLICAS_DIFFER,
      handle: slots,
    }),
    shards: clusterPortOnly({
      since: '7.0.0',
      summary: 'Returns each master with its slots and replicas.',
      differs: REPLICAS_DIFFER,
      handle: shards,
    }),
    nodes: clusterPortOnly({
      summary: 'Returns the nodes and the slots they lead.',
      differs: REPLICAS_DIFFER,
      handle: nodes,
    }),
    info: clusterPortOnly({
      complexity: 'O(1)',
      summary: 'Returns the state of the cluster.',
      handle: info,
    }),
    myid: {
      complexity: 'O(1)',
      summary: 'Returns the id of this node.',
      handle: ({ context: { node } }) => text(redisNodeId(node.clusterId, node.nodeId)),
    },
    myshardid: {
      since: '7.2.0',
      complexity: 'O(1)',
      summary: 'Returns an ID that a master shares with its replicas.',
      differs: 'Changes when the master does.',
      handle: myShardId,
    },
    links: {
      since: '7.0.0',
      summary: "Returns this node's peer connections.",
      differs: 'Omits buffer sizes.',
      handle: links,
    },
    'keyslot <key>': {
      complexity: 'O(N) where N is the key length',
      summary: 'Returns the slot of a key.',
      handle: ({ args }) => keySlot(arg(args, 0)),
    },
    'countkeysinslot <slot>': {
      ...SCANS_SLOT,
      summary: 'Counts the keys of a slot.',
      handle: countKeysInSlot,
    },
    'getkeysinslot <slot> <count>': {
      ...SCANS_SLOT,
      summary: 'Lists keys of a slot.',
      handle: getKeysInSlot,
    },
    'replicas <node-id>': { ...REPLICAS, since: '5.0.0' },
    'slaves <node-id>': REPLICAS,
    'count-failure-reports <node-id>': {
      flags: ADMIN_FLAGS,
      summary: 'Returns 0: failover uses Raft elections, not failure reports.',
      differs: 'Always 0.',
      handle: requireKnownNode(() => 0),
    },
    ...Object.fromEntries(UNSUPPORTED_SUBCOMMANDS.map(unsupported)),
  },
});

const readModeCommand = (summary: string, readonlyReads?: boolean): Command => ({
  flags: ['loading', 'stale', 'fast'],
  since: '3.0.0',
  summary,
  // Earlier reads may still be queued and must use the previous mode.
  isBarrier: true,
  handle({ client }) {
    client.readonlyReads = readonlyReads ?? client.readonlyReads;
    return OK;
  },
});

export const READ_MODE_SPECS = localCommands('cluster', {
  readonly: readModeCommand(
    'Allows replica reads, which are linearizable unless redisStaleReadMs is set.',
    true,
  ),
  readwrite: readModeCommand('Ends READONLY mode.', false),
  asking: readModeCommand('Has no effect: rkv never sends ASK redirects.'),
});
