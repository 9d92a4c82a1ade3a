/** The identity files of a simulated data directory, which persist across restarts. */

import { INITIAL_CLUSTER_VERSION } from '../../../src/api/cluster-versions.js';
import type { DataDir, DataDirOptions } from '../../../src/cluster/membership/data-dir.js';
import {
  decodeIdentity,
  encodeIdentity,
  type Identity,
  type PeerBoot,
} from '../../../src/cluster/membership/identity-file.js';
import { sleep } from '../../../src/common/clock.js';
import type { NodeId } from '../../../src/shard/ids.js';
import type { Process } from '../world/process.js';
import type { Disk } from './disk.js';

export class SimDataDir {
  readonly #disk: Disk;
  /** Distinguishes this directory's IDs from those of the node's earlier disks. */
  readonly #idSuffix: string;
  #identity: Identity | null = null;
  #peers = new Map<NodeId, PeerBoot>();
  #syncedFrame = 0;

  constructor(disk: Disk, idSuffix = '') {
    this.#disk = disk;
    this.#idSuffix = idSuffix;
  }

  /**
   * Replaces the directory with a copy taken before the last boot and since started in a cloned
   * cluster.
   */
  restoreFromClone(): void {
    if (this.#identity === null) return;
    const [, ...boots] = this.#identity.boots;
    this.#identity = { ...this.#identity, boots: ['elsewhere', ...boots] };
    for (const [peer, boot] of this.#peers) {
      this.#peers.set(peer, { ...boot, bootId: `elsewhere-${peer}` });
    }
  }

  /** The durable identity. */
  get identity(): Identity | null {
    return this.#identity;
  }

  /** The durable record of a peer. */
  peerBoot(peer: NodeId): PeerBoot | null {
    return this.#peers.get(peer) ?? null;
  }

  /** Copies the files. Returns a function that puts the copy back. */
  snapshot(): () => void {
    const identity = this.#identity;
    const peers = new Map(this.#peers);
    const syncedFrame = this.#syncedFrame;
    return () => {
      this.#syncedFrame = syncedFrame;
      this.#identity = identity;
      this.#peers = peers;
    };
  }

  async open(request: DataDirOptions, process: Process): Promise<DataDir> {
    // Decoding refuses the versions that a real node refuses.
    const before =
      this.#identity && decodeIdentity(Buffer.from(encodeIdentity(this.#identity)), 'node.json');
    const diskId = `disk-${request.nodeId}${this.#idSuffix}`;
    const initial = {
      clusterVersion: INITIAL_CLUSTER_VERSION,
      clusterId: request.clusterId ?? request.freshClusterId ?? 'sim',
      nodeId: request.nodeId,
      bootstrapped: false,
      immutableOptions: request.immutableOptions,
    };
    const joined = before === null ? await request.join?.(diskId) : undefined;
    const bootCount = (before?.bootCount ?? 0) + 1;
    const processId = `boot-${request.nodeId}${this.#idSuffix}-${process.boot}`;
    // A process boots again after it has found its store damaged.
    const bootId = before?.boots[0] === processId ? `${processId}-again` : processId;
    const identity: Identity = {
      ...(joined === undefined ? initial : { ...joined, bootstrapped: true }),
      ...before,
      diskId,
      bootCount,
      boots: [bootId, ...(before?.boots ?? [])],
    };
    if (before === null) {
      await this.#diskOperation(process);
      this.#identity = identity;
    }
    let current = identity;
    // The in-memory copy. Changes become durable one disk operation later.
    const peers = new Map(this.#peers);
    const change = async (changes: Partial<Identity>): Promise<void> => {
      await this.#diskOperation(process);
      current = { ...current, ...changes };
      this.#identity = current;
    };
    return {
      get identity() {
        return current;
      },
      fresh: before === null,
      bootId,
      persistBoot: async (changes = {}) => {
        if (before !== null) await change(changes);
      },
      peerBoot: (peer) => peers.get(peer) ?? null,
      syncedFrame: this.#syncedFrame,
      recordPeerBoot: async (peer, boot, frame = 0) => {
        const isNewBoot = peers.get(peer)?.bootId !== boot.bootId;
        peers.set(peer, boot);
        // Periodic saves draw no random latency, so their interval does not change what a seed does.
        await (isNewBoot ? this.#diskOperation(process) : sleep(process, 1));
        this.#peers = new Map(peers);
        if (frame > 0) this.#syncedFrame = frame;
      },
      update: change,
      release: async () => undefined,
    };
  }

  /** Like `open`, without counting a boot. */
  openOffline(process: Process): Pick<DataDir, 'identity' | 'peerBoot' | 'update'> {
    const identity = { ...this.#identity! };
    return {
      identity,
      peerBoot: (peer) => this.#peers.get(peer) ?? null,
      update: async (changes) => {
        await this.#diskOperation(process);
        this.#identity = { ...Object.assign(identity, changes) };
      },
    };
  }

  #diskOperation(process: Process): Promise<void> {
    return new Promise((resolve) => {
      if (process.tryEffect()) this.#disk.submit(process, 'disk identity', resolve);
    });
  }
}
