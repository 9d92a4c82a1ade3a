import type { Dataset } from '../commands/dataset.js';
import type { Servers } from './servers.js';

/** Timed. If it resolves to a function, that checks the result, and is not timed. */
export type Run = () => Promise<unknown>;
/** Called before each run, and not timed. */
export type Prepare = (servers: Servers, data: Dataset) => Promise<Run>;

export interface InterfaceCase {
  /** The interface or feature, a comma, and the operation. */
  readonly name: string;
  /** Set for the operations that every API has, which the report averages. */
  readonly api?: string;
  readonly rkv: Prepare;
  readonly peerName: string;
  readonly peer: Prepare;
}

const loaded = new WeakMap<Dataset, Map<object, Promise<unknown>>>();

/** Runs `load` only the first time that `target` is used with this dataset. */
export function loadOnce<T>(data: Dataset, target: object, load: () => Promise<T>): Promise<T> {
  const targets = loaded.get(data) ?? new Map();
  loaded.set(data, targets);
  if (!targets.has(target)) targets.set(target, load());
  return targets.get(target);
}
