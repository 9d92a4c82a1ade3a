/**
 * Decides when this node requires its peers to prove the secret, and whether it may have missed the
 * first user. With TLS, the peer port always requires a certificate.
 *
 * @see docs/internals/peer-authentication.md
 */
import { PEER_AUTH_CLUSTER_VERSION } from '../../api/cluster-versions.js';
import { type ClusterMetadata, findNode } from '../../cluster/metadata/cluster-metadata.js';
import type { MetadataState } from '../../cluster/metadata/metadata-state.js';
import {
  currentMembers,
  hasRegistered,
  PEER_SECRET_REMEDY,
} from '../../cluster/metadata/peer-credentials.js';
import { RkvError } from '../../common/errors.js';
import type { NodeContext } from '../context.js';
import { peerCredentials } from './credentials.js';

export class PeerAuthPolicy {
  readonly #context: NodeContext;
  readonly #meta: MetadataState;
  readonly #credentials: readonly string[];
  #isConfirmedOpen = false;
  /** Until this is set, the local metadata may predate this node's registration of `expectsPeerAuth`. */
  #knowsOwnFlag = false;
  /** The durable value of `Identity.sharedPeerCredentials`. */
  #recordedCredentials: readonly string[];
  /** The cluster has users and enforces authentication. Neither can be undone, so this stays true. */
  #knowsUsers: boolean;

  constructor(context: NodeContext, meta: MetadataState) {
    this.#context = context;
    this.#meta = meta;
    this.#credentials = peerCredentials(context.environment);
    this.#knowsUsers = context.dataDir.identity.requiresPeerAuth === true;
    this.#recordedCredentials = context.dataDir.identity.sharedPeerCredentials ?? [];
  }

  /**
   * Call before the peer port opens.
   *
   * @throws {RkvError} `USAGE` if the node could never serve, for lack of a credential.
   */
  async start(): Promise<void> {
    const { dataDir, adminPassword } = this.#context;
    const { bootstrapped, hadPeerCredential } = dataDir.identity;
    this.#meta.watch((metadata) => this.onMetadata(metadata));
    if (this.#credentials.length > 0) {
      // This must be durable before the node registers, which allows a first user.
      if (!hadPeerCredential) await dataDir.update({ hadPeerCredential: true });
      return;
    }
    // This node has told the others that they may start to require a credential.
    const hasAgreed =
      this.#recordedCredentials.length > 0 &&
      dataDir.identity.clusterVersion >= PEER_AUTH_CLUSTER_VERSION &&
      this.#meta.metadata.users !== undefined;
    const needsCredential =
      this.#knowsUsers || hasAgreed || (adminPassword !== null && !bootstrapped);
    if (needsCredential && currentMembers(this.#meta.metadata).length > 1) {
      const message = 'a cluster with users and several nodes needs TLS or --peer-secret-file';
      const hint = bootstrapped ? 'give this node the same file as the others' : PEER_SECRET_REMEDY;
      throw new RkvError('USAGE', message, { hint });
    }
  }

  /**
   * Whether the other nodes could have created the first user while this node was down. From version 15,
   * that needs a credential on every member, so a node that has never had one rules it out. Older
   * builds create users without that check.
   */
  get mayHaveMissedUsers(): boolean {
    return (
      this.#meta.clusterVersion < PEER_AUTH_CLUSTER_VERSION ||
      this.#context.dataDir.identity.hadPeerCredential === true
    );
  }

  /**
   * Returns what to register as `expectsPeerAuth`, once the identity file backs it. The cluster relies
   * on the registered flag, so the file is emptied only once current metadata shows it withdrawn.
   */
  async recordSharedCredentials(): Promise<boolean> {
    const { self, dataDir } = this.#context;
    const shared = this.#sharedCredentials;
    const isRegistered = findNode(this.#meta.metadata, self)?.expectsPeerAuth === true;
    this.#knowsOwnFlag ||= isRegistered;
    const isWithdrawn = this.#knowsOwnFlag && !isRegistered;
    if ((shared.length > 0 || isWithdrawn) && shared.join() !== this.#recordedCredentials.join()) {
      // A failed write is retried at the next call.
      await dataDir.update({ sharedPeerCredentials: shared }).then(
        () => {
          this.#recordedCredentials = shared;
        },
        () => undefined,
      );
      this.onMetadata(this.#meta.metadata);
    }
    return shared.some((credential) => this.#recordedCredentials.includes(credential));
  }

  /** Call with the result of a linearizable read. */
  onLatestMetadata(latest: ClusterMetadata): void {
    this.#knowsOwnFlag ||= !findNode(latest, this.#context.self)?.expectsPeerAuth;
    if (latest.users === undefined) this.#isConfirmedOpen = true;
    this.onMetadata(latest);
  }

  /** Call with each version of the metadata that this node sees, its own or a peer's. */
  onMetadata({ users, clusterVersion }: ClusterMetadata): void {
    const { dataDir, environment } = this.#context;
    const isEnforced =
      Math.max(clusterVersion, this.#meta.clusterVersion) >= PEER_AUTH_CLUSTER_VERSION;
    if (isEnforced && users !== undefined && !this.#knowsUsers) {
      this.#knowsUsers = true;
      // If this write fails, the next start finds the users in the metadata, and writes again.
      dataDir.update({ requiresPeerAuth: true }).catch(() => undefined);
    }
    // Node 3 was down when the first user was created, and restarts with metadata that has none. Until it
    // catches up, any process could pose as a member and fetch its data. So it assumes users, unless
    // that would cut it off from a member that has no secret. Its metadata may also lack the last
    // registrations and the rise of the version, but the cluster waits for the identity file to have both.
    const mayBeEnforced =
      isEnforced || dataDir.identity.clusterVersion >= PEER_AUTH_CLUSTER_VERSION;
    const isShared = this.#credentials.some((each) => this.#recordedCredentials.includes(each));
    const assumesUsers = mayBeEnforced && !this.#isConfirmedOpen && isShared;
    // A founding node would otherwise form its cluster with any process that answers at a listed address.
    const isFounding = !dataDir.identity.bootstrapped && this.#credentials.length > 0;
    environment.peerAuth?.setRequired(this.#knowsUsers || assumesUsers || isFounding);
  }

  /** The credentials of this node that all registered members have too. */
  get #sharedCredentials(): string[] {
    const others = currentMembers(this.#meta.metadata).filter(
      (node) => node.id !== this.#context.self && hasRegistered(node),
    );
    return this.#credentials.filter((credential) =>
      others.every((node) => node.peerCredentials?.includes(credential)),
    );
  }
}
