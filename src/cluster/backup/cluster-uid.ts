/** Creates the cluster's UID. See docs/internals/backup.md#the-cluster-uid. */
import { UID_CLUSTER_VERSION } from '../../api/cluster-versions.js';
import { asBuffer } from '../../common/bytes.js';
import { RkvError } from '../../common/errors.js';
import type { ClusterContext } from '../context.js';
import type { ClusterMetadata } from '../metadata/cluster-metadata.js';
import { readLatestMetadata } from '../metadata/linearizable-read.js';

interface Deps extends ClusterContext {
  readonly randomBytes: (length: number) => Uint8Array;
}

const UID_BYTES = 16;

/**
 * Gives the cluster a UID unless it has one, or its version is too low.
 *
 * @param latest - From a linearizable read.
 * @returns Metadata that is at least as recent, with the UID that won.
 * @throws {RkvError} `NO_LEADER` or `NOT_READY`. The call may be repeated.
 */
export async function withUid(
  deps: Deps,
  latest: ClusterMetadata,
  timeoutMs: number,
): Promise<ClusterMetadata> {
  const version = Math.max(latest.clusterVersion, deps.meta.clusterVersion);
  if (latest.uid !== undefined || version < UID_CLUSTER_VERSION) return latest;
  const uid = asBuffer(deps.randomBytes(UID_BYTES)).toString('hex');
  await deps.metaClient.propose({ op: 'set-uid', uid }, timeoutMs).catch((cause: unknown) => {
    throw new RkvError('NOT_READY', "the metadata group did not confirm the cluster's UID", {
      cause,
    });
  });
  return readLatestMetadata(deps, timeoutMs);
}
