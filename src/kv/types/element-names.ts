/**
 * Names of element records. Members (hash fields) are ordered by a 32-bit hash code, then by their
 * bytes. A position therefore fits in an HSCAN cursor, and seeking to a random number finds a
 * random member.
 */
import type { ByteKey } from '../../common/bytes.js';
import { toByteKey } from '../../common/bytes.js';
import { crc32 } from '../../common/checksum.js';
import type { EpochMs } from '../../common/ids.js';

/** One type byte and a 4-byte hash code. */
const MEMBER_PREFIX = 5;
/** One type byte and an 8-byte expiry. */
const EXPIRY_PREFIX = 9;
const TWO_32 = 2 ** 32;

export const MEMBERS_FROM: ByteKey = '\0';
export const MEMBERS_TO: ByteKey = '\x01';
export const EXPIRY_INDEX_FROM: ByteKey = '\x01';
export const EXPIRY_INDEX_TO: ByteKey = '\x02';

const char = (byte: number): string => String.fromCharCode(byte & 0xff);
const uint32 = (n: number): string => char(n >>> 24) + char(n >>> 16) + char(n >>> 8) + char(n);

/** CRC-32 followed by the MurmurHash3 finalizer (A. Appleby), which scatters similar CRCs. */
export function memberHash(member: Uint8Array): number {
  let h = crc32(member);
  h = Math.imul(h ^ (h >>> 16), 0x85ebca6b);
  h = Math.imul(h ^ (h >>> 13), 0xc2b2ae35);
  return (h ^ (h >>> 16)) >>> 0;
}

/** The lower bound of members with this hash code. 2^32 and above map to the end of the range. */
export const memberPosition = (hash: number): ByteKey =>
  hash >= TWO_32 ? MEMBERS_TO : MEMBERS_FROM + uint32(hash);

export const memberName = (member: Uint8Array): ByteKey =>
  memberPosition(memberHash(member)) + toByteKey(member);

export const decodeMember = (name: ByteKey): Buffer =>
  Buffer.from(name.slice(MEMBER_PREFIX), 'latin1');

export function decodeHashCode(name: ByteKey): number {
  let hash = 0;
  for (let offset = 1; offset < MEMBER_PREFIX; offset++)
    hash = hash * 256 + name.charCodeAt(offset);
  return hash;
}

/** The name of a member's expiry index record, which has no payload and sorts by expiry. */
export const expiryIndexName = (expiresAt: EpochMs, member: ByteKey): ByteKey =>
  EXPIRY_INDEX_FROM + uint32(Math.floor(expiresAt / TWO_32)) + uint32(expiresAt >>> 0) + member;

export const expiryIndexMember = (name: ByteKey): ByteKey => name.slice(EXPIRY_PREFIX);

export function expiryIndexTime(name: ByteKey): EpochMs {
  let expiresAt = 0;
  for (let offset = 1; offset < EXPIRY_PREFIX; offset++)
    expiresAt = expiresAt * 256 + name.charCodeAt(offset);
  return expiresAt as EpochMs;
}
