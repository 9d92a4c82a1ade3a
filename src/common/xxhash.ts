import { createRequire } from 'node:module';

// Terminating a worker thread while it imports a CommonJS module, as when a long command is canceled
// early, risks aborting the process (nodejs/node#63323). `require` is safe.
const { xxh3 }: typeof import('@node-rs/xxhash') = createRequire(import.meta.url)(
  '@node-rs/xxhash',
);

/**
 * Returns the 64-bit XXH3 hash of `bytes`, with the default seed.
 *
 * @see https://github.com/Cyan4973/xxHash/blob/dev/doc/xxhash_spec.md
 */
export const xxh3Hash64 = (bytes: Uint8Array): bigint => xxh3.xxh64(bytes);
