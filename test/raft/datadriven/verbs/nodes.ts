/**
 * Replica lifecycle commands: `add-nodes 1,2,3 voters=1,2,3 [learners=4] [floor=1/1] [term= vote=
 * commit= applied= log=1!,1,2] [limits…] [pre-vote] [check-quorum] [lazy-commit] [async]`, `crash
 * 1`, `restart 1 [applied=N]`, `wipe 1`, `remove-node 1`.
 */
import type { ReplicaId, Term } from '../../../../src/common/ids.js';
import type { RaftConfig } from '../../../../src/raft/config.js';
import type { InitialState } from '../../../../src/raft/types.js';
import { floor, index, log, number, replicas, targets } from '../args.js';
import { members } from '../disk.js';
import { Replica } from '../replica.js';
import type { Command } from '../script.js';
import type { World } from '../world.js';
import type { Verbs } from './verb.js';

/** Maps option names to config fields and their defaults. */
const LIMITS = {
  election: ['electionTicks', 10],
  heartbeat: ['heartbeatTicks', 1],
  lease: ['leaseTicks', 0],
  quiesce: ['quiesceTicks', 0],
  'append-bytes': ['maxAppendBytes', 1000],
  inflight: ['maxInflightMessages', 8],
  'inflight-bytes': ['maxInflightBytes', 8000],
  uncommitted: ['maxUncommittedBytes', 10_000],
  'promote-lag': ['promoteLag', 5],
} as const;

const NUMBERS = new Set([
  ...Object.keys(LIMITS),
  ...['voters', 'learners', 'floor', 'term', 'vote', 'commit', 'applied', 'log', 'random'],
]);
const FLAGS = new Set(['pre-vote', 'check-quorum', 'lazy-commit', 'async']);

function configOf({ words, options }: Command, self: ReplicaId): RaftConfig {
  const limits = Object.entries(LIMITS).map(([name, [field, standard]]) => {
    const given = options.get(name);
    return [field, given === undefined ? standard : number(given)];
  });
  return {
    ...(Object.fromEntries(limits) as Omit<RaftConfig, 'self' | 'preVote' | 'checkQuorum'>),
    self,
    preVote: words.includes('pre-vote'),
    checkQuorum: words.includes('check-quorum'),
    commitBroadcast: words.includes('lazy-commit') ? 'heartbeat' : 'immediate',
  };
}

function startOf({ options }: Command): InitialState {
  const base = floor(options.get('floor'));
  const entries = log(options.get('log'), base.index + 1);
  const commit = options.has('commit') ? index(options.get('commit')) : base.index;
  const lastTerm = entries.at(-1)?.term ?? base.term;
  const [vote] = replicas(options.get('vote'));
  return {
    hardState: {
      term: options.has('term') ? (number(options.get('term')) as Term) : lastTerm,
      vote: vote ?? null,
      commit,
    },
    floor: base,
    entries,
    applied: options.has('applied') ? index(options.get('applied')) : commit,
    members: members({
      voters: replicas(options.get('voters')),
      learners: replicas(options.get('learners')),
    }),
  };
}

function addNodes(world: World, command: Command): void {
  const { words, options } = command;
  const strange =
    [...options.keys()].find((name) => !NUMBERS.has(name)) ??
    words.slice(1).find((name) => !FLAGS.has(name));
  if (strange !== undefined) throw new Error(`unknown add-nodes option '${strange}'`);
  for (const self of replicas(words[0])) {
    if (world.replicas.has(self)) throw new Error(`replica ${self} already exists`);
    const replica = new Replica(world, {
      config: configOf(command, self),
      start: startOf(command),
      random: number(options.get('random') ?? '0'),
      async: words.includes('async'),
    });
    world.replicas.set(self, replica);
    world.say(replica.describe()[0]!);
  }
}

export const NODES: Verbs = {
  'add-nodes': addNodes,

  crash(world, command) {
    for (const id of targets(world, command)) {
      world.replica(id).crash();
      world.say(`${id} down`);
    }
  },

  /** Deletes a stopped replica, so that its ID can be added again. */
  'remove-node'(world, command) {
    for (const id of replicas(command.words[0])) {
      if (world.replica(id).up) throw new Error(`replica ${id} is up`);
      world.replicas.delete(id);
    }
  },

  /** Erases the disk of a stopped replica. */
  wipe(world, command) {
    for (const id of replicas(command.words[0])) world.replica(id).wipe();
  },

  /** Messages in flight to the old process are dropped. */
  restart(world, command) {
    const { options } = command;
    for (const id of replicas(command.words[0])) {
      const replica = world.replica(id);
      for (const message of world.underWay) if (message.to === id) world.lose(message);
      world.underWay = world.underWay.filter(({ to }) => to !== id);
      const applied = options.has('applied') ? index(options.get('applied')) : replica.disk.applied;
      replica.restart(applied, number(options.get('random') ?? '0'));
      world.say(replica.describe()[0]!);
    }
  },
};
