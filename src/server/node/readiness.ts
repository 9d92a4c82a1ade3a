/**
 * Decides what `/readyz` and the gRPC health service report. An orchestrator stops the next node as
 * soon as this one is ready, so a restarted node must catch up first. Otherwise the remaining quorum
 * could not commit. Later lag is ignored, because the node can still forward requests.
 */
import { laggingNodes } from '../../common/catch-up.js';
import type { Clock, Timer } from '../../common/clock.js';
import type { ClusterStatus } from '../../common/status.js';

const POLL_MS = 500;
const STATUS_TIMEOUT_MS = 2000;

export interface ReadinessDeps {
  readonly node: number;
  readonly clock: Clock;
  /** A node that has just created the cluster has missed nothing. */
  readonly isBootstrap: boolean;
  /** Whether the node can route a request for any key. */
  readonly canServe: () => boolean;
  readonly status: (timeoutMs: number) => Promise<ClusterStatus>;
}

export class Readiness {
  readonly #deps: ReadinessDeps;
  #state: 'catching-up' | 'caught-up' | 'stopping';
  #timer: Timer | null = null;

  constructor(deps: ReadinessDeps) {
    this.#deps = deps;
    this.#state = deps.isBootstrap ? 'caught-up' : 'catching-up';
  }

  get isReady(): boolean {
    return this.#state === 'caught-up' && this.#deps.canServe();
  }

  start(): void {
    if (this.#state === 'catching-up') void this.#poll(null);
  }

  stop(): void {
    this.#state = 'stopping';
    this.#timer?.cancel();
  }

  async #poll(previous: ClusterStatus | null): Promise<void> {
    const { node, clock, canServe, status } = this.#deps;
    const current = canServe() ? await status(STATUS_TIMEOUT_MS).catch(() => null) : null;
    if (this.#state === 'stopping') return;
    if (current !== null && !laggingNodes(current, previous).has(node)) this.#state = 'caught-up';
    else this.#timer = clock.after(POLL_MS, () => void this.#poll(current));
  }
}
