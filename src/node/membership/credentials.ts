/** This node's peer credentials, as far as they are known without the cluster metadata. */
import type { Identity } from '../../cluster/membership/identity-file.js';
import { CERTIFICATE } from '../../cluster/metadata/peer-credentials.js';
import type { Environment } from '../environment.js';

/** What this node can prove to its peers, as it registers it in the metadata. */
export const peerCredentials = ({ tls, peerAuth }: Environment): readonly string[] =>
  tls === undefined ? (peerAuth?.keyIds ?? []) : [CERTIFICATE];

/**
 * Whether a data directory requires authentication before its metadata has been read.
 *
 * @param identity - Null for an empty directory.
 */
export function identityRequiresAuth(identity: Identity | null, environment: Environment): boolean {
  if (identity?.requiresPeerAuth) return true;
  // A node records `seeds` when it joins, and `peerAddresses` once it has the metadata.
  const isJoining = identity?.seeds !== undefined && identity.peerAddresses === undefined;
  return (!identity?.bootstrapped || isJoining) && peerCredentials(environment).length > 0;
}
