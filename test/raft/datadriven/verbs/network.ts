/**
 * Network commands. `deliver`, `drop`, `duplicate` and `delay` accept the filters `from=`, `to=`,
 * `kind=` and `count=`.
 */
import type { ReplicaId } from '../../../../src/common/ids.js';
import type { Message } from '../../../../src/raft/types.js';
import { number, replicas, targets } from '../args.js';
import type { Command } from '../script.js';
import type { World } from '../world.js';
import type { Verbs } from './verb.js';

/** Guards against livelock. */
const MAX_TURNS = 200;

/**
 * Processes Readys and delivers messages among `ids` until none remain. Other messages stay in
 * flight.
 */
export function settle(world: World, ids: readonly ReplicaId[]): void {
  const inside = new Set(ids);
  const outside = [...world.replicas.values()].filter(({ id, up }) => up && !inside.has(id));
  const senders = new Set(outside.map(({ id }) => id));
  for (let turn = 0; turn < MAX_TURNS; turn++) {
    let busy = false;
    for (const id of ids) busy = work(world, id) || busy;
    const batch = world.take(({ from, to }) => inside.has(to) && !senders.has(from));
    for (const message of batch) world.deliver(message);
    if (!busy && batch.length === 0) return;
  }
  throw new Error('the replicas did not stabilize');
}

function work(world: World, id: ReplicaId): boolean {
  const replica = world.replica(id);
  let busy = false;
  while (replica.up && replica.processReady()) {
    busy = true;
    finish(world, id);
  }
  return finish(world, id) || busy;
}

/** Completes the pending writes and applies of an async replica. */
function finish(world: World, id: ReplicaId): boolean {
  const replica = world.replica(id);
  let busy = false;
  while (replica.up && replica.persist() !== null) busy = true;
  return replica.up && replica.apply(replica.applying) > 0 ? true : busy;
}

function filter({ options, words }: Command): (message: Message) => boolean {
  for (const key of options.keys()) {
    if (!['from', 'to', 'kind', 'count'].includes(key)) throw new Error(`unknown filter '${key}'`);
  }
  if (words.length > 0) throw new Error(`unknown filter '${words[0]}'`);
  const from = replicas(options.get('from'));
  const to = replicas(options.get('to'));
  const kinds = options.get('kind')?.split(',');
  let left = options.has('count') ? number(options.get('count')) : Number.POSITIVE_INFINITY;
  return (message) =>
    (from.length === 0 || from.includes(message.from)) &&
    (to.length === 0 || to.includes(message.to)) &&
    (kinds === undefined || kinds.includes(message.kind)) &&
    left-- > 0;
}

/** Removes the messages that match the command's filters. Throws if there are none. */
function meant(world: World, command: Command): Message[] {
  const messages = world.take(filter(command));
  if (messages.length === 0) throw new Error('no matching message in flight');
  return messages;
}

export const NETWORK: Verbs = {
  deliver(world, command) {
    for (const message of meant(world, command)) {
      world.sayMessage('to', message);
      world.deliver(message);
    }
  },

  drop(world, command) {
    for (const message of meant(world, command)) world.lose(message);
  },

  /** Delivers the messages and also requeues them. */
  duplicate(world, command) {
    const messages = meant(world, command);
    world.underWay.push(...messages);
    for (const message of messages) {
      world.sayMessage('to', message);
      world.deliver(message);
    }
  },

  /** Moves the messages to the back of the queue. */
  delay(world, command) {
    const messages = meant(world, command);
    world.underWay.push(...messages);
  },

  stabilize: (world, command) => settle(world, targets(world, command)),

  /** `partition 3` isolates 3; `partition 1,3` disconnects only that pair. */
  partition(world, command) {
    const [one, other] = replicas(command.words[0]) as [ReplicaId, ReplicaId?];
    for (const peer of other === undefined ? world.replicas.keys() : [other]) {
      if (peer === one) continue;
      world.cut(one, peer);
      world.cut(peer, one);
    }
  },

  heal: (world) => world.heal(),

  'in-flight'(world) {
    for (const message of world.underWay) world.sayMessage('in flight', message);
  },
};
