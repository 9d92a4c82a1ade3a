/** Finds a node's memory limit, and divides it between a fixed reserve, the caches and requests. */
import { RkvError } from '../common/errors.js';
import type { Options } from './options.js';
import { MIB } from './units.js';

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
/** The rest of a container or machine is for the kernel: code, socket buffers and dirty pages. */
const HOST_SHARE = 0.9;
/** Fits the default caches, and one long command of 1 GiB beside ordinary traffic. */
const DEFAULT_LIMIT_BYTES = 1536 * MIB;
/** Total size of the fixed caches at scale 1. */
const DEFAULT_CACHE_BYTES = 31 * MIB;
/** The fixed caches' share of the limit minus `fixedParts`. Yields scale 1 in a 512 MiB container. */
const CACHE_SHARE = 0.145;
/** The minimum beyond `fixedParts`: the caches, and a worker thread or a few maximum-size values. */
const MIN_SPARE_BYTES = 72 * MIB;
/** Cached pages are strings and objects, so V8 lets garbage grow in proportion to them. */
export const PAGE_CACHE_COST = 1 + HEAP_GROWTH_PERCENT / 100;
/** The shares of `sharedBytes` that the caches may borrow as the data grows. */
const PAGE_CACHE_SHARE = 0.3;
const RECORD_CACHE_SHARE = 0.4;
/** Cached pages, and the index of the record cache, count toward V8's heap limit. */
const MAX_PAGE_CACHE_BYTES = 512 * MIB;
const MAX_RECORD_CACHE_BYTES = 2048 * MIB;
/** The names of about 300,000 keys. Each is a string that a full collection has to visit. */
const MAX_KEY_LIST_BYTES = 32 * MIB;
/** The names that scans cache may take this share of the free memory. */
export const KEY_LIST_SHARE = 1 / 32;
/** Limits the indexes and filters of open tables, which take about 1% of the data's size. */
const TABLE_INDEX_SHARE = 0.25;
const MAX_TABLE_INDEX_BYTES = 2048 * MIB;
/** The most that the WAL's index and the Raft core together keep for a small log entry. */
export const LOG_INDEX_BYTES_PER_ENTRY = 25;
/** The share of `sharedBytes` for the index of the log that is retained for slow followers. */
const LOG_INDEX_SHARE = 0.15;

/** All sizes are in bytes. `reserved` and `sharedBytes` add up to `limitBytes`. */
export interface MemoryPlan {
  readonly limitBytes: number;
  readonly source: 'option' | 'container' | 'machine' | 'default';
  /** Not available to requests, so that Raft, apply and recovery are never refused. */
  readonly reserved: {
    readonly runtime: number;
    /** Entries in flight and uncollected garbage. */
    readonly working: number;
    readonly writeBuffer: number;
    readonly memtables: number;
    readonly keyCache: number;
    readonly walCache: number;
    readonly blockCache: number;
    readonly tombstones: number;
  };
  /** The size of the `MemoryBudget`. */
  readonly sharedBytes: number;
  /** The largest sizes of the caches that borrow from `sharedBytes`. */
  readonly recordCacheBytes: number;
  readonly pageCacheBytes: number;
  readonly keyListBytes: number;
  /** The most that the store's open tables take from `sharedBytes`. */
  readonly tableIndexBytes: number;
  /** How many applied log entries all shards together retain for slow followers. */
  readonly logEntries: number;
}

/** The memory that is available to the process, in bytes. */
export interface HostMemory {
  /** The limit of the process's control groups. Undefined, 0 or huge without a limit. */
  readonly containerBytes?: number | undefined;
  readonly machineBytes: number;
}

const fixedParts = (options: Options) => ({
  // V8's young generation is three semi-spaces.
  runtime: BASELINE_BYTES + 3 * SEMI_SPACE_MIB * MIB,
  working: WORKING_BYTES,
  writeBuffer: options.flushBytes + options.writeStallBytes,
  memtables: 2 * options.levelWriteBufferBytes,
});

const total = (parts: Record<string, number>): number =>
  Object.values(parts).reduce((sum, bytes) => sum + bytes);

/** Returns the smallest valid `memory`, in bytes. */
export const minMemoryBytes = (options: Options): number =>
  total(fixedParts(options)) + MIN_SPARE_BYTES;

function findLimit(
  options: Options,
  { containerBytes, machineBytes }: HostMemory,
): Pick<MemoryPlan, 'limitBytes' | 'source'> {
  if (options.memory > 0) return { limitBytes: options.memory, source: 'option' };
  const hostBytes = Math.min(containerBytes || Infinity, machineBytes);
  const source = hostBytes < machineBytes ? 'container' : 'machine';
  const limitBytes = Math.floor((HOST_SHARE * hostBytes) / MIB) * MIB;
  const minBytes = minMemoryBytes(options);
  const defaultBytes = Math.max(DEFAULT_LIMIT_BYTES, minBytes);
  if (source === 'machine' && limitBytes >= defaultBytes)
    return { limitBytes: defaultBytes, source: 'default' };
  if (limitBytes >= minBytes) return { limitBytes, source };
  const [has, needs] = [hostBytes, minBytes / HOST_SHARE].map((bytes) => Math.ceil(bytes / MIB));
  throw new RkvError(
    'USAGE',
    `the ${source} has ${has} MiB of memory, but a node needs at least ${needs} MiB`,
    { hint: `give the ${source} more memory; 512 MiB is enough for most uses` },
  );
}

/** @throws {RkvError} `USAGE` if `memory` is not set, and the container or machine is too small. */
export function planMemory(options: Options, host: HostMemory): MemoryPlan {
  const { limitBytes, source } = findLimit(options, host);
  const fixed = fixedParts(options);
  // A node that was given no limit may share its machine, so its fixed caches stay small.
  const maxScale = source === 'option' || source === 'container' ? Infinity : 1;
  const cacheBytes = CACHE_SHARE * (limitBytes - total(fixed));
  const scale = Math.min(maxScale, cacheBytes / DEFAULT_CACHE_BYTES);
  const share = (defaultMib: number, maxMib: number): number =>
    Math.floor(Math.min(defaultMib * scale, maxMib) * MIB);
  const reserved = {
    ...fixed,
    keyCache: share(15, 4096),
    walCache: share(11, 192),
    blockCache: share(2, 1024),
    // Half of the tombstone table is cleared at once, which must not stall the event loop.
    tombstones: share(3, 48),
  };
  const sharedBytes = limitBytes - total(reserved);
  const pageCacheBytes = Math.min(
    (PAGE_CACHE_SHARE * sharedBytes) / PAGE_CACHE_COST,
    MAX_PAGE_CACHE_BYTES,
  );
  const recordCacheBytes = Math.min(RECORD_CACHE_SHARE * sharedBytes, MAX_RECORD_CACHE_BYTES);
  return {
    limitBytes,
    source,
    reserved,
    sharedBytes,
    pageCacheBytes: Math.floor(pageCacheBytes),
    keyListBytes: Math.floor(Math.min(KEY_LIST_SHARE * sharedBytes, MAX_KEY_LIST_BYTES)),
    tableIndexBytes: Math.floor(Math.min(TABLE_INDEX_SHARE * sharedBytes, MAX_TABLE_INDEX_BYTES)),
    logEntries: Math.floor((LOG_INDEX_SHARE * sharedBytes) / LOG_INDEX_BYTES_PER_ENTRY),
    // The memory engine would only hold each record twice.
    recordCacheBytes: options.engine === 'memory' ? 0 : Math.floor(recordCacheBytes),
  };
}
