/**
 * Replica lifecycle commands: `add-nodes 1,2,3 voters=1,2,3 [learners=4] [compaction point=1/1] [term= vote=
 * commit= applied= log=1!,1,2] [limits…] [pre-vote] [check-quorum] [lazy-commit] [async]`, `crash
 * 1`, `restart 1 [applied=N]`, `wipe 1`, `remove-node 1`.
 */

import type { InitialState, RaftConfig } from '../../../../src/raft/types.js';
import type { ReplicaId, Term } from '../../../../src/shard/ids.js';
import { index, lastCompacted, log, number, replicas, targets } from '../args.js';
import { members } from '../disk.js';
import type { InteractionEnv } from '../interaction-env.js';
import { Replica } from '../interaction-env.js';
import type { Command } from '../transcript.js';
import type { Handlers } from './handler.js';

/** Maps option names to config fields and their defaults. */
const LIMITS = {
  election: ['electionTicks', 10],
  heartbeat: ['heartbeatTicks', 1],
  quiesce: ['quiesceTicks', 0],
  'append-bytes': ['maxAppendBytes', 1000],
  inflight: ['maxInflightMessages', 8],
  'inflight-bytes': ['maxInflightBytes', 8000],
  uncommitted: ['maxUncommittedBytes', 10_000],
  'promote-lag': ['promoteLag', 5],
} as const;

const VALUE_OPTIONS = new Set([
  ...Object.keys(LIMITS),
  ...['voters', 'learners', 'floor', 'term', 'vote', 'commit', 'applied', 'log', 'random'],
]);
const FLAGS = new Set(['pre-vote', 'check-quorum', 'lazy-commit', 'async']);

function parseConfig({ args, options }: Command, self: ReplicaId): RaftConfig {
  const limits = Object.entries(LIMITS).map(([name, [field, defaultValue]]) => {
    const given = options.get(name);
    return [field, given === undefined ? defaultValue : number(given)];
  });
  return {
    ...(Object.fromEntries(limits) as Omit<RaftConfig, 'self' | 'preVote' | 'checkQuorum'>),
    self,
    preVote: args.includes('pre-vote'),
    checkQuorum: args.includes('check-quorum'),
    commitBroadcast: args.includes('lazy-commit') ? 'heartbeat' : 'immediate',
  };
}

function parseInitialState({ options }: Command): InitialState {
  const base = lastCompacted(options.get('floor'));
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
    lastCompacted: base,
    entries,
    applied: options.has('applied') ? index(options.get('applied')) : commit,
    members: members({
      voters: replicas(options.get('voters')),
      learners: replicas(options.get('learners')),
    }),
  };
}

function addNodes(env: InteractionEnv, command: Command): void {
  const { args, options } = command;
  const unknownOption =
    [...options.keys()].find((name) => !VALUE_OPTIONS.has(name)) ??
    args.slice(1).find((name) => !FLAGS.has(name));
  if (unknownOption !== undefined) throw new Error(`unknown add-nodes option '${unknownOption}'`);
  for (const self of replicas(args[0])) {
    if (env.replicas.has(self)) throw new Error(`replica ${self} already exists`);
    const replica = new Replica(env, {
      config: parseConfig(command, self),
      start: parseInitialState(command),
      random: number(options.get('random') ?? '0'),
      async: args.includes('async'),
    });
    env.replicas.set(self, replica);
    env.print(replica.describe()[0]!);
  }
}

export const NODE_HANDLERS: Handlers = {
  'add-nodes': addNodes,

  crash(env, command) {
    for (const id of targets(env, command)) {
      env.replica(id).crash();
      env.print(`${id} down`);
    }
  },

  /** Deletes a stopped replica, so that its ID can be added again. */
  'remove-node'(env, command) {
    for (const id of replicas(command.args[0])) {
      if (env.replica(id).up) throw new Error(`replica ${id} is up`);
      env.replicas.delete(id);
    }
  },

  /** Erases the disk of a stopped replica. */
  wipe(env, command) {
    for (const id of replicas(command.args[0])) env.replica(id).wipe();
  },

  /** Messages in flight to the old process are dropped. */
  restart(env, command) {
    const { options } = command;
    for (const id of replicas(command.args[0])) {
      const replica = env.replica(id);
      for (const message of env.inFlight) if (message.to === id) env.drop(message);
      env.inFlight = env.inFlight.filter(({ to }) => to !== id);
      const applied = options.has('applied') ? index(options.get('applied')) : replica.disk.applied;
      replica.restart(applied, number(options.get('random') ?? '0'));
      env.print(replica.describe()[0]!);
    }
  },
};
