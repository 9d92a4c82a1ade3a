/**
 * Periodically updates the cluster metadata with this node's disk, addresses and labels, and the
 * state of the shards it leads. On the metadata leader, it also reports unreachable nodes and
 * raises the cluster version.
 */

import { findNode, type NodeInfo } from '../../cluster/metadata/cluster-metadata.js';
import { commonVersion, isRegistered, nextVersion } from '../../cluster/metadata/nodes.js';
import type { Timer } from '../../common/clock.js';
import { RkvError } from '../../common/errors.js';
import { META_GROUP, nodeId } from '../../common/ids.js';
import { type Addresses, NO_ADDRESSES } from '../../common/status.js';
import { type FollowerParts, MetadataFollower } from './catalogue-follower.js';
import { RELEASE } from './release.js';
import { REPORT_TIMEOUT_MS, type ShardReportParts, ShardReports } from './shard-reports.js';
import { SPOKEN } from './versions.js';

const EVERY_MS = 1_000;
/** Longer than a restart takes. Unreachable nodes get no new replicas. */
const SILENT_MS = 10_000;
/** Retry quickly until registered, because clients cannot discover the node before that. */
const FIRST_MS = 50;

export type RegistrationParts = FollowerParts & ShardReportParts;

export class Registration {
  readonly #parts: RegistrationParts;
  readonly #follower: MetadataFollower;
  readonly #reports: ShardReports;
  #addresses = NO_ADDRESSES;
  /** The cluster version recorded in the data directory. */
  #version: number;
  #timer: Timer | null = null;
  #stopped = false;

  constructor(parts: RegistrationParts) {
    this.#parts = parts;
    this.#follower = new MetadataFollower(parts);
    this.#reports = new ShardReports(parts);
    this.#version = parts.assembly.dataDir.identity.format;
  }

  get addresses(): Addresses {
    return this.#addresses;
  }

  start(addresses: Addresses): void {
    this.#addresses = addresses;
    void this.#round();
  }

  stop(): void {
    this.#stopped = true;
    this.#timer?.cancel();
    this.#follower.stop();
    this.#reports.stop();
  }

  #facts(): NodeInfo {
    const { self, dataDir, nodeOptions } = this.#parts.assembly;
    return {
      id: self,
      diskId: dataDir.identity.diskId,
      addresses: this.#addresses,
      labels: nodeOptions.labels,
      release: RELEASE,
      versions: { min: this.#version, max: SPOKEN.max },
      ...(this.#parts.host.duties.spaceLow ? { nearlyFull: true } : {}),
    };
  }

  async #round(): Promise<void> {
    this.#follower.maybeRedial();
    await this.#markVersion();
    const registered = await this.#register();
    if (registered) await this.#reports.report();
    if (this.#parts.host.replicas.get(META_GROUP)?.isLeader === true) {
      await this.#reportSilent();
      await this.#raiseVersion();
    }
    if (this.#stopped) return;
    this.#timer = this.#parts.assembly.clock.after(
      registered ? EVERY_MS : FIRST_MS,
      () => void this.#round(),
    );
  }

  /**
   * Records the next cluster version in the data directory. The cluster upgrades once all nodes
   * have done so. Failures are retried each round, so a full disk only delays the upgrade.
   */
  async #markVersion(): Promise<void> {
    const { assembly, meta } = this.#parts;
    const version = Math.min(commonVersion(meta.metadata), SPOKEN.max);
    if (version <= this.#version) return;
    await assembly.dataDir.markVersion(version).then(
      () => {
        this.#version = version;
      },
      () => undefined,
    );
  }

  /** Returns whether this node's record is up to date. */
  async #register(): Promise<boolean> {
    const { assembly, meta, metaClient } = this.#parts;
    const facts = this.#facts();
    if (isRegistered(findNode(meta.metadata, assembly.self), facts)) return true;
    const command = { op: 'register-node', node: facts } as const;
    const reply = await metaClient.propose(command, REPORT_TIMEOUT_MS).catch(() => null);
    if (reply === null) return false;
    if (!reply.ok) {
      assembly.failure.report(new RkvError(reply.code, reply.message));
      return false;
    }
    return true;
  }

  async #reportSilent(): Promise<void> {
    const { host, meta, metaClient } = this.#parts;
    const { nodes: all, unreachableNodes } = meta.metadata;
    const nodes = all
      .map(({ id }) => id)
      .filter((id) => host.heartbeats.silentMs(nodeId(id)) > SILENT_MS);
    if (nodes.join() === unreachableNodes.join()) return;
    await metaClient
      .propose({ op: 'report-unreachable', nodes }, REPORT_TIMEOUT_MS)
      .catch(() => null);
  }

  /**
   * Completes a rolling upgrade. Only then may nodes propose entries that the old build cannot
   * read.
   */
  async #raiseVersion(): Promise<void> {
    const { meta, metaClient } = this.#parts;
    const version = nextVersion(meta.metadata);
    if (version === null) return;
    await metaClient.propose({ op: 'raise-version', version }, REPORT_TIMEOUT_MS).catch(() => null);
  }
}
