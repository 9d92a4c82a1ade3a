/** Connects the replicas, the caches and the process's real memory to the node's budget. */

import type { MemoryStatus } from '../../api/status.js';
import type { ChangeBuffer } from '../../cluster/backup/change-buffer.js';
import { KEY_LIST_SHARE, PAGE_CACHE_COST } from '../../config/memory.js';
import { meterInterpreters } from '../../kv/scripting/interpreter.js';
import type { MemoryComponent } from '../../memory/budget.js';
import type { RaftStore } from '../../raftstore/raft-store.js';
import type { Replica } from '../../raftstore/replica/replica.js';
import { levelBinary } from '../../storage/engine/level-binary.js';
import type { NodeContext } from '../context.js';
import type { Storage } from '../startup/storage.js';

/** The page cache keeps this share of its size, so that the inner pages of trees stay cached. */
const MIN_PAGE_CACHE_SHARE = 1 / 8;

/** The decoded blocks of secondary indexes may take this share of the free memory. */
const BLOCK_CACHE_SHARE = 1 / 8;

const SOURCES = {
  option: 'set by --memory',
  container: "derived from the container's limit",
  machine: "derived from the machine's memory",
  default: 'the default without --memory or a container limit',
};

/** Logs the limit, and returns a function that reports the budget's use. */
export function startMemoryAccounting(
  { memory, environment, logger, nodeOptions: { options } }: NodeContext,
  { replicas }: RaftStore,
  { log, state: { pageCache, recordCache, keyListCache, tables, indexes } }: Storage,
  changeBuffer: ChangeBuffer,
): () => MemoryStatus {
  const { limitBytes, sharedBytes, source, pageCacheBytes } = environment.planMemory(options);
  logger.info(
    { limitBytes, sharedBytes },
    `the memory limit is ${Math.round(limitBytes / 2 ** 20)} MiB, ${SOURCES[source]}`,
  );
  const meterReplicas = (component: MemoryComponent, read: (replica: Replica) => number): void =>
    memory.meter(component, () =>
      [...replicas.values()].reduce((sum, replica) => sum + read(replica), 0),
    );
  meterReplicas('watches', ({ stateMachine }) => stateMachine?.watches.bytes ?? 0);
  meterReplicas('sessions', ({ stateMachine }) => stateMachine?.sessions.memoryBytes ?? 0);
  meterReplicas('longCommands', ({ lockBytes }) => lockBytes);
  memory.meter('logIndex', () => log.stats().indexBytes);
  memory.meter('indexing', () => indexes.memoryBytes);
  if (tables) memory.meter('tableIndexes', tables.indexBytes);
  // Lua interpreters are per process, so charge them only if the node has the process to itself.
  if (environment.monitorMemory) meterInterpreters(memory);
  const { blockCache } = indexes;
  const borrowableBytes = (): number => memory.freeBytes - changeBuffer.borrowedBytes;
  const smallCacheBytes = (): number => blockCache.cachedBytes + keyListCache.cachedBytes;
  // Each of the other two caches may borrow half of what is left.
  const cacheShareBytes = (): number =>
    (borrowableBytes() - PAGE_CACHE_COST * smallCacheBytes()) / 2;
  const pageLimitBytes = (): number =>
    Math.min(
      pageCacheBytes,
      Math.max(MIN_PAGE_CACHE_SHARE * pageCacheBytes, cacheShareBytes() / PAGE_CACHE_COST),
    );
  memory.onRefresh(() => {
    changeBuffer.enforceLimit();
    blockCache.resize(Math.min(BLOCK_CACHE_SHARE * borrowableBytes(), pageCacheBytes));
    keyListCache.resize(KEY_LIST_SHARE * borrowableBytes());
    pageCache.resize(pageLimitBytes());
    recordCache.resize(cacheShareBytes());
  });
  const borrowedBytes = (): number =>
    PAGE_CACHE_COST * (pageLimitBytes() + smallCacheBytes()) +
    recordCache.cachedBytes +
    changeBuffer.borrowedBytes;
  // The memory engine's data comes on top of the limit.
  const monitor = options.engine === 'memory' ? undefined : environment.monitorMemory;
  memory.residentBytes = monitor?.(memory, borrowedBytes) ?? null;
  if (monitor) memory.trimHeap = levelBinary().trimHeap ?? null;
  return () => ({
    limitBytes,
    source,
    residentBytes: memory.residentBytes?.() ?? 0,
    sharedBytes,
    usedBytes: {
      ...memory.usage(),
      pageCache: pageCache.cachedBytes,
      recordCache: recordCache.cachedBytes,
      keyListCache: keyListCache.cachedBytes,
      indexCache: blockCache.cachedBytes,
      changeBuffer: changeBuffer.bytes,
    },
    cacheHits: pageCache.lookups.hits + recordCache.lookups.hits,
    cacheMisses: pageCache.lookups.misses + recordCache.lookups.misses,
  });
}
