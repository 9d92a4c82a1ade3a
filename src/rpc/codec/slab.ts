/**
 * Slab allocator for received entry payloads. A decoded field is a view that pins the whole gRPC
 * message, and possibly a shared buffer pool, while the log cache retains payloads for a long time.
 * In a slab, a payload pins only others with a similar lifetime.
 */
const SLAB_BYTES = 64 * 1024;
/** Larger payloads get their own allocation. This also bounds the waste per slab. */
const LARGE_BYTES = 8 * 1024;

let slab = Buffer.allocUnsafeSlow(SLAB_BYTES);
let used = 0;

/** Copies `bytes` into memory that is never reused. */
export function copyToSlab(bytes: Uint8Array): Buffer {
  const { length } = bytes;
  if (length > LARGE_BYTES) {
    const copy = Buffer.allocUnsafeSlow(length);
    copy.set(bytes);
    return copy;
  }
  if (length > SLAB_BYTES - used) {
    slab = Buffer.allocUnsafeSlow(SLAB_BYTES);
    used = 0;
  }
  const copy = slab.subarray(used, used + length);
  copy.set(bytes);
  used += length;
  return copy;
}
