/** The SUBSCRIBE family and PUBSUB. PUBLISH is in the command table, since scripts can call it. */
import type { SubscriptionKind } from '../../../cluster/pubsub/subscriptions.js';
import { type ByteKey, toByteKey } from '../../../common/bytes.js';
import { glob } from '../../../common/glob.js';
import { MAX_KEY_BYTES } from '../../../common/limits.js';
import { bulk } from '../../../common/reply.js';
import { CHANNEL_TOO_LONG } from '../../../kv/commands/publish.js';
import { CommandError } from '../../../kv/txn/errors.js';
import type { ContainerSpec, LocalCall, LocalSpec, RespSpec } from '../registry.js';
import { writeReply } from '../results.js';
import { ClientSubscriber } from '../subscriber.js';
import { withHelp } from './help.js';
import { localSpecBuilder } from './local-spec.js';

const PREFIXES = { channel: '', pattern: 'p', shard: 's' };
const TOO_MANY_SUBSCRIPTIONS = new CommandError(
  "ERR this connection's subscriptions exceed 16 MiB; use more connections",
  'LIMIT',
);

function confirm(
  { client, out }: LocalCall,
  kind: SubscriptionKind,
  action: string,
  name: ByteKey | null,
): void {
  out.push(3);
  out.text(PREFIXES[kind] + action);
  out.bulk(name === null ? null : bulk(name));
  out.integer(client.subscriber?.count(kind) ?? 0);
}

function subscribe(call: LocalCall, kind: SubscriptionKind): void {
  const { args, client, context } = call;
  // EXEC runs its local commands after the commit, when the client may have disconnected.
  if (context.clients.get(client.id) === undefined) return;
  if (args.some(({ length }) => length > MAX_KEY_BYTES)) throw CHANNEL_TOO_LONG;
  const names = args.map(toByteKey);
  client.subscriber ??= new ClientSubscriber(context.pubsub.subscriptions, client.control);
  if (!client.subscriber.hasCapacityFor(kind, names)) throw TOO_MANY_SUBSCRIPTIONS;
  for (const name of names) {
    client.subscriber.subscribe(kind, name);
    confirm(call, kind, 'subscribe', name);
  }
}

function unsubscribe(call: LocalCall, kind: SubscriptionKind): void {
  const { subscriber } = call.client;
  const names =
    call.args.length > 0 ? call.args.map(toByteKey) : [...(subscriber?.names[kind] ?? [])];
  if (names.length === 0) confirm(call, kind, 'unsubscribe', null);
  for (const name of names) {
    subscriber?.unsubscribe(kind, name);
    confirm(call, kind, 'unsubscribe', name);
  }
}

function subscriptionSpecs(kind: SubscriptionKind, since: string, subject: string): LocalSpec[] {
  const spec = localSpecBuilder({
    group: 'pubsub',
    flags: ['pubsub', 'noscript', 'loading', 'stale'],
    acl: ['@pubsub', '@slow'],
    complexity: 'O(1) per subscription',
    isBarrier: true,
    ...(kind === 'shard' ? { keys: { first: 1, last: -1, step: 1, flags: ['NOT_KEY'] } } : {}),
  });
  return [
    spec({
      name: `${PREFIXES[kind]}subscribe`,
      arity: -2,
      since,
      summary: `Subscribes to ${subject}.`,
      handle: (call) => subscribe(call, kind),
    }),
    spec({
      name: `${PREFIXES[kind]}unsubscribe`,
      arity: -1,
      since,
      summary: `Unsubscribes from ${subject}.`,
      handle: (call) => unsubscribe(call, kind),
    }),
  ];
}

/** Cluster clients ask every node and add up the replies, so they get only this node's share. */
const countSubscribers = (
  { context, client }: LocalCall,
  kind: SubscriptionKind,
  names: readonly ByteKey[] | null,
) => context.pubsub.countSubscribers(kind, names, client.mode === 'cluster' ? 'node' : 'cluster');

async function listChannels(call: LocalCall, kind: SubscriptionKind): Promise<void> {
  const [pattern, extra] = call.args;
  if (extra !== undefined) {
    const name = kind === 'shard' ? 'SHARDCHANNELS' : 'CHANNELS';
    throw new CommandError(
      `ERR unknown subcommand or wrong number of arguments for '${name}'. Try PUBSUB HELP.`,
    );
  }
  const names = [...(await countSubscribers(call, kind, null)).keys()];
  writeReply((pattern === undefined ? names : names.filter(glob(pattern))).map(bulk), call.out);
}

async function listCounts(call: LocalCall, kind: SubscriptionKind): Promise<void> {
  const names = call.args.map(toByteKey);
  const counts = await countSubscribers(call, kind, names);
  writeReply(
    names.flatMap((name) => [bulk(name), counts.get(name) ?? 0]),
    call.out,
  );
}

const subcommand = localSpecBuilder({
  group: 'pubsub',
  flags: ['pubsub', 'loading', 'stale'],
  acl: ['@pubsub', '@slow'],
  complexity: 'O(N) with N channels or patterns',
});

const PUBSUB: ContainerSpec = {
  kind: 'container',
  name: 'pubsub',
  arity: -2,
  flags: [],
  group: 'pubsub',
  acl: ['@slow'],
  since: '2.8.0',
  complexity: 'Depends on the subcommand',
  summary: 'A container for commands that inspect subscriptions.',
  subcommands: [
    subcommand({
      name: 'channels',
      usage: '[<pattern>]',
      arity: -2,
      since: '2.8.0',
      summary: 'Lists the channels that have subscribers.',
      handle: (call) => listChannels(call, 'channel'),
    }),
    subcommand({
      name: 'numsub',
      usage: '[<channel> ...]',
      arity: -2,
      since: '2.8.0',
      summary: 'Counts the subscribers of channels.',
      handle: (call) => listCounts(call, 'channel'),
    }),
    subcommand({
      name: 'numpat',
      arity: 2,
      since: '2.8.0',
      summary: 'Counts the distinct patterns that have subscribers.',
      handle: async (call) =>
        call.out.integer((await countSubscribers(call, 'pattern', null)).size),
    }),
    subcommand({
      name: 'shardchannels',
      usage: '[<pattern>]',
      arity: -2,
      since: '7.0.0',
      summary: 'Lists the shard channels that have subscribers.',
      handle: (call) => listChannels(call, 'shard'),
    }),
    subcommand({
      name: 'shardnumsub',
      usage: '[<channel> ...]',
      arity: -2,
      since: '7.0.0',
      summary: 'Counts the subscribers of shard channels.',
      handle: (call) => listCounts(call, 'shard'),
    }),
  ],
};

export const PUBSUB_SPECS: readonly RespSpec[] = [
  ...subscriptionSpecs('channel', '2.0.0', 'channels'),
  ...subscriptionSpecs('pattern', '2.0.0', 'channel patterns'),
  ...subscriptionSpecs('shard', '7.0.0', 'shard channels'),
  withHelp(PUBSUB, '6.2.0'),
];
