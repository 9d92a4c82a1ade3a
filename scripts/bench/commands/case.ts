import { CALLS, type Command, type Dataset, times } from './dataset.js';

/**
 * One measurement. Its commands may use the keys of `VALUES`, which it must leave as it found
 * them, and the key `@work`, which is deleted after each run.
 */
export interface CommandCase {
  /** Timed, as one pipeline. */
  readonly commands: readonly Command[];
  /** Sent before each run, and not timed. */
  readonly before?: readonly Command[];
  /** Sent after each run to undo it, and not timed. */
  readonly after?: readonly Command[];
  /** A name in `VALUES` that the case needs, although no argument has it. */
  readonly needs?: string;
  /** The key whose DUMP payload replaces the argument `PAYLOAD`. */
  readonly dumpOf?: string;
  /**
   * How the replies must agree between systems, if not exactly: in any order, in their number of
   * items (random or time-dependent replies), or only in not being errors (estimates and payloads).
   */
  readonly agreement?: 'unordered' | 'count' | 'success';
  /** Systems that accept the command but do other work for it, and so count as lacking it. */
  readonly lackedBy?: readonly string[];
}

/** Cases by name. A name starts with the timed command, and may add a variant after a comma. */
export type Cases = Readonly<Record<string, (data: Dataset) => CommandCase>>;

export type Options = Omit<CommandCase, 'commands'>;

export const UNORDERED: Options = { agreement: 'unordered' };
export const SAME_COUNT: Options = { agreement: 'count' };
export const ANY_SUCCESS: Options = { agreement: 'success' };
export const FAR_FUTURE_SECONDS = 4_000_000_000;

/** One call that handles a whole value or a batch. An argument `CURSOR` repeats it until the scan ends. */
export const once = (command: Command, options?: Options): CommandCase => ({
  commands: [command],
  ...options,
});

/** A pipeline of calls that each handle one element or one string. */
export const pipeline = (command: (i: number) => Command, options?: Options): CommandCase => ({
  commands: times(CALLS, command),
  ...options,
});

/** One command for each call of a `pipeline`. */
export const perCall = (command: (i: number) => string): string[] => times(CALLS, command);

/** The same case for several commands that take the same arguments. */
export const family = (names: string, make: (data: Dataset, name: string) => CommandCase): Cases =>
  Object.fromEntries(names.split(' ').map((name) => [name, (data: Dataset) => make(data, name)]));
