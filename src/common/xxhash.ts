import { createRequire } from 'node:module';

// Some releases of Node.js 24 abort the process if a worker thread is terminated while it imports a
// CommonJS module (nodejs/node#63323), as when a long command is canceled early. `require` is safe.
const { xxh3 }: typeof import('@node-rs/xxhash') = createRequire(import.meta.url)(
  '@node-rs/xxhash',
);

/**
 * Returns the 64-bit XXH3 hash of `bytes`, with the default seed.
 *
 * @see https://github.com/Cyan4973/xxHash/blob/dev/doc/xxhash_spec.md
 */
export const xxh3Hash64 = (bytes: Uint8Array): bigint => xxh3.xxh64(bytes);
