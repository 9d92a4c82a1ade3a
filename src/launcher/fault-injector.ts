/**
 * Injects faults into a local cluster using signals, the network proxies and IPC requests. It runs
 * in the supervisor, so faults expire even if the client dies. When faults overlap, a link gets the
 * most severe one and a disk or clock gets the newest.
 */

import { raceTimeout } from '../common/abort.js';
import { RkvError } from '../common/errors.js';
import { HAS_POSIX_SIGNALS } from '../common/platform.js';
import { type FaultHits, NO_FAULTS, type NodeFaults } from '../config/launcher-ipc.js';
import type { Child } from './child.js';
import { type Direction, type LinkMode, PASS, type Proxies } from './proxies.js';
import type { SupervisedNode } from './supervised-node.js';

export const FAULT_KINDS = ['kill', 'pause', 'partition', 'delay', 'slow-disk', 'clock'] as const;
export type FaultKind = (typeof FAULT_KINDS)[number];

/** Every fault expires after `forMs`, even if the client that requested it has exited. */
export type Fault = { readonly forMs: number } & (
  | { readonly kind: 'kill'; readonly node: number }
  | { readonly kind: 'pause'; readonly node: number }
  /**
   * With `clog`, traffic is held until the fault ends. Otherwise it is dropped, breaking
   * connections.
   */
  | { readonly kind: 'partition'; readonly links: readonly Direction[]; readonly clog: boolean }
  | { readonly kind: 'delay'; readonly links: readonly Direction[]; readonly delayMs: number }
  /** A null `delayMs` blocks all writes and syncs until the fault ends. */
  | { readonly kind: 'slow-disk'; readonly node: number; readonly delayMs: number | null }
  /** Fails the next write or sync, which makes the node exit. */
  | { readonly kind: 'disk-error'; readonly node: number }
  | { readonly kind: 'clock'; readonly node: number; readonly offsetMs: number }
);

export interface FaultOutcome {
  /**
   * Number of processes, network chunks, disk operations or clock reads affected. Zero means the
   * fault had no effect.
   */
  readonly hits: number;
}

const MAX_FAULT_MS = 10 * 60_000;

/** How long a kill fault waits for the node to come back up. */
const RESTART_TIMEOUT_MS = 20_000;
/** The link modes, from the least severe to the most. */
const BY_SEVERITY: readonly LinkMode['kind'][] = ['pass', 'delay', 'stall', 'drop'];
const severity = ({ kind }: LinkMode): number => BY_SEVERITY.indexOf(kind);

type LinkFault = Extract<Fault, { readonly kind: 'partition' | 'delay' }>;
type NodeFault = Extract<Fault, { readonly kind: 'slow-disk' | 'disk-error' | 'clock' }>;

/** The part of the supervisor that fault injection needs. */
interface FaultableCluster {
  getNode(id: number): SupervisedNode;
  /** Null if the cluster is not proxied. */
  readonly proxies: Proxies | null;
}

export class FaultInjector {
  readonly #cluster: FaultableCluster;
  /** The active faults, oldest first, each with a function that ends it. */
  readonly #active = new Map<Fault, () => void>();
  /** The process of each active pause fault. */
  readonly #paused = new Map<Fault, Child>();

  constructor(cluster: FaultableCluster) {
    this.#cluster = cluster;
  }

  /** Resolves when the fault ends. Rejects with `USAGE` if the cluster does not support it. */
  async inject(fault: Fault): Promise<FaultOutcome> {
    if (!(fault.forMs >= 0 && fault.forMs <= MAX_FAULT_MS)) {
      throw new RkvError(
        'USAGE',
        `fault duration must be from 0 to ${MAX_FAULT_MS} ms, not ${fault.forMs}`,
      );
    }
    switch (fault.kind) {
      case 'kill':
        return { hits: await this.#kill(fault) };
      case 'pause':
        return { hits: await this.#pause(fault) };
      case 'partition':
      case 'delay':
        return { hits: await this.#injectLinkFault(fault) };
      case 'slow-disk':
      case 'disk-error':
      case 'clock':
        return { hits: await this.#injectNodeFault(fault) };
    }
  }

  /** Ends all faults now. */
  heal(): void {
    for (const end of this.#active.values()) end();
  }

  /** Marks the fault active (synchronously) and resolves when it expires or is healed. */
  #activate(fault: Fault): Promise<void> {
    return new Promise((resolve) => {
      const end = (): void => {
        clearTimeout(timer);
        this.#active.delete(fault);
        resolve();
      };
      const timer = setTimeout(end, fault.forMs);
      this.#active.set(fault, end);
    });
  }

  async #kill(fault: Extract<Fault, { kind: 'kill' }>): Promise<number> {
    const node = this.#cluster.getNode(fault.node);
    if (currentState(node) !== 'up') return 0;
    await node.kill('SIGKILL', false);
    await this.#activate(fault);
    // Another request may have restarted the node or stopped the cluster.
    if (currentState(node) !== 'down') return 1;
    try {
      node.start();
      await raceTimeout(node.whenUp(), RESTART_TIMEOUT_MS, () => undefined);
    } catch {
      // The failure is recorded in the node's state.
    }
    return 1;
  }

  async #pause(fault: Extract<Fault, { kind: 'pause' }>): Promise<number> {
    if (!HAS_POSIX_SIGNALS) throw new RkvError('USAGE', 'a node cannot be paused on Windows');
    const { state } = this.#cluster.getNode(fault.node);
    if (state.kind !== 'up') return 0;
    const { child } = state;
    this.#paused.set(fault, child);
    child.signal('SIGSTOP');
    await this.#activate(fault);
    this.#paused.delete(fault);
    // Compare processes, not nodes: the node may have been restarted and paused again.
    if (![...this.#paused.values()].includes(child)) child.signal('SIGCONT');
    return 1;
  }

  async #injectLinkFault(fault: LinkFault): Promise<number> {
    const proxies = this.#requireProxies();
    const checkNode = (id: number): void => void this.#cluster.getNode(id);
    for (const { from, to } of fault.links) [from, to].forEach(checkNode);
    const hits = (): number => fault.links.reduce((sum, link) => sum + proxies.hitCount(link), 0);
    const before = hits();
    const expired = this.#activate(fault);
    for (const link of fault.links) this.#updateLinkMode(proxies, link);
    await expired;
    for (const link of fault.links) this.#updateLinkMode(proxies, link);
    return hits() - before;
  }

  /** Applies the most severe active fault for this direction. */
  #updateLinkMode(proxies: Proxies, direction: Direction): void {
    let worst = PASS;
    const affected = ({ from, to }: Direction): boolean =>
      from === direction.from && to === direction.to;
    for (const fault of this.#active.keys()) {
      if (fault.kind !== 'partition' && fault.kind !== 'delay') continue;
      const mode = toLinkMode(fault);
      if (fault.links.some(affected) && severity(mode) > severity(worst)) worst = mode;
    }
    proxies.setMode(direction, worst);
  }

  async #injectNodeFault(fault: NodeFault): Promise<number> {
    this.#requireProxies();
    const node = this.#cluster.getNode(fault.node);
    const { child } = node;
    if (node.state.kind !== 'up' || child === null) return 0;
    const sendFaults = (): Promise<FaultHits> =>
      child.setFaults(this.#activeNodeFaults(fault.node));
    const none: FaultHits = { disk: 0, clock: 0 };
    const expired = this.#activate(fault);
    const before = await sendFaults().catch(() => none);
    await expired;
    // This fails if the process has exited, which also clears its faults.
    const after = await sendFaults().catch(() => null);
    if (after === null) return fault.kind === 'disk-error' ? 1 : 0;
    return fault.kind === 'clock' ? after.clock - before.clock : after.disk - before.disk;
  }

  /** Combines a node's active disk and clock faults; the newest of each wins. */
  #activeNodeFaults(id: number): NodeFaults {
    let { disk, clockOffsetMs } = NO_FAULTS;
    for (const fault of this.#active.keys()) {
      if (!('node' in fault) || fault.node !== id) continue;
      if (fault.kind === 'clock') clockOffsetMs = fault.offsetMs;
      else if (fault.kind === 'disk-error') disk = { kind: 'error' };
      else if (fault.kind === 'slow-disk') {
        const { delayMs } = fault;
        disk = delayMs === null ? { kind: 'hang' } : { kind: 'slow', delayMs };
      }
    }
    return { disk, clockOffsetMs };
  }

  #requireProxies(): Proxies {
    if (this.#cluster.proxies !== null) return this.#cluster.proxies;
    const message = 'cannot inject network, disk or clock faults: the cluster is not proxied';
    throw new RkvError('USAGE', message, {
      hint: 'rkv cluster down, then rkv cluster up --proxied',
    });
  }
}

const currentState = (node: SupervisedNode): SupervisedNode['state']['kind'] => node.state.kind;

function toLinkMode(fault: LinkFault): LinkMode {
  if (fault.kind === 'delay') return { kind: 'delay', ms: fault.delayMs };
  return { kind: fault.clog ? 'stall' : 'drop' };
}
