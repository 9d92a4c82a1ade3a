/**
 * A chunked string: a tree with an element for each chunk, named by the chunk's number. Bytes that no
 * element covers are zero, so a sparse bitmap takes little space.
 */
import { applyPatches, type ByteKey, EMPTY_BYTES, type Patch } from '../../common/bytes.js';
import { decodeUint, encodeUint } from '../../common/integers.js';
import type { Element } from './page.js';
import type { Tree } from './tree.js';

export const CHUNK_BYTES = 1024;
const NAME_BYTES = 3;

/** The name of the chunk that holds a byte. */
const chunkName = (offset: number): ByteKey =>
  encodeUint(Math.floor(offset / CHUNK_BYTES), NAME_BYTES);

export const toSegment = ({ name, value }: Element): Patch => ({
  offset: decodeUint(name, 0, NAME_BYTES) * CHUNK_BYTES,
  bytes: value,
});

/** The part of a segment within the bytes `start <= offset < end`. It may be empty. */
export const clipSegment = ({ offset, bytes }: Patch, start: number, end: number): Patch => ({
  offset: Math.max(offset, start),
  bytes: bytes.subarray(Math.max(start - offset, 0), Math.max(end - offset, 0)),
});

/** Iterates over the stored chunks that overlap the non-empty range `start <= offset < end`. */
export function* readSegments(tree: Tree, start: number, end: number): Generator<Patch, void> {
  const [first, last] = [chunkName(start), chunkName(end - 1)];
  if (first === last) {
    const value = tree.get(first);
    if (value !== null) yield toSegment({ name: first, value });
  } else
    for (const chunk of tree.select(tree.rank(first), tree.rank(`${last}\0`)))
      yield toSegment(chunk);
}

/** Returns the bytes `start <= offset < end` of a string, given the segments that overlap them. */
export function joinSegments(segments: Iterable<Patch>, start: number, end: number): Buffer {
  const joined = Buffer.alloc(end - start);
  for (const segment of segments) {
    const { offset, bytes } = clipSegment(segment, start, end);
    if (bytes.length > 0) joined.set(bytes, offset - start);
  }
  return joined;
}

/** Yields the chunks that a patch changes, with their new contents. Null deletes a chunk. */
export function* patchChunks(
  tree: Tree,
  patch: Patch,
): Generator<{ name: ByteKey; exists: boolean; value: Uint8Array | null }, void> {
  const end = patch.offset + patch.bytes.length;
  for (let start = patch.offset - (patch.offset % CHUNK_BYTES); start < end; start += CHUNK_BYTES) {
    const name = chunkName(start);
    const stored = tree.get(name);
    const old = stored ?? EMPTY_BYTES;
    const { offset, bytes } = clipSegment(patch, start, start + CHUNK_BYTES);
    // A copy would share its slab of Node's buffer pool with the tree's garbage, and keep that alive.
    const patched =
      bytes.length === CHUNK_BYTES ? bytes : applyPatches(old, [{ offset: offset - start, bytes }]);
    let length = patched.length;
    while (length > 0 && patched[length - 1] === 0) length--;
    const value = patched.subarray(0, length);
    if (Buffer.compare(value, old) !== 0)
      yield { name, exists: stored !== null, value: length === 0 ? null : value };
  }
}
