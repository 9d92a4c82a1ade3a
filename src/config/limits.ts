/**
 * Cross-option validation. Catches inconsistent settings, such as a queue smaller than the largest
 * message, at startup instead of under load.
 */
import { isLoopback, isWildcard, splitAddress } from '../common/address.js';
import { RkvError } from '../common/errors.js';
import {
  MAX_CACHED_LIST_REPLY_BYTES,
  MAX_FORWARDED_REPLY_BYTES,
  MAX_KEY_BYTES,
  MAX_REPLY_BYTES,
  MAX_REQUEST_BYTES,
  MAX_VALUE_BYTES,
} from '../common/limits.js';
import type { Options } from './options.js';
import { flagOf, OFF } from './row.js';

const MIB = 1024 * 1024;

/** Allowance for a request's wire and WAL overhead: headers, request IDs and length prefixes. */
export const FRAMING_BYTES = 64 * 1024;
/** Measured memory use of an idle process with gRPC and LevelDB loaded, rounded up. */
export const BASELINE_BYTES = 66 * MIB;
/** libuv threads that reads never use: one for WAL syncs and one for store flushes. */
export const RESERVED_THREADS = 2;
/**
 * The store retains the sequence numbers of its most recent write batches, up to this total batch
 * size.
 */
export const NUMBERED_BATCH_BYTES = 64 * MIB;

export interface Limit {
  readonly name: string;
  readonly holds: boolean;
  /** Why the constraint is needed. Shown to the user when it is violated. */
  readonly reason: string;
}

/** Returns the maximum combined size of a node's caches, buffers and runtime, in bytes. */
export function plannedMemoryBytes(options: Options): number {
  return (
    BASELINE_BYTES +
    3 * options.semiSpaceMb * MIB +
    options.headerCacheBytes +
    options.flushBytes +
    options.saturateBytes +
    options.levelBlockCacheBytes +
    2 * options.levelWriteBufferBytes
  );
}

export function checkLimits(o: Options): readonly Limit[] {
  const largestEntry = MAX_REQUEST_BYTES + FRAMING_BYTES;
  const limit = (name: string, holds: boolean, reason: string): Limit => ({ name, holds, reason });
  return [
    limit(
      'MAX_KEY_BYTES + MAX_VALUE_BYTES + framing <= MAX_REQUEST_BYTES',
      MAX_KEY_BYTES + MAX_VALUE_BYTES + FRAMING_BYTES <= MAX_REQUEST_BYTES,
      'the largest key and value must fit in one request',
    ),
    limit(
      'MAX_KEPT_LIST_BYTES <= MAX_VALUE_BYTES',
      MAX_CACHED_LIST_REPLY_BYTES <= MAX_VALUE_BYTES,
      'a cached reply must not exceed the largest value',
    ),
    limit(
      'MAX_KEY_BYTES + MAX_VALUE_BYTES <= MAX_REPLY_BYTES <= MAX_FORWARDED_REPLY_BYTES',
      MAX_KEY_BYTES + MAX_VALUE_BYTES <= MAX_REPLY_BYTES &&
        MAX_REPLY_BYTES <= MAX_FORWARDED_REPLY_BYTES,
      'a page must fit at least one key and value, and every reply must be forwardable',
    ),
    limit(
      'replicas is odd',
      o.replicas % 2 === 1,
      'an even count adds a replica without adding fault tolerance',
    ),
    ...timingLimits(o),
    limit(
      'maxBatchBytes <= maxAppendBytes',
      o.maxBatchBytes <= o.maxAppendBytes,
      'a batched entry must fit in one append message',
    ),
    limit(
      'maxAppendBytes <= maxInflightBytes',
      o.maxAppendBytes <= o.maxInflightBytes,
      'an append message must fit in the in-flight window',
    ),
    limit(
      'maxInflightBytes <= peerQueueBytes',
      o.maxInflightBytes <= o.peerQueueBytes,
      'the peer queue would drop messages that flow control allowed',
    ),
    limit(
      'largest request <= peerQueueBytes',
      largestEntry <= o.peerQueueBytes,
      'the largest entry must fit in the peer queue',
    ),
    limit(
      'largest request <= maxUncommittedBytes',
      largestEntry <= o.maxUncommittedBytes,
      'the largest request could never be proposed',
    ),
    limit(
      'largest request <= grpcMessageBytes',
      largestEntry <= o.grpcMessageBytes,
      'gRPC would reject requests that rkv allows',
    ),
    limit(
      'maxAppendBytes <= grpcWindowBytes',
      o.maxAppendBytes <= o.grpcWindowBytes,
      'an append would stall waiting for an HTTP/2 window update',
    ),
    ...storageLimits(o),
    ...redisLimits(o),
  ];
}

function redisLimits(o: Options): readonly Limit[] {
  return [
    {
      name: 'largest request <= redisPipelineBytes',
      holds: MAX_REQUEST_BYTES <= o.redisPipelineBytes,
      reason: 'a maximum-size request would stall its connection forever',
    },
    {
      name: 'largest value <= redisUnsentBytes',
      holds: MAX_VALUE_BYTES <= o.redisUnsentBytes,
      reason: 'a single maximum-size reply must not trigger back-pressure',
    },
    {
      name: '2 redisUnsentBytes <= redisOutputBytes',
      holds: 2 * o.redisUnsentBytes <= o.redisOutputBytes,
      reason: 'back-pressure must apply before a slow client is disconnected',
    },
    {
      name: '16 largest values <= redisOutputBytes',
      holds: 16 * MAX_VALUE_BYTES <= o.redisOutputBytes,
      reason: 'up to 16 replies can be pending before their sizes are known',
    },
    {
      name: 'redisPipelineRequests <= maxWaitingRequests',
      holds: o.redisPipelineRequests <= o.maxWaitingRequests,
      reason: 'a single pipeline would overload a shard',
    },
  ];
}

function timingLimits(o: Options): readonly Limit[] {
  return [
    {
      name: 'heartbeatMs is a multiple of tickMs',
      holds: o.heartbeatMs % o.tickMs === 0,
      reason: 'the Raft core counts in ticks',
    },
    {
      name: 'electionMs is a multiple of tickMs',
      holds: o.electionMs % o.tickMs === 0,
      reason: 'the Raft core counts in ticks',
    },
    {
      name: '5 heartbeats <= electionMs',
      holds: 5 * o.heartbeatMs <= o.electionMs,
      reason: 'a few lost heartbeats must not trigger an election',
    },
    {
      name: '2 elections <= quiesceMs',
      holds: 2 * o.electionMs <= o.quiesceMs,
      reason: 'a group must be stable before it quiesces',
    },
    {
      name: '2 elections <= requestTimeoutMs',
      holds: 2 * o.electionMs <= o.requestTimeoutMs,
      reason: 'a request should survive one leader change',
    },
    {
      name: 'electionMs <= digestEveryMs',
      holds: o.electionMs <= o.digestEveryMs,
      reason: 'digests are only useful once a group is stable',
    },
  ];
}

function storageLimits(o: Options): readonly Limit[] {
  return [
    {
      name: '2 frames <= segmentBytes',
      holds: 2 * o.frameBytes <= o.segmentBytes,
      reason: 'single-frame segments would need more than one sync per frame',
    },
    {
      name: 'maxBatchBytes <= frameBytes',
      holds: o.maxBatchBytes <= o.frameBytes,
      reason: 'a batched entry must fit in one WAL frame',
    },
    {
      name: 'flushBytes <= saturateBytes',
      holds: o.flushBytes <= o.saturateBytes,
      reason: 'apply would pause before a flush could begin',
    },
    {
      name: '2 (levelWriteBufferBytes + saturateBytes) <= numbered batches',
      holds: 2 * (o.levelWriteBufferBytes + o.saturateBytes) <= NUMBERED_BATCH_BYTES,
      reason: "a batch lost from LevelDB's two log files could go undetected",
    },
    {
      name: 'saturateBytes <= logBytesPerGroup',
      holds: o.saturateBytes <= o.logBytesPerGroup,
      reason:
        'unflushed entries must fit in the retained log, or followers would be treated as slow',
    },
    {
      name: 'logBytesPerGroup <= snapshotLogBytes',
      holds: o.logBytesPerGroup <= o.snapshotLogBytes,
      reason: 'an in-flight snapshot must retain at least as much log as a slow follower',
    },
    {
      name: '2 ballasts <= diskReserveBytes',
      holds: 2 * o.ballastBytes <= o.diskReserveBytes,
      reason: 'the ballast counts toward the reserve, and cleanup needs the remainder',
    },
    {
      name: 'reserved threads + 2 <= threadPoolSize',
      holds: RESERVED_THREADS + 2 <= o.threadPoolSize,
      reason: 'reads would starve WAL syncs and store flushes of threads',
    },
    {
      name: 'planned memory <= memoryGoalBytes',
      holds: plannedMemoryBytes(o) <= o.memoryGoalBytes,
      reason: `caches, buffers and the runtime need ${plannedMemoryBytes(o)} bytes in total`,
    },
  ];
}

/** Throws `USAGE` for the first violated constraint. */
export function mustHoldLimits(options: Options): void {
  const broken = checkLimits(options).find((limit) => !limit.holds);
  if (broken === undefined) return;
  throw new RkvError('USAGE', `invalid configuration: expected ${broken.name} (${broken.reason})`);
}

/** Throws `USAGE` if a listener binds a non-loopback address without `insecureListen`. */
export function mustListenSafely(options: Options): void {
  const exposed = options.insecureListen ? null : exposedDoor(options);
  if (exposed === null) return;
  throw new RkvError(
    'USAGE',
    `${exposed} is not loopback: rkv has no TLS yet, so anyone on the network could read and ` +
      'write',
    { hint: '--insecure-listen if the network is trusted' },
  );
}

/**
 * Throws `USAGE` if a wildcard address (0.0.0.0) would be advertised, which makes peers dial
 * themselves. Redis listeners are exempt: they advertise the host that the client connected to.
 */
export function mustBeReachable(options: Options): void {
  const doors = [
    ['listenGrpc', 'advertiseGrpc'],
    ['listenPeer', 'advertisePeer'],
  ] as const;
  for (const [listen, advertise] of doors) {
    const name = options[advertise] === null ? listen : advertise;
    const told = String(options[name]);
    if (!isWildcard(splitAddress(told).host)) continue;
    throw new RkvError(
      'USAGE',
      `${name} ${told} is a wildcard address, which clients and peers cannot connect to`,
      {
        hint: `--${flagOf(advertise)} host:port with a reachable address`,
      },
    );
  }
}

/** Throws `USAGE` if a password is set. Ignoring it would give a false sense of security. */
export function mustHaveNoPassword({ requirepass }: Options): void {
  if (requirepass === null) return;
  throw new RkvError(
    'USAGE',
    'requirepass is not supported yet: it would leave the gRPC and peer listeners unprotected',
    { hint: 'remove requirepass, and listen only on loopback or a trusted network' },
  );
}

/** Throws `USAGE` if the test-only `flag` is combined with a non-loopback listener. */
export function mustStayOnLoopback(options: Options, flag: string): void {
  const exposed = exposedDoor(options);
  if (exposed === null) return;
  throw new RkvError('USAGE', `${flag} requires loopback listeners, but found ${exposed}`);
}

/** Returns the option name and address of the first non-loopback listener, or null. */
function exposedDoor(options: Options): string | null {
  const doors = ['listenGrpc', 'listenRedis', 'listenHttp', 'listenPeer', 'listenRedisCluster'];
  for (const door of doors as (keyof Options)[]) {
    const address = String(options[door]);
    if (address !== OFF && !isLoopback(address)) return `${door} ${address}`;
  }
  return null;
}
