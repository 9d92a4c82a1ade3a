/** The commands of a web application, of which 70% are reads. */
import assert from 'node:assert/strict';
import { createPrng } from '../../src/common/prng.js';
import { type Distribution, keyChooser } from '../../src/test-tools/bench/workload.js';
import { isError, type RespClient } from './resp-client.js';

export const KEYS_PER_KIND = 20_000;
const VALUE = 'x'.repeat(256);
const POPULAR_KEY = 'flags';

export interface WebMix {
  readonly distribution?: Distribution;
  /** The share of `MGET`s of five unrelated keys. `GET`s make up for a smaller one. */
  readonly mgetPercent?: number;
  /** The share of requests that `GET` one and the same key, such as feature flags. */
  readonly popularKeyPercent?: number;
  /** Leaves out the writes. */
  readonly isReadOnly?: boolean;
}

/** Returns a function that draws a random command. */
export function webCommands(mix: WebMix = {}): () => string[] {
  const { distribution = 'uniform', mgetPercent = 10, popularKeyPercent = 0 } = mix;
  const prng = createPrng(Math.floor(Math.random() * 2 ** 30));
  const nextId = keyChooser(distribution, KEYS_PER_KIND, prng);
  const key = (kind: string): string => `${kind}:${nextId()}`;
  const reads: readonly (readonly [percent: number, command: () => string[]])[] = [
    [50 - mgetPercent - popularKeyPercent, () => ['GET', key('page')]],
    [popularKeyPercent, () => ['GET', POPULAR_KEY]],
    [mgetPercent, () => ['MGET', ...Array.from({ length: 5 }, () => key('page'))]],
    [15, () => ['HGETALL', key('user')]],
    [5, () => ['LRANGE', key('feed'), '0', '9']],
  ];
  const writes: typeof reads = [
    [14, () => ['SET', key('page'), VALUE, 'EX', '3600']],
    [6, () => ['INCR', key('views')]],
    [6, () => ['HSET', key('user'), `field${prng.below(4)}`, VALUE]],
    [4, () => ['LPUSH', key('feed'), VALUE]],
  ];
  const commands = (mix.isReadOnly ? reads : [...reads, ...writes]).flatMap(([percent, command]) =>
    Array<typeof command>(percent).fill(command),
  );
  return () => commands[prng.below(commands.length)]!();
}

/** Creates the keys that are read, so that the results do not depend on how long the load has run. */
export async function preloadWebKeys(connection: RespClient, keysPerKind: number): Promise<void> {
  const commands = Array.from({ length: keysPerKind }, (_, id) => [
    ['SET', `page:${id}`, VALUE],
    ['HSET', `user:${id}`, 'field0', VALUE],
    ['LPUSH', `feed:${id}`, VALUE],
  ]).flat();
  commands.push(['SET', POPULAR_KEY, VALUE]);
  assert(!(await connection.pipeline(commands)).some(isError), 'The preload failed.');
}
