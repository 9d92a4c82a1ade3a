/** The SUBSCRIBE family and PUBSUB. PUBLISH is in the command table, since scripts can call it. */

import { MAX_KEY_BYTES } from '../../api/limits.js';
import { bulk } from '../../api/reply.js';
import {
  isTrackingChannel,
  nameChunks,
  type SubscriptionKind,
} from '../../cluster/pubsub/subscriptions.js';
import { type ByteKey, toByteKey } from '../../common/bytes.js';
import type { Steps } from '../../common/steps.js';
import { CommandError } from '../../kv/handler/errors.js';
import { CHANNEL_TOO_LONG } from '../../kv/spec/publish-args.js';
import type { Args } from '../../kv/spec/spec.js';
import { ReplyWriter } from '../codec/reply-writer.js';
import { ClientSubscriber } from '../connection/subscriber.js';
import type { LocalCall, LocalSpec } from '../registry.js';
import { wrongArgumentsText } from './replies.js';
import { container, localCommands } from './spec-builders.js';

const PREFIXES = { channel: '', pattern: 'p', shard: 's' };

function confirm(
  { client, out: replyOut, pushOut }: LocalCall,
  kind: SubscriptionKind,
  action: string,
  name: ByteKey | null,
): void {
  const out = pushOut ?? replyOut;
  out.push(3);
  out.text(PREFIXES[kind] + action);
  out.bulk(name === null ? null : bulk(name));
  out.integer(client.subscriber?.count(kind) ?? 0);
}

function checkNameLengths(names: Args): void {
  if (names.some(({ length }) => length > MAX_KEY_BYTES)) throw CHANNEL_TOO_LONG;
}

function* subscribe(call: LocalCall, kind: SubscriptionKind): Steps {
  const { args, client, context } = call;
  // The client may have disconnected while the command waited for EXEC or a time slice.
  if (context.clients.get(client.id) === undefined) return;
  checkNameLengths(args);
  client.subscriber ??= new ClientSubscriber(client.caller.user, context, client.control, (key) =>
    client.caller.mayReadKey(key),
  );
  // The user may lose a permission between two steps.
  const reauthorize = (names: Args): void => {
    if (client.mode === 'sentinel') return;
    const access = kind === 'pattern' ? 'subscribe-pattern' : 'subscribe';
    const denial = client.caller.check(names.map((name) => ({ kind: access, name })));
    if (denial !== null) throw denial;
  };
  yield* client.subscriber.subscribe(kind, args, reauthorize, (name) =>
    confirm(call, kind, 'subscribe', name),
  );
}

/**
 * Confirms a subscription only once the other nodes send their messages to this one. It takes effect
 * before that, because clients such as redis-py do not wait for the confirmation.
 */
function announceAndSubscribe(call: LocalCall, kind: SubscriptionKind): Promise<void> {
  const { args, client, context } = call;
  const run = () => context.scheduler.runSteps(subscribe(call, kind));
  const isLocal = client.mode === 'sentinel' || args.every((name) => isTrackingChannel(kind, name));
  const announced = isLocal ? null : context.pubsub.presence.announceSubscriber();
  if (announced === null) return run();
  // The reply of EXEC is assembled separately, so messages would overtake it during the wait.
  if (call.isInTransaction) return announced.then(run);
  const released = client.control.holdOutput(announced);
  return run().finally(() => released);
}

function* unsubscribe(call: LocalCall, kind: SubscriptionKind): Steps {
  const { args, client } = call;
  const names = args.length > 0 ? args : [...(client.subscriber?.names[kind] ?? [])];
  if (names.length === 0) confirm(call, kind, 'unsubscribe', null);
  for (const chunk of nameChunks<ByteKey | Uint8Array>(names)) {
    for (const item of chunk) {
      const name = typeof item === 'string' ? item : toByteKey(item);
      client.subscriber?.unsubscribe(kind, name);
      confirm(call, kind, 'unsubscribe', name);
    }
    yield;
  }
}

function subscriptionSpecs(kind: SubscriptionKind, since: string, subject: string): LocalSpec[] {
  const common: Partial<LocalSpec> = {
    flags: ['pubsub', 'noscript', 'loading', 'stale'],
    complexity: 'O(1) per subscription',
    isBarrier: true,
    ...(kind === 'shard' ? { keys: { first: 1, last: -1, step: 1, flags: ['NOT_KEY'] } } : {}),
  };
  return localCommands('pubsub', {
    [`${PREFIXES[kind]}subscribe <name> [<name> ...]`]: {
      ...common,
      since,
      summary: `Subscribes to ${subject}.`,
      handle: (call) => announceAndSubscribe(call, kind),
    },
    [`${PREFIXES[kind]}unsubscribe [<name> ...]`]: {
      ...common,
      since,
      summary: `Unsubscribes from ${subject}.`,
      handle: (call) => call.context.scheduler.runSteps(unsubscribe(call, kind)),
    },
  });
}

const scope = ({ client }: LocalCall) => (client.mode === 'cluster' ? 'node' : 'cluster');

/** Builds an array in steps. It needs its own writer, because messages may be sent meanwhile. */
async function writeInChunks<Name extends ByteKey | Uint8Array>(
  { context, out }: LocalCall,
  length: number,
  names: Iterable<Name>,
  write: (chunk: Name[], items: ReplyWriter) => void | Promise<void>,
): Promise<void> {
  const items = new ReplyWriter(out.protocol);
  for (const chunk of nameChunks(names))
    await context.scheduler.runTimed(() => write(chunk, items));
  out.array(length);
  for (const bytes of items.take()) out.raw(bytes);
}

async function listChannels(call: LocalCall, kind: SubscriptionKind): Promise<void> {
  const [pattern, extra] = call.args;
  const subcommand = kind === 'shard' ? 'SHARDCHANNELS' : 'CHANNELS';
  if (extra !== undefined) throw new CommandError(wrongArgumentsText('PUBSUB', subcommand));
  checkNameLengths(call.args);
  const names = await call.context.pubsub.queries.listNames([kind, pattern ?? null], scope(call));
  await writeInChunks(call, names.size, names, (chunk, items) => {
    for (const name of chunk) items.bulk(bulk(name));
  });
}

async function listCounts(call: LocalCall, kind: SubscriptionKind): Promise<void> {
  const { args, context } = call;
  checkNameLengths(args);
  await writeInChunks(call, 2 * args.length, args, async (chunk, items) => {
    const counts = await context.pubsub.queries.countSubscribers(
      [kind, chunk.map(toByteKey)],
      scope(call),
    );
    for (const [i, name] of chunk.entries()) {
      items.bulk(name);
      items.integer(counts[i] as number);
    }
  });
}

const PUBSUB = container({
  name: 'pubsub',
  group: 'pubsub',
  since: '2.8.0',
  helpSince: '6.2.0',
  summary: 'A container for commands that inspect subscriptions.',
  defaults: {
    flags: ['pubsub', 'loading', 'stale'],
    complexity: 'O(N) with N channels or patterns',
  },
  table: {
    'channels [<pattern>]': {
      summary: 'Lists the channels that have subscribers.',
      handle: (call) => listChannels(call, 'channel'),
    },
    'numsub [<channel> ...]': {
      summary: 'Counts the subscribers of channels.',
      handle: (call) => listCounts(call, 'channel'),
    },
    numpat: {
      summary: 'Counts the distinct patterns that have subscribers.',
      handle: async (call) =>
        (await call.context.pubsub.queries.listNames(['pattern', null], scope(call))).size,
    },
    'shardchannels [<pattern>]': {
      since: '7.0.0',
      summary: 'Lists the shard channels that have subscribers.',
      handle: (call) => listChannels(call, 'shard'),
    },
    'shardnumsub [<channel> ...]': {
      since: '7.0.0',
      summary: 'Counts the subscribers of shard channels.',
      handle: (call) => listCounts(call, 'shard'),
    },
  },
});

export const PUBSUB_SPECS = [
  ...subscriptionSpecs('channel', '2.0.0', 'channels'),
  ...subscriptionSpecs('pattern', '2.0.0', 'channel patterns'),
  ...subscriptionSpecs('shard', '7.0.0', 'shard channels'),
  PUBSUB,
];
