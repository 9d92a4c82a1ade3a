/** Commands that tick replicas and process their Readys. */
import { index, number, targets } from '../args.js';
import type { InteractionEnv } from '../interaction-env.js';
import type { Command } from '../transcript.js';
import type { Handlers } from './handler.js';
import { stabilize } from './network.js';

function tick(env: InteractionEnv, command: Command, after: () => void): void {
  const count = number(command.args[1] ?? '1');
  for (let i = 0; i < count; i++) {
    for (const id of targets(env, command)) env.replica(id).run((raft) => raft.tick());
    after();
  }
}

export const READY_HANDLERS: Handlers = {
  /** `tick 1,2 10`: ticks 10 times without processing Readys. */
  tick: (env, command) => tick(env, command, () => {}),

  /** `tick-and-stabilize all 10`: ticks 10 times, stabilizing after each tick. */
  'tick-and-stabilize': (env, command) =>
    tick(env, command, () => stabilize(env, targets(env, { ...command, args: ['all'] }))),

  /** `process-ready 1`: takes one Ready, and completes it unless the replica is async. */
  'process-ready'(env, command) {
    for (const id of targets(env, command)) {
      if (!env.replica(id).processReady()) env.print(`${id} nothing`);
    }
  },

  /** `persist 1 [2]`: persists the 2 oldest pending Readys (default: all). */
  persist(env, command) {
    for (const id of targets(env, command)) {
      const replica = env.replica(id);
      let left = command.args[1] === undefined ? replica.writing.length : number(command.args[1]);
      for (; left > 0; left--) {
        const ready = replica.persist();
        if (ready === null) throw new Error(`replica ${id} has no pending write`);
        env.print(`${id} durable ${ready.number}`);
        for (const message of ready.messagesAfterPersist) env.printMessage('  sends', message);
      }
    }
  },

  /** `apply 1 [5]`: applies committed entries up to index 5 (default: all). */
  apply(env, command) {
    for (const id of targets(env, command)) {
      const replica = env.replica(id);
      const to = command.args[1] === undefined ? replica.applying : index(command.args[1]);
      const count = replica.apply(to);
      env.print(`${id} applied ${count === 0 ? 'nothing' : `up to ${replica.disk.applied}`}`);
    }
  },

  /** `async 1 on`: from now on, replica 1 needs explicit `persist` and `apply` commands. */
  async(env, command) {
    for (const id of targets(env, command)) env.replica(id).async = command.args[1] === 'on';
  },
};
