/** What replicas tell each other to find out whether they hold the same. */
import { crc32 } from '../../common/checksum.js';
import { putUint56, UINT56_BYTES } from '../../common/integers.js';
import type { Descriptor } from '../../common/shard/descriptor.js';
import { mergeStateFields } from './descriptor-codec.js';

/**
 * Thirteen hex digits: sum of the CRCs of all heads and meta rows; eight: CRC of the facts beside
 * them that every replica must share. Session records are left out: their replies follow from the
 * rows, and their lifetime in memory is not the same on every replica.
 */
export function formatDigest(descriptor: Descriptor, recordDigest: number): string {
  const { revision, clusterTime, rangeEpoch, membersEpoch, range } = descriptor;
  const numbers = [revision, clusterTime, rangeEpoch, membersEpoch, range.first, range.last];
  numbers.push(...mergeStateFields(descriptor.pact));
  const encoded = Buffer.alloc(numbers.length * UINT56_BYTES);
  for (const [i, number] of numbers.entries()) putUint56(encoded, i * UINT56_BYTES, number);
  return recordDigest.toString(16).padStart(13, '0') + crc32(encoded).toString(16).padStart(8, '0');
}
