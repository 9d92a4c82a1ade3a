/** A node that its cluster has removed ends, and no later start of its directory takes part. */
import { RkvError } from '../../common/errors.js';
import type { NodeContext } from './assembly.js';

/** Shuts down a node that the cluster has removed, and marks its data directory as unusable. */
export async function failAsRemoved({ self, dataDir, failure }: NodeContext): Promise<void> {
  // If this write fails, the next start learns of the removal from its peers.
  await dataDir.markRemoved().catch(() => undefined);
  const cluster = dataDir.identity.clusterId;
  failure.report(
    new RkvError('WRONG_IDENTITY', `node ${self} was removed from cluster ${cluster}`, {
      hint: 'its data directory can be deleted; an empty one can join under a new ID',
    }),
  );
}
