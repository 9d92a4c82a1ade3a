/**
 * Obtains a joining node's identity and initial metadata from cluster members, found through
 * `--join` or the seed addresses saved when it joined.
 */

import { commonVersion, formerReplicas } from '../../../cluster/metadata/nodes.js';
import type { NodeId } from '../../../common/ids.js';
import { META_GROUP, nodeId } from '../../../common/ids.js';
import type { Logger } from '../../../common/logging/logger.js';
import type { Environment } from '../environment.js';
import type { Admitted, Identity } from '../identity.js';
import { RELEASE } from '../release.js';
import type { NodeOptions } from '../types.js';
import { SPOKEN } from '../versions.js';
import { join, mustBeOfCluster, type Search } from './joining.js';
import type { Membership } from './words.js';

/** Used when a node that joined earlier restarts without `--join`. */
const DEFAULT_TIMEOUT_MS = 30_000;

interface Applicant {
  readonly diskId: string;
  readonly id: NodeId | null;
  readonly clusterId: string | null;
  readonly fresh: boolean;
}

export class Entrance {
  readonly #nodeOptions: NodeOptions;
  readonly #environment: Environment;
  readonly #logger: Logger;
  #member: Membership | null = null;

  constructor(nodeOptions: NodeOptions, environment: Environment, logger: Logger) {
    this.#nodeOptions = nodeOptions;
    this.#environment = environment;
    this.#logger = logger;
  }

  /** Registers an empty data directory as a new member. */
  async admit(diskId: string): Promise<Admitted> {
    const { options, join: wish } = this.#nodeOptions;
    const id = wish?.nodeId ?? null;
    await this.#environment.mustHavePorts?.(options);
    const member = await this.#ask([], { diskId, id, clusterId: options.clusterId, fresh: true });
    const { clusterId, node, hard, metadata } = member;
    const seeds = metadata.nodes.flatMap(({ id, addresses }) =>
      id === node || addresses.peer === null ? [] : [addresses.peer],
    );
    this.#member = member;
    const former = [[META_GROUP, member.former] as const, ...formerReplicas(metadata, node)];
    const format = commonVersion(metadata);
    return { format, clusterId, nodeId: nodeId(node), hard, seeds, former };
  }

  /** Fetches the metadata for a member that has no replica of the metadata group yet. */
  async member({ diskId, nodeId: id, clusterId, seeds }: Identity): Promise<Membership> {
    this.#member ??= await this.#ask(seeds ?? [], { diskId, id, clusterId, fresh: false });
    return this.#member;
  }

  /** @throws {RkvError} `WRONG_IDENTITY` if `--join` points to a different cluster. */
  async check({ clusterId }: Identity): Promise<void> {
    if (this.#nodeOptions.join !== null) await mustBeOfCluster(this.#search([]), clusterId);
  }

  #ask(seeds: readonly string[], { diskId, ...who }: Applicant): Promise<Membership> {
    const { labels, join: wish } = this.#nodeOptions;
    const node = { diskId, labels, release: RELEASE, versions: SPOKEN };
    return join(this.#search(seeds), { ask: 'join', ...who, hard: wish?.hard ?? {}, node });
  }

  #search(seeds: readonly string[]): Search {
    const { strangers, clock, random } = this.#environment;
    const { join: wish } = this.#nodeOptions;
    return {
      strangers,
      clock,
      random,
      logger: this.#logger,
      addresses: [...new Set([...(wish?.addresses ?? []), ...seeds])],
      timeoutMs: wish?.timeoutMs ?? DEFAULT_TIMEOUT_MS,
    };
  }
}
