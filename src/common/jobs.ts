/**
 * Jobs as people ask for them and see them, in slots and on every door alike (CLI contract: never
 * rename). What comes from outside is parsed here once.
 */
import { RkvError } from './errors.js';

export type JobRequest =
  /** `at`: the first slot of the new shard; null: `into` equal parts. */
  | {
      readonly kind: 'split';
      readonly shard: number;
      readonly at: number | null;
      readonly into: number;
    }
  | { readonly kind: 'move'; readonly shard: number; readonly from: number; readonly to: number }
  /** Neighbours; `source` becomes part of `target`. */
  | { readonly kind: 'merge'; readonly target: number; readonly source: number }
  /** `nodes`: one for each replica of a shard, or more; null: where the slots are now. */
  | {
      readonly kind: 'create';
      readonly slots: readonly [number, number];
      readonly nodes: readonly number[] | null;
    }
  | { readonly kind: 'drain'; readonly node: number }
  /** Its disk is lost; it comes again with another one. */
  | { readonly kind: 'replace'; readonly node: number };

export interface JobStatus {
  readonly id: number;
  readonly kind: 'split' | 'move' | 'drain' | 'replace' | 'create' | 'merge' | 'rebalance';
  readonly state: 'queued' | 'running' | 'done' | 'failed' | 'cancelled';
  readonly step: string;
  /** From 0 to 1. */
  readonly progress: number;
  readonly etaMs: number | null;
  readonly bytesDone: number;
  readonly bytesTotal: number;
  /** Copies are held to it (`--job-bytes-per-second`); null: it copies nothing now. */
  readonly maxBytesPerSecond: number | null;
  /** Those it works on and those it has made. */
  readonly shards: readonly number[];
  readonly error: string | null;
}

export const isOver = ({ state }: JobStatus): boolean => state !== 'queued' && state !== 'running';

type Fields = Readonly<Record<string, unknown>>;

const malformed = (what: string): never => {
  throw new RkvError('USAGE', `a job needs ${what}`);
};

function whole(value: unknown, what: string): number {
  if (typeof value === 'number' && Number.isSafeInteger(value) && value >= 0) return value;
  return malformed(`${what}, a whole number`);
}

function list(value: unknown, what: string): readonly number[] {
  if (Array.isArray(value) && value.length <= 1000) return value.map((one) => whole(one, what));
  return malformed(`${what}, a list of numbers`);
}

/** Throws USAGE; whether shards and nodes are there is for the catalogue to say. */
function parseJobRequest(value: unknown): JobRequest {
  if (typeof value !== 'object' || value === null) return malformed('a kind');
  const fields = value as Fields;
  switch (fields.kind) {
    case 'split':
      return {
        kind: 'split',
        shard: whole(fields.shard, 'a shard'),
        at: fields.at === null ? null : whole(fields.at, 'a slot'),
        into: Math.max(2, whole(fields.into, 'a number of parts')),
      };
    case 'move':
      return {
        kind: 'move',
        shard: whole(fields.shard, 'a shard'),
        from: whole(fields.from, 'a node to leave'),
        to: whole(fields.to, 'a node to go to'),
      };
    case 'merge':
      return {
        kind: 'merge',
        target: whole(fields.target, 'a target'),
        source: whole(fields.source, 'a source'),
      };
    case 'create': {
      const [first, last] = list(fields.slots, 'slots');
      const nodes = fields.nodes === null ? null : list(fields.nodes, 'nodes');
      const slots = [whole(first, 'a first slot'), whole(last, 'a last slot')] as const;
      return { kind: 'create', slots, nodes };
    }
    case 'drain':
    case 'replace':
      return { kind: fields.kind, node: whole(fields.node, 'a node') };
    default:
      return malformed('a kind this build knows');
  }
}

export interface JobCall {
  /** The caller's own word for it: sent twice it starts one job. */
  readonly request: string;
  readonly job: JobRequest;
  readonly timeoutMs: number;
  /** Nothing is begun: the reply is the job as it would be. */
  readonly dryRun: boolean;
}

const MAX_REQUEST_LENGTH = 64;

export function parseJobCall(value: unknown): JobCall {
  const { request, job, timeoutMs, dryRun } = (value ?? {}) as Fields;
  if (typeof request !== 'string' || request === '' || request.length > MAX_REQUEST_LENGTH) {
    return malformed(`a request id of 1 to ${MAX_REQUEST_LENGTH} letters`);
  }
  return {
    request,
    job: parseJobRequest(job),
    timeoutMs: whole(timeoutMs, 'a timeoutMs'),
    dryRun: dryRun === true,
  };
}
