/** Determines fault kinds and rates from the flags and the cluster's capabilities. */
import { RkvError } from '../../common/errors.js';
import { FAULT_KINDS, type FaultKind } from '../../launcher/fault-types.js';
import type { Rates } from './types.js';

/** Default total of faults per minute, across all kinds. */
export const DEFAULT_PER_MINUTE = 30;
export const MAX_PER_MINUTE = 600;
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
  explicitRates: ReadonlyMap<FaultKind, number>,
  capabilities: ClusterCapabilities,
): Rates {
  const named = FAULT_KINDS.filter(
    (kind) => requestedKinds.includes(kind) || explicitRates.has(kind),
  );
  for (const kind of named) requireSupported(kind, capabilities);
  const kinds =
    named.length > 0 ? named : FAULT_KINDS.filter((kind) => !unsupportedReason(kind, capabilities));
  const defaultRate = DEFAULT_PER_MINUTE / kinds.length;
  return new Map(kinds.map((kind) => [kind, explicitRates.get(kind) ?? defaultRate]));
}

function unsupportedReason(kind: FaultKind, capabilities: ClusterCapabilities): string | null {
  const { proxied, nodes, inMemory, cluster } = capabilities;
  if (NEEDS_PROXIES.includes(kind) && !proxied) return `cluster '${cluster}' is not proxied`;
  if (NEEDS_PEERS.includes(kind) && nodes < 2) return `cluster '${cluster}' has only one node`;
  if (NEEDS_DISK.includes(kind) && inMemory) return `cluster '${cluster}' is in memory only`;
  return null;
}

function requireSupported(kind: FaultKind, capabilities: ClusterCapabilities): void {
  const reason = unsupportedReason(kind, capabilities);
  if (reason === null) return;
  const { cluster, proxied } = capabilities;
  throw new RkvError('USAGE', `--${kind}: ${reason}`, {
    ...(NEEDS_PROXIES.includes(kind) && !proxied
      ? { hint: `rkv cluster down --name ${cluster}, then up --proxied --name ${cluster}` }
      : {}),
  });
}
