/**
 * An option spec is the single definition of an option. Its flag, environment variable, YAML key,
 * help text, reference entry and type are all derived from it.
 */

interface BaseSpec {
  /** Shown in `--help` and in the reference file. */
  readonly help: string;
  /**
   * Stored when the data directory is created. The node refuses to start with a different value.
   */
  readonly immutable?: true;
  /**
   * For tests, rare tuning and old data directories. Accepted like any other option, but omitted from
   * `--help`, the reference file and the public types, and outside the compatibility policy.
   */
  readonly hidden?: true;
  /** A cluster setting can override it. No valid value may stop a node or block the admin API. */
  readonly dynamic?: true;
  /** The name of a dynamic option in CONFIG GET and CONFIG SET. */
  readonly redisName?: string;
}

export type Unit = 'bytes' | 'bytes/s' | 'ms' | 'count';

export interface IntRange {
  readonly min: number;
  readonly max: number;
  /** Accepts 0 as well, which turns the feature off. */
  readonly zeroDisables?: true;
}

export interface IntSpec extends BaseSpec, IntRange {
  readonly type: 'int';
  readonly unit: Unit;
  /** An option whose default is `auto` also accepts that word. */
  readonly default: number | 'auto';
}

export interface BoolSpec extends BaseSpec {
  readonly type: 'bool';
  readonly default: boolean;
}

export interface EnumSpec extends BaseSpec {
  readonly type: 'enum';
  readonly values: readonly string[];
  readonly default: string;
}

/** A null default means unset; the help text must explain the resulting behavior. */
export interface TextSpec extends BaseSpec {
  readonly type: 'text' | 'path';
  readonly default: string | null;
}

/** host:port; port 0 lets the system choose. */
export interface AddressSpec extends BaseSpec {
  readonly type: 'address';
  readonly default: string | null;
  /** Accepts `off` to disable the listener. */
  readonly mayBeOff?: true;
}

/** Each listener has a `listen` and an `advertise` option. */
export const LISTENERS = ['Grpc', 'Redis', 'Http', 'Peer', 'RedisCluster', 'Sentinel'] as const;

/** The address value that disables a listener. */
export const OFF = 'off';

export type OptionSpec = IntSpec | BoolSpec | EnumSpec | TextSpec | AddressSpec;
export type OptionValue = string | number | boolean | null;

export type ValueOf<R extends OptionSpec> = R extends IntSpec
  ? number | Extract<R['default'], 'auto'>
  : R extends BoolSpec
    ? boolean
    : R extends EnumSpec
      ? R['values'][number]
      : R['default'] extends null
        ? string | null
        : string;

/** nodeId → node-id: the flag without its dashes. */
export function flagName(name: string): string {
  return name.replace(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`);
}

/** nodeId → RKV_NODE_ID. */
export function envVarName(name: string): string {
  return `RKV_${name.replace(/[A-Z]/g, (letter) => `_${letter}`).toUpperCase()}`;
}
