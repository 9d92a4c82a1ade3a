/** A node that its cluster has removed ends, and no later start of its directory takes part. */
import { RkvError } from '../../common/errors.js';
import type { Assembly } from './assembly.js';

export async function leaveForGood({ self, dataDir, failure }: Assembly): Promise<void> {
  // A write that fails now only means that the next start is told again.
  await dataDir.markRemoved().catch(() => undefined);
  const cluster = dataDir.identity.clusterId;
  failure.report(
    new RkvError('WRONG_IDENTITY', `node ${self} was removed from cluster ${cluster}`, {
      hint: 'its data directory can be deleted; a new one may join under a new id',
    }),
  );
}
