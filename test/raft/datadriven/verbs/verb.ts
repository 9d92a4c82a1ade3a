/** A handler executes one transcript command and prints its output to the environment. */
import type { Command } from '../script.js';
import type { InteractionEnv } from '../world.js';

export type Handler = (env: InteractionEnv, command: Command) => void;
export type Handlers = Readonly<Record<string, Handler>>;
