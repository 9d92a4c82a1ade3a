/**
 * Decides whether the members can authenticate each other. If they began to require that and could not,
 * every group would lose its quorum at once.
 *
 * @see docs/internals/peer-authentication.md
 */
import { PEER_AUTH_CLUSTER_VERSION } from '../../api/cluster-versions.js';
import {
  type ClusterMetadata,
  conflict,
  type NodeRecord,
  type Rejection,
  reject,
} from './cluster-metadata.js';

/** Stands for a node certificate in `NodeRecord.peerCredentials`. */
export const CERTIFICATE = 'certificate';

export const PEER_SECRET_REMEDY =
  'create a secret with `openssl rand -hex 32`, and restart each node with a copy of it as --peer-secret-file';

/** A lost node returns only by joining, which checks its credential. */
export const currentMembers = ({ nodes }: ClusterMetadata): NodeRecord[] =>
  nodes.filter(({ lifecycle }) => lifecycle !== 'lost');

/** A founding node has no disk until it registers, and a node that has joined has no address. */
export const hasRegistered = ({ diskId, addresses }: NodeRecord): boolean =>
  diskId !== null && addresses.peer !== null;

/** The members that lack the most widespread credential. Empty if all share one, or there is only one member. */
export function nodesWithoutSharedCredential(metadata: ClusterMetadata): NodeRecord[] {
  const members = currentMembers(metadata);
  if (members.length === 1) return [];
  let fewest = members;
  for (const credential of new Set(members.flatMap((node) => node.peerCredentials ?? []))) {
    const lacking = members.filter((node) => !node.peerCredentials?.includes(credential));
    if (lacking.length < fewest.length) fewest = lacking;
  }
  return fewest;
}

/** The members that would accept plaintext after a restart, for all they know of the others. */
function nodesExpectingPlaintext(metadata: ClusterMetadata): NodeRecord[] {
  const members = currentMembers(metadata);
  return members.length === 1 ? [] : members.filter((node) => !node.expectsPeerAuth);
}

/** Whether the cluster must stay below the version that would make its nodes refuse each other. */
export const awaitsPeerCredentials = (metadata: ClusterMetadata): boolean =>
  metadata.clusterVersion < PEER_AUTH_CLUSTER_VERSION &&
  metadata.users !== undefined &&
  checkFirstUser(metadata) !== null;

/** Returns why the cluster cannot have its first user yet, or null. */
export function checkFirstUser(metadata: ClusterMetadata): Rejection | null {
  const lacking = nodesWithoutSharedCredential(metadata);
  const awaited = lacking.length > 0 ? lacking : nodesExpectingPlaintext(metadata);
  const [first] = awaited;
  if (first === undefined) return null;
  const ids = lacking.filter(hasRegistered).map(({ id }) => id);
  const down = awaited.find(({ id }) => metadata.unreachableNodes.includes(id));
  const ifGone = down
    ? `; if node ${down.id} is gone for good, run 'rkv node remove ${down.id}'`
    : '';
  if (lacking.length === 0) {
    const message = `node ${(down ?? first).id} has yet to learn that all nodes share a peer secret; start it if it is down${ifGone}`;
    return reject('NOT_READY', message);
  }
  if (ids.length === 0)
    return reject('NOT_READY', `node ${first.id} has not finished its first start${ifGone}`);
  const subject = ids.length === 1 ? `node ${ids[0]} has` : `nodes ${ids.join(', ')} have`;
  return conflict(
    `the first user needs nodes that authenticate each other, but ${subject} neither TLS nor a peer secret that all nodes share; ${PEER_SECRET_REMEDY}${ifGone}`,
  );
}
