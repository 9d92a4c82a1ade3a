/** Plans a run's faults up front. The same seed, duration and rates give the same schedule. */

import { RkvError } from '../../common/errors.js';
import { createPrng, type Prng } from '../../common/prng.js';
import { FAULT_KINDS, type FaultKind } from '../../launcher/fault-injector.js';
import type { Direction } from '../../launcher/proxies.js';

/** Faults per minute for each enabled kind. */
export type Rates = ReadonlyMap<FaultKind, number>;

/** Which links a network fault affects, given its target node and one of that node's peers. */
export const LINK_SHAPES = {
  all: () => true,
  isolate: ({ from, to }, node) => from === node || to === node,
  mute: ({ from }, node) => from === node,
  deaf: ({ to }, node) => to === node,
  pair: ({ from, to }, ...ends) => ends.includes(from) && ends.includes(to),
  'one-way': ({ from, to }, node, peer) => from === node && to === peer,
} satisfies Record<string, (link: Direction, node: number, peer: number) => boolean>;

const PARTITION_SHAPES = ['isolate', 'mute', 'deaf', 'pair', 'one-way'] as const;
export type PartitionShape = (typeof PARTITION_SHAPES)[number];

/** A `Fault` whose node or links have yet to be chosen. */
export type FaultSpec = { readonly forMs: number } & (
  | { readonly kind: 'kill' | 'pause' }
  | { readonly kind: 'partition'; readonly shape: PartitionShape; readonly clog: boolean }
  | { readonly kind: 'delay'; readonly shape: 'all' | 'isolate'; readonly delayMs: number }
  | { readonly kind: 'slow-disk'; readonly delayMs: number | null }
  | { readonly kind: 'clock'; readonly offsetMs: number }
);

export interface PlannedFault {
  readonly atMs: number;
  /** Selects the node. `index` is taken modulo the number of candidates. */
  readonly target: { readonly kind: 'node' | 'leader'; readonly index: number };
  /** Chooses the other end of a link. */
  readonly peerIndex: number;
  /** Whether the fault may briefly cost a shard its quorum. */
  readonly mayBreakQuorum: boolean;
  readonly spec: FaultSpec;
}

/** Lets the workload write some data before the first fault. */
const FIRST_AT_MS = 1_000;
/** The last fault ends at least this long before the run does. */
const COOLDOWN_MS = 500;
const MAX_QUORUM_LOSS_MS = 1_500;
const PRNG_RANGE = 2 ** 30;
/** Clock offsets, from barely noticeable to far beyond the slew limit. Applied in both directions. */
const OFFSETS_MS = [300, 2_000, 60_000, 3_600_000];

const fraction = (prng: Prng): number => prng.below(PRNG_RANGE) / PRNG_RANGE;
const between = (prng: Prng, from: number, to: number): number => from + prng.below(to - from + 1);
const oneIn = (prng: Prng, count: number): boolean => prng.below(count) === 0;

export function planFaults(seed: number, durationMs: number, rates: Rates): PlannedFault[] {
  const prng = createPrng(seed);
  const perMinute = [...rates.values()].reduce((sum, rate) => sum + rate, 0);
  const plan: PlannedFault[] = [];
  if (perMinute <= 0) return plan;
  // Gaps are uniform between 0.2 and 1.8 times the mean, so that even short runs get faults.
  for (let at = FIRST_AT_MS; ; at += ((0.2 + 1.6 * fraction(prng)) * 60_000) / perMinute) {
    const atMs = Math.round(at);
    const kind = weightedKind(rates, fraction(prng) * perMinute);
    const mayBreakQuorum = oneIn(prng, 8);
    const index = prng.below(PRNG_RANGE);
    const target = { kind: oneIn(prng, 2) ? 'leader' : 'node', index } as const;
    const peerIndex = prng.below(PRNG_RANGE);
    const spec = randomSpec(prng, kind);
    const maxMs = mayBreakQuorum ? MAX_QUORUM_LOSS_MS : Infinity;
    const forMs = Math.min(spec.forMs, maxMs, durationMs - COOLDOWN_MS - atMs);
    if (forMs < 100) return plan;
    plan.push({ atMs, target, peerIndex, mayBreakQuorum, spec: { ...spec, forMs } });
  }
}

/** @param point - From 0 up to the sum of the rates. */
function weightedKind(rates: Rates, point: number): FaultKind {
  let sum = 0;
  for (const [kind, rate] of rates) {
    sum += rate;
    if (point < sum) return kind;
  }
  throw new RangeError(`${point} exceeds the sum of the rates`);
}

/** Durations range from well below to well above the election timeout (1 to 2 s). */
function randomSpec(prng: Prng, kind: FaultKind): FaultSpec {
  switch (kind) {
    case 'kill':
      return { kind, forMs: between(prng, 100, 1_500) };
    case 'pause':
      return { kind, forMs: between(prng, 200, 3_000) };
    case 'partition': {
      const shape = PARTITION_SHAPES[prng.below(PARTITION_SHAPES.length)] as PartitionShape;
      return { kind, shape, clog: oneIn(prng, 3), forMs: between(prng, 500, 6_000) };
    }
    case 'delay': {
      const shape = oneIn(prng, 4) ? 'all' : 'isolate';
      const delayMs = shape === 'all' ? between(prng, 5, 60) : between(prng, 10, 800);
      return { kind, shape, delayMs, forMs: between(prng, 1_000, 5_000) };
    }
    case 'slow-disk': {
      const delayMs = oneIn(prng, 3) ? null : between(prng, 5, 300);
      return { kind, delayMs, forMs: between(prng, 500, 4_000) };
    }
    case 'clock': {
      const size = OFFSETS_MS[prng.below(OFFSETS_MS.length)] as number;
      return { kind, offsetMs: oneIn(prng, 2) ? -size : size, forMs: between(prng, 1_000, 8_000) };
    }
  }
}

/** Default total of faults per minute, across all kinds. */
const DEFAULT_PER_MINUTE = 30;
const MAX_PER_MINUTE = 600;
/** Faults that require `cluster up --proxied`. */
const NEEDS_PROXIES: readonly FaultKind[] = ['partition', 'delay', 'slow-disk', 'clock'];
const NEEDS_PEERS: readonly FaultKind[] = ['partition', 'delay'];
/** An in-memory node loses its data when killed, and has no disk to slow down. */
const NEEDS_DISK: readonly FaultKind[] = ['kill', 'slow-disk'];

export interface ClusterCapabilities {
  readonly proxied: boolean;
  readonly nodes: number;
  /** Whether the nodes use the memory engine. */
  readonly inMemory: boolean;
  /** Whether the system can suspend a process. Default: true. */
  readonly canSuspend?: boolean;
  readonly cluster: string;
}

/** Parses `kill=10` into a fault kind and a rate per minute. Throws `USAGE`. */
export function parseRate(text: string): readonly [FaultKind, number] {
  const [, name, digits] = /^([a-z-]+)=(\d+(?:\.\d+)?)$/.exec(text) ?? [];
  const kind = FAULT_KINDS.find((candidate) => candidate === name);
  const rate = Number(digits);
  if (kind === undefined || !(rate > 0 && rate <= MAX_PER_MINUTE)) {
    throw new RkvError(
      'USAGE',
      `Invalid --rate '${text}': expected KIND=PER_MINUTE, where KIND is one of ` +
        `${FAULT_KINDS.join(', ')}`,
      { hint: `For example, --rate kill=10. The maximum is ${MAX_PER_MINUTE}.` },
    );
  }
  return [kind, rate];
}

/**
 * Returns rates for the requested fault kinds, or for all supported kinds if none was requested.
 *
 * @throws {RkvError} `USAGE` if the cluster does not support a requested kind.
 */
export function resolveRates(
  requestedKinds: readonly FaultKind[],
  explicitRates: Rates,
  capabilities: ClusterCapabilities,
): Rates {
  const named = FAULT_KINDS.filter(
    (kind) => requestedKinds.includes(kind) || explicitRates.has(kind),
  );
  const kinds = (named.length > 0 ? named : FAULT_KINDS).filter((kind) => {
    const error = checkSupported(kind, capabilities);
    if (error !== null && named.length > 0) throw error;
    return error === null;
  });
  const defaultRate = DEFAULT_PER_MINUTE / kinds.length;
  return new Map(kinds.map((kind) => [kind, explicitRates.get(kind) ?? defaultRate]));
}

function checkSupported(kind: FaultKind, capabilities: ClusterCapabilities): RkvError | null {
  const { proxied, nodes, inMemory, cluster } = capabilities;
  const subject = `--${kind}: cluster '${cluster}'`;
  if (kind === 'pause' && capabilities.canSuspend === false)
    return new RkvError('USAGE', '--pause: a node cannot be paused on Windows');
  if (NEEDS_PROXIES.includes(kind) && !proxied)
    return new RkvError('USAGE', `${subject} is not proxied`, {
      hint: `rkv cluster down --name ${cluster}, then up --proxied --name ${cluster}`,
    });
  if (NEEDS_PEERS.includes(kind) && nodes < 2)
    return new RkvError('USAGE', `${subject} has only one node`);
  if (NEEDS_DISK.includes(kind) && inMemory)
    return new RkvError('USAGE', `${subject} is in memory only`);
  return null;
}
