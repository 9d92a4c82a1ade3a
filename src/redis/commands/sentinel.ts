/**
 * The commands and events of the Sentinel port. Every node acts as a sentinel for one master,
 * and presents other nodes with voters as replicas.
 *
 * @see https://redis.io/docs/latest/develop/reference/sentinel-clients/
 */

import { type ChannelMessage, mapReply, NULL_ARRAY, OK, type Reply } from '../../api/reply.js';
import { joinAddress } from '../../common/address.js';
import type { Timer } from '../../common/clock.js';
import { CommandError } from '../../kv/handler/errors.js';
import { SENTINEL_SECTIONS, writeInfo } from '../admin/info.js';
import type { SentinelView } from '../discovery/sentinel.js';
import { type Endpoint, endpoints, redisNodeId, standardReplicas } from '../discovery/topology.js';
import type { LocalCall, LocalSpec, RespContext, RespSpec } from '../registry.js';
import type { RespNodeView } from '../types.js';
import { failure, text } from './replies.js';
import { container, type Subcommand } from './spec-builders.js';

const NO_SUCH_MASTER = new CommandError('ERR No such master with that name');
const NO_MASTER = new CommandError(
  'CLUSTERDOWN this node cannot reach a master; ask another sentinel',
  'NO_LEADER',
);

type Fields = Readonly<Record<string, string | number>>;

/** Sentinel sends numbers as strings. */
const toReply = (fields: Fields): Reply => mapReply(Object.entries(fields).flat().map(text));

const hasMasterName = ({ args: [name], context }: LocalCall): boolean =>
  Buffer.from(context.node.options.sentinelMasterName).equals(name as Uint8Array);

const instances = ({ context, client }: LocalCall, port: 'redis' | 'sentinel'): Endpoint[] => [
  ...endpoints(context.node, client, port).values(),
];

interface Discovered {
  readonly view: SentinelView;
  readonly master: Endpoint;
  readonly replicas: readonly Endpoint[];
}

async function discover(call: LocalCall): Promise<Discovered | null> {
  const view = await call.context.node.sentinel.discover();
  const all = instances(call, 'redis');
  const master = all.find(({ node }) => node === view?.master.node);
  if (!view || !master) return null;
  return { view, master, replicas: replicasOf(call.context.node, call.client, view) };
}

/** Fails instead of describing a master as down, since only an error makes node-redis ask elsewhere. */
async function requireMaster(call: LocalCall): Promise<Discovered> {
  if (!hasMasterName(call)) throw NO_SUCH_MASTER;
  const found = await discover(call);
  if (!found?.view.isAvailable) throw NO_MASTER;
  return found;
}

const replicasOf = (node: RespNodeView, client: { localAddress: string }, view: SentinelView) =>
  standardReplicas(node, client, view.master.node, (it) => view.serving.includes(it.node));

const quorum = (node: RespNodeView): number => Math.floor(node.nodes().length / 2) + 1;

const otherSentinelCount = (node: RespNodeView): number =>
  node.nodes().filter(({ id, sentinel }) => sentinel && id !== node.nodeId).length;

/** Typed clients require every field, including those about pings that rkv does not send. */
const instanceFields = (node: RespNodeView, it: Endpoint, role: string, isUp: boolean): Fields => ({
  name: role === 'slave' ? joinAddress(it) : it.id,
  ip: it.host,
  port: it.port,
  runid: it.id,
  flags: `${isUp ? '' : 's_down,'}${role}${it.alive ? '' : ',disconnected'}`,
  'link-pending-commands': 0,
  'link-refcount': 1,
  'last-ping-sent': 0,
  'last-ok-ping-reply': 0,
  'last-ping-reply': 0,
  'down-after-milliseconds': node.options.electionMs,
  ...(role === 'sentinel'
    ? { 'last-hello-message': 0, 'voted-leader': '?', 'voted-leader-epoch': 0 }
    : { 'info-refresh': 0, 'role-reported': role, 'role-reported-time': 0 }),
});

const masterFields = (node: RespNodeView, { view, master, replicas }: Discovered): Fields => ({
  ...instanceFields(node, master, 'master', view.isAvailable),
  name: node.options.sentinelMasterName,
  'config-epoch': view.master.epoch,
  'num-slaves': replicas.length,
  'num-other-sentinels': otherSentinelCount(node),
  quorum: quorum(node),
  'failover-timeout': node.options.electionMs,
  'parallel-syncs': 1,
});

/** A null reply makes the client ask the next sentinel. */
async function masterAddress(call: LocalCall): Promise<Reply> {
  const found = hasMasterName(call) ? await discover(call) : null;
  return found?.view.isAvailable ? [text(found.master.host), text(found.master.port)] : NULL_ARRAY;
}

/** Never fails, because redis-py asks the next sentinel only if the master is missing or down. */
async function masters(call: LocalCall): Promise<Reply> {
  const found = await discover(call);
  return found ? [toReply(masterFields(call.context.node, found))] : [];
}

async function listReplicas(call: LocalCall): Promise<Reply> {
  const { view, master, replicas } = await requireMaster(call);
  const list = replicas.map((replica) => ({
    ...instanceFields(call.context.node, replica, 'slave', view.serving.includes(replica.node)),
    'master-link-down-time': 0,
    'master-link-status': replica.alive ? 'ok' : 'err',
    'master-host': master.host,
    'master-port': master.port,
    'slave-priority': 100,
    'slave-repl-offset': 0,
    'replica-announced': 1,
  }));
  return list.map(toReply);
}

function sentinels(call: LocalCall): Reply {
  if (!hasMasterName(call)) throw NO_SUCH_MASTER;
  const { node } = call.context;
  const others = instances(call, 'sentinel').filter((it) => it.node !== node.nodeId);
  return others.map((it) => toReply(instanceFields(node, it, 'sentinel', it.alive)));
}

async function checkQuorum(call: LocalCall): Promise<Reply> {
  if (!hasMasterName(call)) throw NO_SUCH_MASTER;
  const found = await discover(call);
  const usable = `${instances(call, 'sentinel').filter(({ alive }) => alive).length} usable Sentinels.`;
  if (found?.view.isAvailable)
    return `OK ${usable} Quorum and failover authorization can be reached`;
  return failure(`NOQUORUM ${usable} This node cannot reach a majority and a master`);
}

async function failover(call: LocalCall): Promise<Reply> {
  const { view } = await requireMaster(call);
  if (await call.context.node.sentinel.failover(view)) return OK;
  return failure('NOGOODSLAVE No suitable replica to promote');
}

async function info(call: LocalCall): Promise<void> {
  const { node } = call.context;
  const found = await discover(call);
  const fields = Object.entries({
    sentinel_masters: found ? 1 : 0,
    sentinel_tilt: 0,
    sentinel_tilt_since_seconds: -1,
    sentinel_running_scripts: 0,
    sentinel_scripts_queue_length: 0,
    sentinel_simulate_failure_flags: 0,
    ...(found && {
      master0: [
        `name=${node.options.sentinelMasterName}`,
        `status=${found.view.isAvailable ? 'ok' : 'sdown'}`,
        `address=${found.master.host}:${found.master.port}`,
        `slaves=${found.replicas.length}`,
        `sentinels=${otherSentinelCount(node) + 1}`,
      ].join(),
    }),
  });
  return writeInfo(call, { ...SENTINEL_SECTIONS, Sentinel: () => fields });
}

/**
 * Tells this node's clients about changes. Clients react to different signals: go-redis, Jedis and
 * optionally ioredis to `+switch-master`, node-redis to `+slave` and `+sdown`, and redis-py only to
 * a closed connection.
 *
 * @returns A function that cancels a delayed announcement.
 */
export function notifySentinelClients(sentinel: RespContext, data: RespContext): () => void {
  const { node, clock, scheduler, subscriptions } = sentinel;
  const publish = (messages: ChannelMessage[]) =>
    scheduler.runSteps(subscriptions.deliver(messages));
  let announcement: Timer | undefined;
  node.sentinel.onChange(async (before, after) => {
    const hasSwitched = before.master.node !== after.master.node;
    const isCutOff = after.isCutOff && !before.isCutOff;
    if (!hasSwitched && !isCutOff && String(before.serving) === String(after.serving)) return;
    const messages = eventMessages(node, before, after);
    if (hasSwitched) announcement?.cancel();
    // ioredis closes for good if `+switch-master` arrives while it looks up the master, as the clients
    // of a failed master are doing now. Only the old master knows that its clients are still connected.
    if (hasSwitched && (before.master.node !== node.nodeId || before.isCutOff)) {
      const switchMaster = messages.splice(0, 1);
      announcement = clock.after(node.options.electionMs, () => void publish(switchMaster));
    }
    await publish(messages);
    if (isCutOff || isRetired(node.nodeId, before, after)) closeDataConnections(data, isCutOff);
  });
  return () => announcement?.cancel();
}

function isRetired(self: number, before: SentinelView, after: SentinelView): boolean {
  const isDraining = before.serving.includes(self) && !after.serving.includes(self);
  return after.master.node !== self && (before.master.node === self || isDraining);
}

/** A Sentinel client's connection to the standard port looks like any other, so all are closed. */
function closeDataConnections({ node, clients, logger }: RespContext, isCutOff: boolean): void {
  // The master stays in the metadata after the last Sentinel port is turned off.
  if (!node.nodes().some(({ sentinel }) => sentinel)) return;
  logger.info({ isCutOff }, 'closing Redis connections so that clients find the Sentinel master');
  for (const { mode, control } of clients.all()) {
    if (mode === 'cluster') continue;
    // Without a quorum, pending commands could only time out.
    if (isCutOff) control.destroy();
    else control.endWhenSent();
  }
}

/** After a switch, the first message is `+switch-master`. */
function eventMessages(
  node: RespNodeView,
  before: SentinelView,
  after: SentinelView,
): ChannelMessage[] {
  const name = node.options.sentinelMasterName;
  const ownHost = node.nodes().find(({ id }) => id === node.nodeId)?.host ?? '127.0.0.1';
  const client = { localAddress: `${ownHost}:0` };
  const all = endpoints(node, client, 'redis');
  const master = all.get(after.master.node);
  if (master === undefined) return [];
  const where = ({ host, port }: Endpoint): string => `${host} ${port}`;
  const events: [channel: string, payload: string][] = [];
  const hasSwitched = before.master.node !== master.node;
  // The old master may have been removed from the cluster.
  const old = all.get(before.master.node) ?? master;
  if (hasSwitched) events.push(['+switch-master', `${name} ${where(old)} ${where(master)}`]);
  const listed = new Set(replicasOf(node, client, after).map((it) => it.node));
  for (const it of all.values()) {
    if (it !== master && !listed.has(it.node)) continue;
    const replica = `slave ${joinAddress(it)} ${where(it)} @ ${name} ${where(master)}`;
    const subject = it === master ? `master ${name} ${where(master)}` : replica;
    if (hasSwitched && it !== master) events.push(['+slave', subject]);
    const isUp = after.serving.includes(it.node);
    if (isUp !== before.serving.includes(it.node))
      events.push([isUp ? '-sdown' : '+sdown', subject]);
  }
  return events.map(([channel, payload]) => ['channel', text(channel), text(payload)]);
}

const ADMIN_FLAGS = ['admin', 'noscript'] as const;
const REPLICAS: Subcommand = {
  summary: 'Describes the replicas of the master.',
  differs: 'Replicas accept writes, and report the role master. Timers and offsets are 0.',
  handle: listReplicas,
};
const MANAGEMENT =
  'config debug flushconfig info-cache is-master-down-by-addr monitor pending-scripts remove reset set simulate-failure';
const NOT_MANAGED = 'rkv monitors only its own nodes, and needs no Sentinel configuration';

const unsupported = (name: string): [string, Subcommand] => [
  `${name} ...`,
  {
    flags: ADMIN_FLAGS,
    summary: 'Not supported.',
    differs: `${NOT_MANAGED}.`,
    alwaysFails: true,
    // SET and CONFIG can carry passwords.
    secrets: (args) => args.map((_, i) => i),
    handle: () => failure(`ERR SENTINEL ${name.toUpperCase()} is not supported: ${NOT_MANAGED}`),
  },
];

const SENTINEL_SPEC = container({
  name: 'sentinel',
  group: 'sentinel',
  since: '2.8.4',
  helpSince: '6.2.0',
  summary: 'A container for Sentinel commands.',
  defaults: { flags: ['noscript', 'loading', 'stale'], complexity: 'O(N) with N nodes' },
  table: {
    'get-master-addr-by-name <master-name>': {
      summary: 'Returns the host and port of the master.',
      differs: 'Returns null while this node cannot reach a master.',
      handle: masterAddress,
    },
    'master <master-name>': {
      summary: 'Describes the master.',
      differs: 'Fails while this node cannot reach a master. Timers are 0.',
      handle: async (call) => toReply(masterFields(call.context.node, await requireMaster(call))),
    },
    masters: { summary: 'Describes the master, as a list of one.', handle: masters },
    'replicas <master-name>': { ...REPLICAS, since: '5.0.0' },
    'slaves <master-name>': REPLICAS,
    'sentinels <master-name>': {
      summary: 'Describes the other nodes that have a Sentinel port.',
      handle: sentinels,
    },
    myid: {
      since: '6.2.0',
      summary: 'Returns the ID of this node.',
      handle: ({ context: { node } }) => text(redisNodeId(node.clusterId, node.nodeId)),
    },
    'ckquorum <master-name>': {
      summary: 'Checks that this node reaches a majority and the master.',
      handle: checkQuorum,
    },
    'failover <master-name>': {
      flags: ADMIN_FLAGS,
      summary: 'Makes another healthy node the master.',
      handle: failover,
    },
    ...Object.fromEntries(MANAGEMENT.split(' ').map(unsupported)),
  },
});

const SHARED_COMMANDS = 'acl auth client command hello ping punsubscribe unsubscribe'.split(' ');
const OVERRIDES: Readonly<Record<string, Partial<LocalSpec>>> = {
  info: { handle: info },
  role: {
    summary: 'Returns the role sentinel, and the name of the master.',
    handle: ({ context }) => [text('sentinel'), [text(context.node.options.sentinelMasterName)]],
  },
  subscribe: { hasPublicChannels: true },
  psubscribe: { hasPublicChannels: true },
  // Clients connect and log in to the address that an event names, so events must not be forgeable.
  publish: {
    kind: 'local',
    handle: () => failure('ERR Only HELLO messages are accepted by Sentinel instances.'),
  },
};

/** Derives the commands that Redis has in sentinel mode from those of the data ports. */
export const sentinelPortSpecs = (dataSpecs: readonly RespSpec[]): readonly RespSpec[] => [
  SENTINEL_SPEC,
  ...dataSpecs
    .filter(({ name }) => SHARED_COMMANDS.includes(name) || name in OVERRIDES)
    .map((spec) => ({ ...spec, ...OVERRIDES[spec.name] }) as RespSpec),
];
