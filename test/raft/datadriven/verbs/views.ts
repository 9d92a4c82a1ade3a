/** Commands that print state. */
import { describeReady } from '../../../../src/raft/describe.js';
import { targets } from '../args.js';
import type { Command } from '../script.js';
import type { World } from '../world.js';
import type { Verbs } from './verb.js';

function state(world: World, command: Command): void {
  for (const id of targets(world, command)) {
    for (const line of world.replica(id).describe()) world.say(line);
  }
}

export const VIEWS: Verbs = {
  /** `state 1`: prints the status, follower progress and disk contents. */
  state,

  /** `status`: prints one line per replica. */
  status(world, command) {
    for (const id of targets(world, command)) world.say(world.replica(id).describe()[0]!);
  },

  /** Ends every transcript: prints all state, pending Readys and in-flight messages. */
  end(world) {
    for (const replica of world.replicas.values()) {
      for (const line of replica.describe()) world.say(line);
      const due = replica.up && replica.raft.hasReady();
      const ready = due ? describeReady(replica.raft.ready()) : 'no ready';
      for (const line of ready.split('\n')) world.say(`  ${line}`);
    }
    if (world.underWay.length === 0) world.say('nothing in flight');
    for (const message of world.underWay) world.sayMessage('in flight', message);
  },
};
