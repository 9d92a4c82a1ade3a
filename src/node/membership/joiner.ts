/**
 * The new node's side of a join. It obtains its identity and initial metadata from cluster members,
 * found through `--join` or the seed addresses saved when it joined.
 *
 * A crash at any step is safe: the identity is persisted before use (data-dir.ts), and the same disk
 * always gets the same node ID.
 */

import { SUPPORTED_VERSIONS } from '../../api/cluster-versions.js';
import type { AssignedIdentity } from '../../cluster/membership/data-dir.js';
import type { Identity } from '../../cluster/membership/identity-file.js';
import {
  type DiskStatus,
  type JoinRequest,
  type JoinResponse,
  type MemberRequest,
  type Membership,
  parseJoinResponse,
} from '../../cluster/membership/join-protocol.js';
import { commonVersion, formerReplicas } from '../../cluster/metadata/nodes.js';
import { Backoff } from '../../common/backoff.js';
import { sleep } from '../../common/clock.js';
import { ERRORS, RkvError, toRkvError } from '../../common/errors.js';
import type { Logger } from '../../common/logging/logger.js';
import { RELEASE } from '../../config/release.js';
import { findPeerAuthError } from '../../rpc/transport/peer-auth.js';
import { META_GROUP, nodeId } from '../../shard/ids.js';
import type { Environment } from '../environment.js';
import { JOIN_TIMEOUT_MS, type NodeOptions } from '../types.js';
import { identityRequiresAuth } from './credentials.js';

const CALL_TIMEOUT_MS = 3_000;
const BACKOFF = new Backoff(100, 3_000);
/** A few seconds of retries, since a restarted member refuses plaintext until it has caught up. */
const MAX_AUTH_REFUSALS = 6;
/** The check only guards against misconfiguration, so it must not delay startup for long. */
const CLUSTER_CHECK_TIMEOUT_MS = 1_000;

export class Joiner {
  readonly #nodeOptions: NodeOptions;
  readonly #environment: Environment;
  readonly #logger: Logger;
  #membership: Membership | null = null;

  constructor(nodeOptions: NodeOptions, environment: Environment, logger: Logger) {
    this.#nodeOptions = nodeOptions;
    this.#environment = environment;
    this.#logger = logger;
  }

  /** Registers an empty data directory as a new member. */
  async joinAsNewNode(diskId: string): Promise<AssignedIdentity> {
    const { options, join } = this.#nodeOptions;
    const id = join?.nodeId ?? null;
    await this.#environment.checkPortsAvailable?.(options);
    const request = { id, clusterId: options.clusterId, fresh: true };
    const membership = await this.#join(null, diskId, request);
    const { clusterId, node, immutableOptions, metadata } = membership;
    const seeds = metadata.nodes.flatMap(({ id, addresses }) =>
      id === node || addresses.peer === null ? [] : [addresses.peer],
    );
    this.#membership = membership;
    const former = [
      [META_GROUP, membership.formerMetaReplica] as const,
      ...formerReplicas(metadata, node),
    ];
    const clusterVersion = commonVersion(metadata);
    // A cluster admits any newer node, so this node is a member by now.
    if (clusterVersion < SUPPORTED_VERSIONS.min) {
      throw new RkvError(
        'CONFLICT',
        `the cluster is at version ${clusterVersion}, but this rkv supports versions from ${SUPPORTED_VERSIONS.min}`,
        {
          hint: `run 'rkv node remove ${node}'; to move to this release, run 'rkv backup create' with the cluster's own release, then 'rkv backup restore' on a new cluster`,
        },
      );
    }
    return { clusterVersion, clusterId, nodeId: nodeId(node), immutableOptions, seeds, former };
  }

  /**
   * Fetches the metadata for a member that has no copy of it.
   *
   * @param rebuild - The logs in the WAL. If given, the answer approves a rebuild of the store, unless
   *   it has a `rebuildBlocker`.
   */
  async fetchMembership(
    identity: Identity,
    rebuild?: Pick<MemberRequest, 'rebuild' | 'hardStates'>,
  ): Promise<Membership> {
    const { diskId, nodeId: id, clusterId } = identity;
    const request = { id, clusterId, fresh: false, ...rebuild };
    this.#membership ??= await this.#join(identity, diskId, request);
    return this.#membership;
  }

  /** The addresses of other members that are known without the store. */
  knownPeers({ nodeId: self, peerAddresses = [], seeds = [] }: Identity): readonly string[] {
    const listed = [...(this.#nodeOptions.bootstrap ?? [])].filter(([id]) => id !== self);
    return [...peerAddresses, ...seeds, ...listed.map(([, address]) => address)];
  }

  /**
   * Checks that `--join` points to the data directory's cluster. Unreachable seeds are ignored,
   * because the whole cluster may be starting.
   *
   * @throws {RkvError} `WRONG_IDENTITY` if every seed that responds is in a different cluster.
   */
  async verifyCluster(identity: Identity): Promise<void> {
    const { clusterId } = identity;
    const { join, ordinal } = this.#nodeOptions;
    if (join === null || ordinal !== undefined) return;
    const deadline = this.#environment.clock.monotonic() + CLUSTER_CHECK_TIMEOUT_MS;
    const calls = this.#callSeeds(join.addresses, { kind: 'cluster' }, deadline, identity);
    let mismatch: string | null = null;
    for await (const { endpoint, response } of calls) {
      if (typeof response === 'string' || response.kind !== 'cluster') continue;
      const { cluster } = response;
      if (cluster.clusterId === clusterId) return;
      mismatch ??= `${endpoint} belongs to cluster ${cluster.clusterId} ('${cluster.clusterName}')`;
    }
    if (mismatch === null) return;
    const message = `the data directory belongs to cluster ${clusterId}, but ${mismatch}`;
    throw new RkvError('WRONG_IDENTITY', message, {
      hint: 'join with a new data directory, or leave out --join',
    });
  }

  /**
   * Asks all seeds at once for the cluster's view of the directory, and returns the first answer.
   * Null if no member can tell, or this node has no ordinal.
   */
  async fetchDiskStatus(stored: Identity | null): Promise<DiskStatus | null> {
    const { ordinal, options, join } = this.#nodeOptions;
    if (ordinal === undefined) return null;
    const disk = stored && {
      clusterId: stored.clusterId,
      nodeId: stored.nodeId,
      diskId: stored.diskId,
    };
    const request = { kind: 'disk', clusterName: options.clusterName, ordinal, disk } as const;
    const deadline = this.#environment.clock.monotonic() + CALL_TIMEOUT_MS;
    const answers = [...new Set(join?.addresses)].map(async (address) => {
      for await (const { response } of this.#callSeeds([address], request, deadline, stored)) {
        if (typeof response !== 'string' && response.kind === 'disk') return response.status;
      }
      throw new RkvError('UNREACHABLE', `${address} did not answer`);
    });
    return Promise.any(answers).catch(() => null);
  }

  /**
   * Tries every seed, with backoff, until one admits the node.
   *
   * @throws {RkvError} The cluster's non-retryable rejection, `UNAUTHENTICATED`, or `NOT_READY` on timeout.
   */
  async #join(
    identity: Identity | null,
    diskId: string,
    fields: Pick<MemberRequest, 'id' | 'clusterId' | 'fresh' | 'rebuild' | 'hardStates'>,
  ): Promise<Membership> {
    const { labels, ordinal, options, join } = this.#nodeOptions;
    const { clock, random } = this.#environment;
    const request: MemberRequest = {
      kind: 'join',
      ...fields,
      ...(ordinal !== undefined && fields.fresh ? { clusterName: options.clusterName } : {}),
      ...(options.holdClusterVersion ? { holdsVersion: true } : {}),
      immutableOptions: join?.immutableOptions ?? {},
      node: { diskId, labels, release: RELEASE, versions: SUPPORTED_VERSIONS },
    };
    const seeds = [...(join?.addresses ?? []), ...(identity ? this.knownPeers(identity) : [])];
    const timeoutMs = join?.timeoutMs ?? JOIN_TIMEOUT_MS;
    const deadline = clock.monotonic() + timeoutMs;
    let refusals = 0;
    for (let failures = 0; ; failures++) {
      const reasons: string[] = [];
      let unapproved: Membership | null = null;
      for await (const { endpoint, response } of this.#callSeeds(
        seeds,
        request,
        deadline,
        identity,
      )) {
        if (typeof response === 'string') reasons.push(response);
        else if (response.kind === 'member') {
          if (response.member.rebuildBlocker === undefined) return response.member;
          // Another seed may reach more nodes.
          unapproved = response.member;
        } else if (response.kind === 'refused') {
          const { code, message } = response;
          if (ERRORS[code].retryable) reasons.push(`${endpoint}: ${message}`);
          else throw new RkvError(code, `${endpoint} rejected the join request: ${message}`);
        }
      }
      if (unapproved !== null) return unapproved;
      const isRefused = reasons.length > 0 && reasons.every((text) => findPeerAuthError(text));
      refusals = isRefused ? refusals + 1 : 0;
      if (refusals === MAX_AUTH_REFUSALS) {
        throw new RkvError('UNAUTHENTICATED', `could not join a cluster: ${reasons.join('; ')}`, {
          hint: 'start every node, the running ones first, with the same --peer-secret-file',
        });
      }
      const pause = BACKOFF.equalJitterMs(failures, { below: random });
      if (clock.monotonic() + pause >= deadline) {
        const message = `could not join a cluster within ${timeoutMs} ms: ${reasons.join('; ')}`;
        const hint =
          '--join takes peer addresses of running nodes: see `peer` in rkv status -o json';
        throw new RkvError('NOT_READY', message, { hint });
      }
      this.#logger.info({ reasons }, 'could not join the cluster yet; retrying');
      await sleep(clock, pause);
    }
  }

  /** Calls each resolved address of each seed, in order. A string response describes a failure. */
  async *#callSeeds(
    seeds: readonly string[],
    request: JoinRequest,
    deadline: number,
    identity: Identity | null,
  ): AsyncGenerator<{ readonly endpoint: string; readonly response: JoinResponse | string }> {
    const { preJoin, clock, tls, peerAuth } = this.#environment;
    const security =
      tls?.certificates ?? peerAuth?.dialer(identityRequiresAuth(identity, this.#environment));
    const remainingMs = (): number => Math.min(CALL_TIMEOUT_MS, deadline - clock.monotonic());
    for (const address of new Set(seeds)) {
      if (remainingMs() <= 0) return;
      const endpoints = await preJoin.resolve(address, remainingMs());
      if (endpoints.length === 0) yield { endpoint: address, response: `${address}: no such host` };
      for (const endpoint of endpoints) {
        if (remainingMs() <= 0) return;
        const response = await preJoin.call(endpoint, request, remainingMs(), security).then(
          (body) => parseJoinResponse(body) ?? `${endpoint} does not use the rkv join protocol`,
          (thrown: unknown) => toRkvError(thrown).message,
        );
        yield { endpoint, response };
      }
    }
  }
}
