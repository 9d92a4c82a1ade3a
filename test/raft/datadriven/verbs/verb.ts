/** A handler executes one transcript command and prints its output to the environment. */
import type { Command } from '../script.js';
import type { World } from '../world.js';

export type Verb = (world: World, command: Command) => void;
export type Verbs = Readonly<Record<string, Verb>>;
