/** What replicas tell each other to find out whether they hold the same. */
import { crc32 } from '../../common/checksum.js';
import { putUint56, UINT56_BYTES } from '../../common/integers.js';
import type { Descriptor } from '../../common/shard/descriptor.js';
import { mergeStateFields } from './descriptor-codec.js';

/**
 * Formats the digest that replicas compare to detect divergence: 13 hex digits for the sum of the
 * record CRCs, then 8 for the CRC of the replicated descriptor fields. Session records are excluded
 * because their lifetime in memory differs between replicas.
 */
function formatDigest(descriptor: Descriptor, recordDigest: number): string {
  const { revision, clusterTime, rangeEpoch, membersEpoch, range } = descriptor;
  const numbers = [revision, clusterTime, rangeEpoch, membersEpoch, range.first, range.last];
  numbers.push(...mergeStateFields(descriptor.mergeState));
  const encoded = Buffer.alloc(numbers.length * UINT56_BYTES);
  for (const [i, number] of numbers.entries()) putUint56(encoded, i * UINT56_BYTES, number);
  return recordDigest.toString(16).padStart(13, '0') + crc32(encoded).toString(16).padStart(8, '0');
}
