/** Commands that print state. */
import { describeReady } from '../../../../src/raft/describe.js';
import { targets } from '../args.js';
import type { InteractionEnv } from '../interaction-env.js';
import type { Command } from '../transcript.js';
import type { Handlers } from './handler.js';

function state(env: InteractionEnv, command: Command): void {
  for (const id of targets(env, command)) {
    for (const line of env.replica(id).describe()) env.print(line);
  }
}

export const INSPECT_HANDLERS: Handlers = {
  /** `state 1`: prints the status, follower progress and disk contents. */
  state,

  /** `status`: prints one line per replica. */
  status(env, command) {
    for (const id of targets(env, command)) env.print(env.replica(id).describe()[0]!);
  },

  /** Ends every transcript: prints all state, pending Readys and in-flight messages. */
  end(env) {
    for (const replica of env.replicas.values()) {
      for (const line of replica.describe()) env.print(line);
      const hasReady = replica.up && replica.raft.hasReady();
      const ready = hasReady ? describeReady(replica.raft.ready()) : 'no ready';
      for (const line of ready.split('\n')) env.print(`  ${line}`);
    }
    if (env.inFlight.length === 0) env.print('nothing in flight');
    for (const message of env.inFlight) env.printMessage('in flight', message);
  },
};
