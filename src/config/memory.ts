/** Divides the `memory` option between the runtime, the write buffers and the caches. */
import type { Options } from './options.js';

const MIB = 1024 * 1024;

/** The size of a V8 semi-space, which every way of starting a node sets. */
export const SEMI_SPACE_MIB = 16;
/** Measured memory use of an idle process with gRPC and LevelDB loaded, rounded up. */
const BASELINE_BYTES = 66 * MIB;
/**
 * How far V8's heap may grow between full collections, in percent of the live objects. Garbage also
 * keeps buffers alive: at V8's maximum of 300%, a node under write load holds a third more memory. V8
 * would also lower the percentage when GC is expensive, and then collect ten times per second while
 * receiving 1 MiB values.
 */
export const HEAP_GROWTH_PERCENT = 120;
/** Measured on a saturated leader: requests in flight, their garbage, and heap fragmentation. */
const WORKING_BYTES = 98 * MIB;
/** The default leaves the rest of a container to long commands and the kernel's page cache. */
const CONTAINER_SHARE = 0.75;
/** Includes the garbage that the page cache leaves. */
const DEFAULT_CACHE_BYTES = 64 * MIB;
const MIN_CACHE_BYTES = DEFAULT_CACHE_BYTES / 8;

/** The bytes that each component may use. */
export interface MemoryPlan {
  readonly runtime: number;
  /** Requests in flight and uncollected garbage. */
  readonly working: number;
  readonly writeBuffer: number;
  readonly memtables: number;
  readonly keyCache: number;
  readonly pageCache: number;
  readonly walCache: number;
  readonly blockCache: number;
  readonly tombstones: number;
}

const fixedParts = (options: Options) => ({
  // V8's young generation is three semi-spaces.
  runtime: BASELINE_BYTES + 3 * SEMI_SPACE_MIB * MIB,
  working: WORKING_BYTES,
  writeBuffer: options.flushBytes + options.writeStallBytes,
  memtables: 2 * options.levelWriteBufferBytes,
});

const fixedBytes = (options: Options): number =>
  Object.values(fixedParts(options)).reduce((sum, bytes) => sum + bytes);

/** Returns the smallest valid `memory`, in bytes. */
export const minMemoryBytes = (options: Options): number => fixedBytes(options) + MIN_CACHE_BYTES;

/**
 * @param containerBytes - The result of `process.constrainedMemory()`, which is undefined, 0 or
 *   huge without a limit. It can only lower the default, and not below `minMemoryBytes`.
 */
export function planMemory(options: Options, containerBytes: number | undefined): MemoryPlan {
  const fixed = fixedBytes(options);
  const budget =
    options.memory ||
    Math.min(fixed + DEFAULT_CACHE_BYTES, CONTAINER_SHARE * (containerBytes || Infinity));
  const scale = Math.max(MIN_CACHE_BYTES, budget - fixed) / DEFAULT_CACHE_BYTES;
  const share = (defaultMib: number, maxMib: number): number =>
    Math.floor(Math.min(defaultMib * scale, maxMib) * MIB);
  // Cached pages are strings and objects, so they count toward V8's heap limit and its growth.
  const pageCache = share(15, 512);
  return {
    ...fixedParts(options),
    working: WORKING_BYTES + Math.floor((pageCache * HEAP_GROWTH_PERCENT) / 100),
    keyCache: share(15, 4096),
    pageCache,
    walCache: share(11, 192),
    blockCache: share(2, 1024),
    // Half of the table is cleared at once, which must not stall the event loop.
    tombstones: share(3, 48),
  };
}
