/** The administrative calls: unary, each on the endpoint that answers first. */
import { randomUUID } from 'node:crypto';
import {
  type ClientUnaryCall,
  credentials,
  Client as GrpcClient,
  type ServiceError,
  status,
} from '@grpc/grpc-js';
import type { BalanceStatus, BalanceVerb } from '../common/balance.js';
import { RkvError } from '../common/errors.js';
import type { JobCall, JobRequest, JobStatus } from '../common/jobs.js';
import type { ClusterStatus } from '../common/status.js';
import { ADMIN_CALLS, type Call, ERROR_TRAILER } from '../rpc/codec/client-codec/admin.js';
import { decodeError } from '../rpc/codec/client-codec/error.js';
import { CHANNEL_OPTIONS } from './link.js';
import { mustNumber, mustWaitMs } from './numbers.js';
import type { Steering } from './steering.js';

export interface AdminOptions {
  readonly timeoutMs?: number;
  /** Ask this node and no other. */
  readonly node?: number;
}

/** Where the cluster is, as the client's other half knows it. */
interface Nodes {
  /** Those that answer first. */
  readonly addresses: readonly string[];
  readonly steering: Steering;
}

/** The node gives up first, so that its reason arrives. */
const MARGIN_MS = 200;

/** An attempt that brought no response. */
interface Failure {
  readonly error: RkvError;
  /** The node may have got the request, and did not say what came of it. */
  readonly isLost: boolean;
}

function failureOf(error: ServiceError, address: string, wasSent: boolean): Failure {
  const [trailer] = error.metadata?.get(ERROR_TRAILER) ?? [];
  if (Buffer.isBuffer(trailer)) return { error: decodeError(trailer), isLost: false };
  return { error: errorOf(error, address), isLost: wasSent };
}

function errorOf(error: ServiceError, address: string): RkvError {
  switch (error.code) {
    case status.UNAVAILABLE:
    // The node has ended the call with its connection.
    case status.CANCELLED:
      return new RkvError('UNREACHABLE', `no node could be reached at ${address}`);
    case status.DEADLINE_EXCEEDED:
      return new RkvError('TIMEOUT', `${address} did not answer inside the deadline`);
    default:
      return new RkvError('INTERNAL', `${address}: ${error.details}`, { cause: error });
  }
}

export class AdminClient {
  readonly #nodes: Nodes;
  readonly #timeoutMs: number;
  readonly #channels = new Map<string, GrpcClient>();
  readonly #running = new Set<ClientUnaryCall>();
  #closed = false;

  constructor(nodes: Nodes, timeoutMs: number) {
    this.#nodes = nodes;
    this.#timeoutMs = timeoutMs;
  }

  /** Any node knows all; rejects UNREACHABLE, NOT_READY, TIMEOUT. */
  async status(options: AdminOptions = {}): Promise<ClusterStatus> {
    const timeoutMs = this.#timeoutOf(options);
    return (await this.#call(ADMIN_CALLS.status, { timeoutMs }, options)) as ClusterStatus;
  }

  async transferLeader(shard: number, toNode: number, options: AdminOptions = {}): Promise<void> {
    const timeoutMs = this.#timeoutOf(options);
    mustNumber('shard', shard);
    mustNumber('toNode', toNode);
    await this.#change(ADMIN_CALLS.transferLeader, { shard, toNode, timeoutMs }, options);
  }

  /** A linearizable write and read through every shard. Resolves with the shards that answered. */
  async probe(options: AdminOptions = {}): Promise<readonly number[]> {
    const timeoutMs = this.#timeoutOf(options);
    return this.#call(ADMIN_CALLS.probe, { timeoutMs }, options);
  }

  /** Effective options of the node that answers. */
  async options(
    options: AdminOptions = {},
  ): Promise<Readonly<Record<string, string | number | boolean | null>>> {
    const found = await this.#call(ADMIN_CALLS.options, {}, options);
    return found as Record<string, string | number | boolean | null>;
  }

  /** A key from one node's own replica, at whatever index that has applied. */
  async localRead(
    database: number,
    key: Uint8Array,
    options: AdminOptions & { readonly node: number },
  ): Promise<Uint8Array | null> {
    mustNumber('database', database);
    return (await this.#call(ADMIN_CALLS.localRead, { database, key }, options)).value;
  }

  /** Starts a job and gives it back as it stands. */
  async startJob(job: JobRequest, options: AdminOptions = {}): Promise<JobStatus> {
    const timeoutMs = this.#timeoutOf(options);
    const call: JobCall = { request: randomUUID(), job, timeoutMs, dryRun: false };
    return (await this.#change(ADMIN_CALLS.startJob, call, options)) as JobStatus;
  }

  /** The job as it would be; nothing is begun. */
  async previewJob(job: JobRequest, options: AdminOptions = {}): Promise<JobStatus> {
    const timeoutMs = this.#timeoutOf(options);
    const call: JobCall = { request: randomUUID(), job, timeoutMs, dryRun: true };
    return (await this.#call(ADMIN_CALLS.startJob, call, options)) as JobStatus;
  }

  async cancelJob(job: number, options: AdminOptions = {}): Promise<JobStatus> {
    const timeoutMs = this.#timeoutOf(options);
    mustNumber('job', job);
    return (await this.#change(ADMIN_CALLS.cancelJob, { job, timeoutMs }, options)) as JobStatus;
  }

  /** Answers when the job is over, or after `waitMs` with how far it has come. */
  async watchJob(job: number, waitMs: number, options: AdminOptions = {}): Promise<JobStatus> {
    mustNumber('job', job);
    const call = { job, timeoutMs: mustWaitMs('waitMs', waitMs) };
    const patient = { ...options, timeoutMs: call.timeoutMs + this.#timeoutOf(options) };
    return (await this.#call(ADMIN_CALLS.watchJob, call, patient)) as JobStatus;
  }

  /** Open jobs and the last that are over. */
  async jobs(options: AdminOptions = {}): Promise<readonly JobStatus[]> {
    return (await this.#call(ADMIN_CALLS.listJobs, {}, options)) as readonly JobStatus[];
  }

  /** What the balancer would do, has just begun, or that it pauses. */
  async balance(verb: BalanceVerb, options: AdminOptions = {}): Promise<BalanceStatus> {
    const timeoutMs = this.#timeoutOf(options);
    const call = { verb, timeoutMs };
    const status = await (verb === 'plan'
      ? this.#call(ADMIN_CALLS.balance, call, options)
      : this.#change(ADMIN_CALLS.balance, call, options));
    return status as BalanceStatus;
  }

  /** A node that is being drained, or was, is given replicas again. */
  async serveNode(node: number, options: AdminOptions = {}): Promise<void> {
    const timeoutMs = this.#timeoutOf(options);
    mustNumber('node', node);
    await this.#change(ADMIN_CALLS.serveNode, { node, timeoutMs }, options);
  }

  /** A drained node leaves the cluster for good; asked twice it is gone once. */
  async removeNode(node: number, options: AdminOptions = {}): Promise<void> {
    const timeoutMs = this.#timeoutOf(options);
    mustNumber('node', node);
    await this.#change(ADMIN_CALLS.removeNode, { node, timeoutMs }, options);
  }

  #timeoutOf({ timeoutMs = this.#timeoutMs }: AdminOptions): number {
    return mustWaitMs('timeoutMs', timeoutMs);
  }

  #addresses(options: AdminOptions): readonly string[] {
    if (options.node === undefined) return this.#nodes.addresses;
    const address = this.#nodes.steering.addressOf(options.node);
    if (address !== null) return [address];
    throw new RkvError(
      'NOT_FOUND',
      `node ${options.node} is not in the cluster or its door is off`,
    );
  }

  /** What changes nothing: an answer that got lost is as good as a refusal. */
  async #call<Request, Response>(
    call: Call<Request, Response>,
    request: Request,
    options: AdminOptions,
  ): Promise<Response> {
    const result = await this.#ask(call, request, options);
    if ('error' in result) throw result.error;
    return result.response;
  }

  /** What a node may have done although its answer got lost. */
  async #change<Request, Response>(
    call: Call<Request, Response>,
    request: Request,
    options: AdminOptions,
  ): Promise<Response> {
    const result = await this.#ask(call, request, options);
    if (!('error' in result)) return result.response;
    if (!result.isLost) throw result.error;
    throw new RkvError('OUTCOME_UNKNOWN', 'no answer came; it may or may not be done', {
      cause: result.error,
    });
  }

  /**
   * One node after the other, until one answers: what is asked twice is done once (a job has the
   * id of its request).
   */
  async #ask<Request, Response>(
    call: Call<Request, Response>,
    request: Request,
    options: AdminOptions,
  ): Promise<{ readonly response: Response } | Failure> {
    const addresses = this.#addresses(options);
    const deadline = Date.now() + this.#timeoutOf(options) + MARGIN_MS;
    const tried = addresses.join(', ');
    let error = new RkvError('UNREACHABLE', `no node could be reached at ${tried}`);
    let isLost = false;
    for (const address of addresses) {
      if (this.#closed) break;
      const result = await this.#unary(address, call, request, deadline);
      if ('response' in result) return result;
      isLost ||= result.isLost;
      if (result.error.code === 'UNREACHABLE') continue;
      error = result.error;
      break;
    }
    if (this.#closed) error = new RkvError('CANCELLED', 'this client is closed');
    return { error, isLost };
  }

  #unary<Request, Response>(
    address: string,
    call: Call<Request, Response>,
    request: Request,
    deadline: number,
  ): Promise<{ readonly response: Response } | Failure> {
    return new Promise((resolve) => {
      const running = this.#channel(address).makeUnaryRequest(
        call.path,
        call.request.encode,
        (bytes: Buffer) => call.response.decode(bytes),
        request,
        { deadline },
        (error, response) => {
          this.#running.delete(running);
          // Only a call that has got a connection has the context of one.
          const wasSent = running.getAuthContext() !== null;
          if (error !== null) resolve(failureOf(error, address, wasSent));
          else resolve({ response: response as Response });
        },
      );
      this.#running.add(running);
    });
  }

  #channel(address: string): GrpcClient {
    let channel = this.#channels.get(address);
    if (channel === undefined) {
      channel = new GrpcClient(address, credentials.createInsecure(), CHANNEL_OPTIONS);
      this.#channels.set(address, channel);
    }
    return channel;
  }

  /** Calls that still wait are rejected, as are later ones. */
  close(): void {
    this.#closed = true;
    for (const call of this.#running) call.cancel();
    for (const channel of this.#channels.values()) channel.close();
    this.#channels.clear();
  }
}
