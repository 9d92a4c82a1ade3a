/**
 * Runs a transcript in a fresh environment. The `quietly` prefix replaces a command's output with a
 * count of Readys. A failed command prints `error: …`.
 */

import type { Handlers } from './handlers/handler.js';
import { INJECT_HANDLERS } from './handlers/inject.js';
import { INSPECT_HANDLERS } from './handlers/inspect.js';
import { NETWORK_HANDLERS } from './handlers/network.js';
import { NODE_HANDLERS } from './handlers/nodes.js';
import { RAFT_HANDLERS } from './handlers/raft-api.js';
import { READY_HANDLERS } from './handlers/ready.js';
import { InteractionEnv } from './interaction-env.js';
import { type Block, type Command, parseCommand, type Transcript } from './transcript.js';

const HANDLERS: Handlers = {
  ...NODE_HANDLERS,
  ...RAFT_HANDLERS,
  ...READY_HANDLERS,
  ...NETWORK_HANDLERS,
  ...INJECT_HANDLERS,
  ...INSPECT_HANDLERS,
};

/** The output of each block. */
export function runTranscript(transcript: Transcript): string[] {
  const env = new InteractionEnv();
  return transcript.blocks.map((block) => runBlock(env, block));
}

function runBlock(env: InteractionEnv, { commands }: Block): string {
  for (const command of commands) {
    try {
      if (command.name === 'quietly') quietly(env, command);
      else run(env, command);
    } catch (error) {
      env.print(`error: ${(error as Error).message}`);
    }
  }
  return env.takeOutput().join('\n') || 'ok';
}

function quietly(env: InteractionEnv, { text }: Command): void {
  const shown = env.takeOutput();
  const before = env.readyCount;
  run(env, parseCommand(text.replace(/^quietly\s+/, '')));
  env.takeOutput();
  for (const line of shown) env.print(line);
  env.print(`(${env.readyCount - before} Readys)`);
}

function run(env: InteractionEnv, command: Command): void {
  const handler = HANDLERS[command.name];
  if (handler === undefined) throw new Error(`unknown command '${command.name}'`);
  handler(env, command);
}
