/**
 * Randomized commands carry a seed chosen by the server, so that every replica gets the same
 * result.
 */
import { randomInt } from 'node:crypto';
import { formatInteger } from '../../../common/decimal.js';

const SEEDS = 2 ** 47;

/** Returns a seed encoded as a command argument. */
export const randomSeed = (): Uint8Array => formatInteger(randomInt(SEEDS));
