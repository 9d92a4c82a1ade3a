/** The resolved options of a node. */

import type { OptionValue, ValueOf } from './option-spec.js';
import { OPTION_NAMES, type OPTION_SPECS, type OptionName, optionSpec } from './specs.js';
import { GIB, MIB } from './units.js';

type OptionValues = { readonly [Name in OptionName]: ValueOf<(typeof OPTION_SPECS)[Name]> };

export type Options = OptionValues & Readonly<ReturnType<typeof deriveLimits>>;

const TICK_MS = 50;

/** A tenth of the election timeout, so that a few lost heartbeats do not start an election. */
const heartbeatMsFor = (electionMs: number): number =>
  TICK_MS * Math.max(1, Math.floor(electionMs / 10 / TICK_MS));

/**
 * The limits that are not configurable, because they follow from the options or from each other.
 * The simulator replaces them with tiny ones.
 */
export function deriveLimits(options: OptionValues) {
  const maxAppendBytes = MIB;
  const movableShardBytes = 5 * GIB;
  return {
    /** The interval of Raft's logical clock. */
    tickMs: TICK_MS,
    heartbeatMs: heartbeatMsFor(options.electionMs),
    /** Idle time after which a Raft group quiesces and relies on node heartbeats. */
    quiesceMs: 5000,
    /** The size of a batched Raft entry. A larger command gets its own entry. */
    maxBatchBytes: maxAppendBytes / 4,
    /** The entries in one append message. A larger entry is sent alone. */
    maxAppendBytes,
    /** Unacknowledged append messages per follower. */
    maxInflightMessages: 256,
    /** Unacknowledged bytes per peer. The limits of the other write queues are multiples of it. */
    maxInflightBytes: 8 * maxAppendBytes,
    /** The size of a WAL frame, which bounds how long one shard's writes can delay another's. */
    frameBytes: Math.min(MIB, Math.floor(options.segmentBytes / 4)),
    /** A shard of this size moves in about five minutes. The lowest limit of `splitBytes: auto`. */
    movableShardBytes,
    /**
     * The Raft log that a node retains for lagging followers. It outlasts the snapshot of a shard of
     * the same size, unless writes outpace the copy.
     */
    snapshotLogBytes: movableShardBytes,
    /**
     * Writes stall when this many bytes of changes accumulate during a flush. Twice the sum of this
     * and a memtable must fit in `LOSS_DETECTION_WINDOW_BYTES`, or a lost batch could go undetected.
     */
    writeStallBytes: Math.min(16 * MIB, 4 * options.flushBytes),
    /** The size of a LevelDB memtable. Up to two exist at a time. */
    levelWriteBufferBytes: 8 * MIB,
  };
}

type PublicOptionName = {
  [Name in OptionName]: (typeof OPTION_SPECS)[Name] extends { hidden: true } ? never : Name;
}[OptionName];

/** The options in configs/reference.yaml, in bytes and milliseconds. `undefined` is the default. */
export type ServerOptions = { readonly [Name in PublicOptionName]?: Options[Name] | undefined };

/** Not configurable: changing these would require rewriting every stored key. */
const FORMAT_CONSTANTS = { slots: 16_384, buckets: 256, keyFormat: 1 } as const;

export type ImmutableOptions = Readonly<Record<string, OptionValue>>;

/** Returns the defaults with `overrides` applied. Neither validates them nor derives limits. */
export function defaultOptions(overrides: Partial<Options> = {}): Options {
  const entries = OPTION_NAMES.map((name) => [name, optionSpec(name).default]);
  const values: OptionValues = Object.fromEntries(entries);
  return { ...values, ...deriveLimits(values), ...overrides };
}

/** Returns the options that are fixed when a data directory is created. */
export function immutableOptions(options: Options): ImmutableOptions {
  const immutable: Record<string, OptionValue> = { ...FORMAT_CONSTANTS };
  for (const name of OPTION_NAMES) {
    if (optionSpec(name).immutable === true) immutable[name] = options[name];
  }
  return immutable;
}

/**
 * Takes the node ID and immutable options from an existing data directory unless they are set
 * explicitly, so that `serve --data-dir DIR` is enough to restart a node.
 */
export function inheritStoredOptions(
  options: Options,
  isExplicit: (name: OptionName) => boolean,
  stored: { readonly nodeId: number; readonly immutableOptions: ImmutableOptions },
): Options {
  const merged: Record<string, OptionValue> = { ...options };
  if (!isExplicit('nodeId')) merged.nodeId = stored.nodeId;
  for (const name of OPTION_NAMES) {
    const value = stored.immutableOptions[name];
    if (value !== undefined && !isExplicit(name)) merged[name] = value;
  }
  return merged as unknown as Options;
}
