/** Derives the limits of the RaftStore and the transport from the node's options. */

import { SLICE_MS } from '../common/steps.js';
import { LOG_INDEX_BYTES_PER_ENTRY } from '../config/memory.js';
import type { Options } from '../config/options.js';
import { shortBudget } from '../kv/handler/budget.js';
import type { RaftStoreLimits } from '../raftstore/types.js';
import { DEFAULT_TRANSPORT_LIMITS, type TransportLimits } from '../rpc/transport/options.js';

export function raftStoreLimits(options: Options, memoryBytes: number): RaftStoreLimits {
  return {
    tickMs: options.tickMs,
    heartbeatMs: options.heartbeatMs,
    electionMs: options.electionMs,
    // A group must be stable before it quiesces or compares digests.
    quiesceMs: Math.max(options.quiesceMs, 2 * options.electionMs),
    digestIntervalMs: Math.max(options.digestEveryMs, options.electionMs),
    maxAppendBytes: options.maxAppendBytes,
    maxInflightMessages: options.maxInflightMessages,
    maxInflightBytes: options.maxInflightBytes,
    // Entries beyond the replication window could not be sent, and would only delay later writes.
    maxUncommittedBytes: options.maxInflightBytes,
    logBytesPerGroup: options.logBytesPerGroup,
    snapshotLogBytes: options.snapshotLogBytes,
    maxHeldEntries: memoryBytes / 50 / LOG_INDEX_BYTES_PER_ENTRY,
    jobBytesPerSecond: options.jobBytesPerSecond,
    // Commands in one Raft entry.
    maxBatchCommands: 256,
    maxBatchBytes: options.maxBatchBytes,
    // Queued requests per shard. Further ones are rejected as overloaded.
    maxWaitingRequests: 65_536,
    // A shard gets at least half of this, which fits a maximum-size value from each of three nodes.
    maxWaitingBytes: 8 * options.maxInflightBytes,
    // Uncommitted entries per group. The next batch accumulates while they replicate.
    maxEntriesInFlight: 2,
    // One ReadIndex round is being confirmed while the next collects reads.
    maxReadRounds: 2,
    // One full replication window can await commit while another is being applied.
    maxUnappliedBytes: 2 * options.maxInflightBytes,
    // Apply yields after this much work, so that one shard cannot starve the others.
    runCommands: 256,
    budget: shortBudget(options.shortCommandSteps),
    runMs: SLICE_MS.replica,
  };
}

export function transportLimits(options: Options): TransportLimits {
  return {
    ...DEFAULT_TRANSPORT_LIMITS,
    appendQueueBytes: 2 * options.maxInflightBytes,
    appendWindowBytes: options.maxInflightBytes,
    snapshotBytesPerSecond: options.snapshotBytesPerSecond,
    keepaliveMs: options.keepaliveMs,
    keepaliveTimeoutMs: options.keepaliveMs,
  };
}
