/**
 * Decides what `/readyz` and the gRPC health service report. An orchestrator stops the next node as
 * soon as this one is ready, so a restarted node must catch up first. Otherwise the remaining quorum
 * could not commit. Later lag is ignored, because the node can still forward requests.
 */

import type { ClusterStatus } from '../../api/status.js';
import { laggingNodes } from '../../api/status.js';
import type { ClusterContext } from '../../cluster/context.js';
import { isBeingReplaced } from '../../cluster/metadata/cluster-metadata.js';
import type { Timer } from '../../common/clock.js';
import type { Admin } from '../../server/admin.js';
import type { AccessControl } from '../../server/auth/access-control.js';

const POLL_MS = 500;
const STATUS_TIMEOUT_MS = 2000;

export class Readiness {
  readonly #cluster: ClusterContext;
  readonly #auth: AccessControl;
  readonly #admin: Admin;
  #state: 'catching-up' | 'caught-up' | 'stopping';
  #timer: Timer | null = null;

  /** @param isBootstrap - A node that has just created the cluster has missed nothing. */
  constructor(cluster: ClusterContext, auth: AccessControl, admin: Admin, isBootstrap: boolean) {
    this.#cluster = cluster;
    this.#auth = auth;
    this.#admin = admin;
    this.#state = isBootstrap ? 'caught-up' : 'catching-up';
  }

  get isReady(): boolean {
    return this.#state === 'caught-up' && this.#canServe;
  }

  /** Whether the node can route a request for any key. */
  get #canServe(): boolean {
    return (
      this.#auth.isReady &&
      this.#cluster.raftStore.heartbeats.quorumAlive &&
      this.#cluster.raftStore.clusterClock.trusted &&
      this.#admin.topology().shards.every(({ leader }) => leader !== null)
    );
  }

  start(): void {
    if (this.#state === 'catching-up') void this.#poll(null);
  }

  stop(): void {
    this.#state = 'stopping';
    this.#timer?.cancel();
  }

  async #poll(previous: ClusterStatus | null): Promise<void> {
    const { node, clock, meta, errors } = this.#cluster;
    // A replaced node does not lag, but its shards lack a voter until the job has finished.
    const current =
      this.#canServe && !isBeingReplaced(meta.metadata, node)
        ? await this.#admin
            .status(STATUS_TIMEOUT_MS)
            .catch((error) =>
              errors.tolerate('cannot check whether this node has caught up', error),
            )
        : null;
    if (this.#state === 'stopping') return;
    if (current !== null && !laggingNodes(current, previous).has(node)) this.#state = 'caught-up';
    else this.#timer = clock.after(POLL_MS, () => void this.#poll(current));
  }
}
