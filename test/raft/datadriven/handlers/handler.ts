/** A handler executes one transcript command and prints its output to the environment. */

import type { InteractionEnv } from '../interaction-env.js';
import type { Command } from '../transcript.js';

export type Handler = (env: InteractionEnv, command: Command) => void;
export type Handlers = Readonly<Record<string, Handler>>;
