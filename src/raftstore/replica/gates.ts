/** Entries that concern the node as a whole: others of its replicas have a part in them. */
import type { Descriptor } from '../../common/shard/descriptor.js';
import { isCommitMerge, isSplit } from '../../rpc/codec/entry/codec.js';
import type { ApplierDeps } from './applier.js';
import type { ReplicaHost } from './types.js';

export const gatesOf = (
  host: Pick<ReplicaHost, 'beforeSplit' | 'mustWait'>,
  descriptor: () => Descriptor,
): Pick<ApplierDeps, 'before' | 'mustWait'> => ({
  mustWait: (entry) =>
    entry.kind === 'normal' && isCommitMerge(entry.bytes) && host.mustWait(descriptor(), entry),
  prepare: (entry) =>
    entry.kind === 'normal' && isSplit(entry.bytes)
      ? host.beforeSplit(descriptor(), entry)
      : undefined,
});
