/**
 * Binary encoding of a shard descriptor, used in the store, in snapshot headers and in WAL snapshot
 * records. Each container has its own CRC; the decoder validates lengths, ranges and enums.
 */

import { crc32 } from '../../../common/checksum.js';
import { RkvError } from '../../../common/errors.js';
import { epochMs } from '../../../common/time.js';
import type {
  BucketRange,
  Descriptor,
  Member,
  MergeState,
  Span,
} from '../../../shard/descriptor.js';
import { epoch, revision } from '../../../shard/ids.js';
import {
  byte,
  decode,
  encode,
  flag,
  layout,
  list,
  oneOf,
  struct,
  uint,
  union,
} from '../../layout.js';

const DESCRIPTOR_VERSION = 1;

const VERSION = uint<number>((version) => {
  if (version !== DESCRIPTOR_VERSION) throw new RangeError(`unknown format version ${version}`);
  return version;
});

const BOUNDS = struct<BucketRange>({ first: byte, last: byte });

export const BUCKET_RANGE = layout(BOUNDS.write, (reader) => {
  const range = BOUNDS.read(reader);
  if (range.first > range.last) throw new RangeError('invalid bucket range');
  return range;
});

export const ENTRY_ID = struct<Descriptor['applied']>({ index: uint(), term: uint() });

const ROLE = oneOf('role', [null, 'voter', 'learner']);

/** The order of the kinds and of their fields is persisted. Only append. */
const MERGE_STATE = union<MergeState, 'kind'>('kind', {
  none: { attempt: uint() },
  held: { attempt: uint(), partner: uint() },
  frozen: { attempt: uint(), partner: uint(), at: ENTRY_ID },
});

/** The fields that a replica's digest covers. */
const DIGESTED_FIELDS = {
  range: BUCKET_RANGE,
  rangeEpoch: uint(epoch),
  membersEpoch: uint(epoch),
  revision: uint(revision),
  clusterTime: uint(epochMs),
  mergeState: MERGE_STATE,
};
const DIGESTED = struct<Pick<Descriptor, keyof typeof DIGESTED_FIELDS>>(DIGESTED_FIELDS);

export const descriptorChecksum = (descriptor: Descriptor): number =>
  crc32(encode(DIGESTED, descriptor));

const DESCRIPTOR = struct<Descriptor>({
  formatVersion: VERSION,
  shard: uint(),
  replica: uint(),
  nextReplica: uint(),
  ...DIGESTED_FIELDS,
  spans: list(struct<Span>({ range: BUCKET_RANGE, storagePrefix: uint() })),
  members: list(
    struct<Member>({ replica: uint(), node: uint(), role: ROLE, outgoing: ROLE, demoted: flag }),
  ),
  autoLeave: flag,
  applied: ENTRY_ID,
  sessionHorizon: uint(),
  state: oneOf('state', ['live', 'installing', 'quarantined']),
});

export const encodeDescriptor = (descriptor: Descriptor): Buffer => encode(DESCRIPTOR, descriptor);

/** @throws {RkvError} `CORRUPT` if the encoding is malformed or has another format version. */
export function decodeDescriptor(encoded: Uint8Array): Descriptor {
  try {
    return decode(DESCRIPTOR, encoded);
  } catch (error) {
    // The container's checksum was valid, so the likely cause is another format, not damage.
    throw new RkvError(
      'CORRUPT',
      `cannot decode a replica descriptor: ${(error as Error).message}; another version of rkv may have written it`,
    );
  }
}
