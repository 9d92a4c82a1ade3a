/**
 * Names of elements. Members (hash fields) are ordered by a 40-bit position, then by their bytes, so
 * that a position fits in an HSCAN cursor.
 *
 * The position is a 24-bit hash of all but the member's last two bytes, followed by those two.
 * Members that are numbered consecutively are therefore neighbors, and adding them touches few pages.
 */
import { MAX_MEMBER_BYTES } from '../../api/limits.js';
import type { ReplyPacker } from '../../api/packed-reply.js';
import { type ByteKey, fromByteKey, getLatin1, toByteKey } from '../../common/bytes.js';
import { crc32 } from '../../common/checksum.js';
import { decodeUint, encodeUint, getUint32, mix32, putUint32 } from '../../common/integers.js';
import type { EpochMs } from '../../common/time.js';
import { MAX_INLINE_NAME_BYTES } from '../../storage/tree/cells.js';
import type { ByteSpan } from '../../storage/tree/element-view.js';
import { MEMBER_TOO_LARGE } from '../handler/errors.js';

const POSITION_BYTES = 5;
const POSITIONS = 256 ** POSITION_BYTES;
const SUFFIX_BYTES = 2;
const EXPIRY_BYTES = 8;

/** Members come first, so their ranks in the tree start at 0. */
export const MEMBERS_FROM: ByteKey = '\0';
export const MEMBERS_TO: ByteKey = '\x01';
export const EXPIRY_INDEX_FROM: ByteKey = '\x01';

/** The lower bound of members at this position. 2^40 and above map to the end of the range. */
export const positionName = (position: number): ByteKey =>
  position >= POSITIONS ? MEMBERS_TO : MEMBERS_FROM + encodeUint(position, POSITION_BYTES);

/** Holds the name of a short member, which then takes one string instead of a concatenation. */
const scratch = Buffer.alloc(256);

export function memberName(member: Uint8Array): ByteKey {
  const suffixAt = member.length - SUFFIX_BYTES;
  // FNV-1a, or for a large member the native CRC-32, which is many times faster.
  let hash = 0x811c9dc5 | 0;
  if (member.length > MAX_INLINE_NAME_BYTES) hash = crc32(member.subarray(0, suffixAt)) | 0;
  else
    for (let i = 0; i < suffixAt; i++) hash = Math.imul(hash ^ (member[i] as number), 0x01000193);
  putUint32(scratch, 0, mix32(hash) >>> 8);
  scratch[4] = suffixAt < 0 ? 0 : (member[suffixAt] as number);
  scratch[5] = member.length === 0 ? 0 : (member[suffixAt + 1] as number);
  const start = 1 + POSITION_BYTES;
  if (start + member.length > scratch.length)
    return getLatin1(scratch, 0, start) + toByteKey(member);
  scratch.set(member, start);
  return getLatin1(scratch, 0, start + member.length);
}

/** Call before storing a member. A script or RESTORE can exceed the limit on a client's arguments. */
export function checkMemberName(name: ByteKey): void {
  if (name.length > 1 + POSITION_BYTES + MAX_MEMBER_BYTES) throw MEMBER_TOO_LARGE;
}

export const memberText = (name: ByteKey): ByteKey => name.slice(1 + POSITION_BYTES);

export const decodeMember = (name: ByteKey): Buffer => fromByteKey(memberText(name));

export const memberInSpan = (name: ByteSpan): Uint8Array => name.toBytes(1 + POSITION_BYTES);

export const packMember = ({ bytes, start, end }: ByteSpan, out: ReplyPacker): void =>
  out.bulk(bytes, start + 1 + POSITION_BYTES, end);

export const packNamedMember = ({ name }: { readonly name: ByteKey }, out: ReplyPacker): void =>
  out.text(memberText(name));

export const memberTextInSpan = ({ bytes, start, end }: ByteSpan): ByteKey =>
  getLatin1(bytes, start + 1 + POSITION_BYTES, end);

export const positionInSpan = ({ bytes, start }: ByteSpan): number =>
  256 * getUint32(bytes, start + 1) + (bytes[start + POSITION_BYTES] as number);

/** The name of a member's expiry index element, which has no value and sorts by expiry. */
export const expiryIndexName = (expiresAt: EpochMs, member: ByteKey): ByteKey =>
  EXPIRY_INDEX_FROM + encodeUint(expiresAt, EXPIRY_BYTES) + member;

export const expiryIndexMember = (name: ByteKey): ByteKey => name.slice(1 + EXPIRY_BYTES);

/** The part of an index element's name that `expiryIndexTime` needs. */
export const EXPIRY_PREFIX_BYTES = 1 + EXPIRY_BYTES;

export const expiryIndexTime = (name: ByteKey): EpochMs =>
  decodeUint(name, 1, EXPIRY_BYTES) as EpochMs;
