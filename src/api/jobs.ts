/** Job types exposed by the admin APIs, and their validation. The field names are public API. */

import { RkvError } from '../common/errors.js';
import { BUCKETS } from '../shard/slot.js';

/**
 * A long-running cluster operation to start. Shards and nodes are given by ID. `move` relocates one
 * replica between nodes, and `drain` moves all replicas off a node.
 */
export type JobRequest =
  /**
   * Splits a shard at slot `at` (the new shard's first), or into `into` equal parts if `at` is null.
   * If `shard` is null, divides the whole keyspace into `into` shards of about equally many slots;
   * that is idempotent, and a `CONFLICT` if there are more shards already.
   */
  | {
      readonly kind: 'split';
      readonly shard: number | null;
      readonly at: number | null;
      readonly into: number;
    }
  | { readonly kind: 'move'; readonly shard: number; readonly from: number; readonly to: number }
  /** Merges `source` into the adjacent shard `target`. */
  | { readonly kind: 'merge'; readonly target: number; readonly source: number }
  /**
   * Creates a shard for an inclusive slot range. `nodes` lists at least one node per replica; null
   * keeps the current placement.
   */
  | {
      readonly kind: 'create';
      readonly slots: readonly [number, number];
      readonly nodes: readonly number[] | null;
    }
  /** `forResize` marks a drain that a later `rkv node resize` may undo. */
  | { readonly kind: 'drain'; readonly node: number; readonly forResize?: boolean }
  /** Rebuilds the replicas of a node that lost its disk and rejoins with an empty one. */
  | { readonly kind: 'replace'; readonly node: number };

export const JOB_KIND_NAMES = [
  'split',
  'move',
  'drain',
  'replace',
  'create',
  'merge',
  'rebalance',
] as const;
export const JOB_STATES = ['queued', 'running', 'done', 'failed', 'cancelled'] as const;

/** State and progress of a job. */
export interface JobStatus {
  readonly id: number;
  readonly kind: (typeof JOB_KIND_NAMES)[number];
  readonly state: (typeof JOB_STATES)[number];
  /** Name of the current step. */
  readonly step: string;
  /** Fraction completed, from 0 to 1. */
  readonly progress: number;
  /** Estimated time remaining in milliseconds, or null if unknown. */
  readonly etaMs: number | null;
  readonly bytesDone: number;
  readonly bytesTotal: number;
  /** Copy rate limit (`--job-bytes-per-second`), or null while the job is not copying data. */
  readonly maxBytesPerSecond: number | null;
  /** IDs of the shards the job operates on or has created. */
  readonly shards: readonly number[];
  /** The reason for failure, or null. */
  readonly error: string | null;
}

export const isFinished = ({ state }: JobStatus): boolean =>
  state !== 'queued' && state !== 'running';

type Fields = Readonly<Record<string, unknown>>;

const malformed = (description: string): never => {
  throw new RkvError('USAGE', `Invalid job request: provide ${description}.`);
};

function parseInteger(value: unknown, description: string): number {
  if (typeof value === 'number' && Number.isSafeInteger(value) && value >= 0) return value;
  return malformed(`${description} as a non-negative integer`);
}

function parseIntegerList(value: unknown, description: string): readonly number[] {
  if (Array.isArray(value) && value.length <= 1000)
    return value.map((item) => parseInteger(item, description));
  return malformed(`${description} as a list of at most 1000 integers`);
}

function parseKeyspaceSplit(fields: Fields): JobRequest {
  if (fields.at !== null) return malformed('the shard to split at that slot');
  const into = parseInteger(fields.into, 'a number of shards');
  if (into < 1 || into > BUCKETS) return malformed(`a number of shards from 1 to ${BUCKETS}`);
  return { kind: 'split', shard: null, at: null, into };
}

/**
 * Validates the shape and throws `USAGE`. The metadata group checks that shards and nodes exist.
 */
function parseJobRequest(value: unknown): JobRequest {
  if (typeof value !== 'object' || value === null) return malformed('a kind');
  const fields = value as Fields;
  switch (fields.kind) {
    case 'split':
      if (fields.shard === null) return parseKeyspaceSplit(fields);
      return {
        kind: 'split',
        shard: parseInteger(fields.shard, 'a shard'),
        at: fields.at === null ? null : parseInteger(fields.at, 'a slot'),
        into: Math.max(2, parseInteger(fields.into, 'a number of parts')),
      };
    case 'move':
      return {
        kind: 'move',
        shard: parseInteger(fields.shard, 'a shard'),
        from: parseInteger(fields.from, 'a source node'),
        to: parseInteger(fields.to, 'a target node'),
      };
    case 'merge':
      return {
        kind: 'merge',
        target: parseInteger(fields.target, 'a target'),
        source: parseInteger(fields.source, 'a source'),
      };
    case 'create': {
      const [first, last] = parseIntegerList(fields.slots, 'slots');
      const nodes = fields.nodes === null ? null : parseIntegerList(fields.nodes, 'nodes');
      const slots = [
        parseInteger(first, 'a first slot'),
        parseInteger(last, 'a last slot'),
      ] as const;
      return { kind: 'create', slots, nodes };
    }
    case 'drain': {
      const node = parseInteger(fields.node, 'a node');
      return { kind: 'drain', node, ...(fields.forResize === true && { forResize: true }) };
    }
    case 'replace':
      return { kind: fields.kind, node: parseInteger(fields.node, 'a node') };
    default:
      return malformed('a supported kind (split, move, merge, create, drain or replace)');
  }
}

/** Builds a split at a slot, into equal parts, or by default in half. Throws `USAGE`. */
export function splitRequest(shard: number, at: number | null, into: number | null): JobRequest {
  if (at !== null && into !== null) return malformed('either `at` or `into`, not both');
  if (into !== null && into < 2) return malformed('at least 2 parts');
  return { kind: 'split', shard, at, into: into ?? 2 };
}

export interface StartJobRequest {
  /** Client-chosen idempotency key. Duplicate requests start only one job. */
  readonly request: string;
  readonly job: JobRequest;
  readonly timeoutMs: number;
  /** Returns the job that would be created, without starting it. */
  readonly dryRun: boolean;
}

const MAX_REQUEST_ID_LENGTH = 64;

export function parseStartJobRequest(value: unknown): StartJobRequest {
  const { request, job, timeoutMs, dryRun } = (value ?? {}) as Fields;
  if (typeof request !== 'string' || request === '' || request.length > MAX_REQUEST_ID_LENGTH) {
    return malformed(`a request ID of 1 to ${MAX_REQUEST_ID_LENGTH} characters`);
  }
  return {
    request,
    job: parseJobRequest(job),
    timeoutMs: parseInteger(timeoutMs, 'a timeoutMs'),
    dryRun: dryRun === true,
  };
}
