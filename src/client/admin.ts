/** Client for the gRPC Admin service. */
import { randomUUID } from 'node:crypto';
import {
  type ClientUnaryCall,
  type Client as GrpcClient,
  type ServiceError,
  status,
} from '@grpc/grpc-js';
import type { ReadChangesRequest, RenewArchiveRequest } from '../api/archive.js';
import type { ReadBackupRequest, StartRestoreRequest } from '../api/backup.js';
import type { BalanceAction, BalanceStatus } from '../api/balance.js';
import type {
  ClientKill,
  ClientList,
  ClientQuery,
  NodeFilter,
  SlowlogList,
  SlowlogQuery,
} from '../api/diagnostics.js';
import { type JobRequest, type JobStatus, parseStartJobRequest } from '../api/jobs.js';
import type {
  ClusterStatus,
  LongCommandList,
  LongCommandStatus,
  SettingChange,
  SettingList,
} from '../api/status.js';
import type { User, UserChange, UserRecord } from '../api/users.js';
import { RkvError } from '../common/errors.js';
import { ADMIN_METHODS, type UnaryMethod } from '../rpc/codec/client/admin.js';
import { passThrough } from '../rpc/codec/wire.js';
import { openChannel, reportedError } from './connection.js';
import type { Dispatcher } from './dispatcher.js';
import { normalizeTimeoutMs } from './validation.js';

/** Options accepted by every admin call. */
export interface AdminOptions {
  /** Call timeout in milliseconds. Defaults to the client's timeout. */
  readonly timeoutMs?: number;
  /** Send the call only to the node with this ID, without failover. */
  readonly node?: number;
}

/**
 * User management, available as `client.admin.users`. Every call needs the admin right. A change
 * rejects with `USAGE` for an invalid field, and with `CONFLICT` if no administrator would remain.
 */
export interface UserAdmin {
  /** Returns the users by name. An empty list means that access control is off. */
  list(): Promise<readonly User[]>;
  /**
   * Creates a user. The first one must have the admin right, and turns on access control.
   *
   * @throws {RkvError} `CONFLICT` if the user exists with other settings.
   */
  add(name: string, settings: UserChange & { readonly password: string }): Promise<User>;
  /**
   * Changes a user, with effect on its open connections.
   *
   * @throws {RkvError} `NOT_FOUND`.
   */
  update(name: string, change: UserChange): Promise<User>;
  /** Deletes a user and closes its connections. Returns whether it existed. */
  remove(name: string): Promise<boolean>;
  /** @internal Returns the users with their password hashes, for a backup. */
  export(): Promise<readonly UserRecord[]>;
  /** @internal Adds exported users, except those that already exist. */
  import(records: readonly UserRecord[]): Promise<void>;
}

/** Added to the client's deadline so that the server times out first and can report why. */
const MARGIN_MS = 200;

/** A second attempt at one of these would find the work done, and report that it did nothing. */
const NOT_REPEATABLE: ReadonlySet<unknown> = new Set([
  ADMIN_METHODS.cancelLongCommand,
  ADMIN_METHODS.killClients,
  ADMIN_METHODS.removeUser,
  ADMIN_METHODS.resetSlowlog,
]);

/** A request whose `timeoutMs`, if it has that field, defaults to the call's. */
type Untimed<Request> = Request | Omit<Request, 'timeoutMs'>;

/** A failed attempt. */
interface Failure {
  readonly error: RkvError;
  /** True if the request may have reached the node but no response arrived. */
  readonly outcomeUnknown: boolean;
  /** The node runs a release that lacks the method. */
  readonly isUnsupported?: boolean;
}

function toRkvError(error: ServiceError, address: string): RkvError {
  switch (error.code) {
    case status.UNAVAILABLE:
    // gRPC reports CANCELLED when the node closes the connection mid-call.
    case status.CANCELLED:
      return new RkvError('UNREACHABLE', `cannot reach any node at ${address}`);
    case status.DEADLINE_EXCEEDED:
      return new RkvError('TIMEOUT', `${address} did not respond before the deadline`);
    default:
      return new RkvError('INTERNAL', `${address}: ${error.details}`, { cause: error });
  }
}

/**
 * Cluster administration, available as `client.admin`.
 *
 * Calls fail over to the next known node. All of them reject with an {@link RkvError}: `USAGE` for
 * an invalid argument, `UNREACHABLE` or `TIMEOUT` if no node responds, and `OUTCOME_UNKNOWN` if a
 * change was sent but its response was lost.
 */
export class AdminClient {
  /** Users and their permissions. */
  readonly users: UserAdmin = {
    list: () => this.#query(ADMIN_METHODS.listUsers, {}),
    add: (name, settings) => this.#mutate(ADMIN_METHODS.addUser, { ...settings, name }),
    update: (name, change) => this.#mutate(ADMIN_METHODS.updateUser, { ...change, name }),
    remove: (name) => this.#mutate(ADMIN_METHODS.removeUser, { name }),
    export: () => this.#query(ADMIN_METHODS.exportUsers, {}),
    import: (records) => this.#mutate(ADMIN_METHODS.importUsers, records),
  };
  /** @internal The low-level calls behind `rkv backup`. All of them may be repeated. */
  readonly backup = {
    /** Captures the state of all shards at one moment. Pauses writes briefly. */
    open: () => this.#query(ADMIN_METHODS.openBackup, {}),
    /** Returns a chunk of one node's part, or null after its last. */
    read: async (request: ReadBackupRequest) => {
      const { chunk } = await this.#query(ADMIN_METHODS.readBackup, request);
      return chunk.length === 0 ? null : chunk;
    },
    /** Frees the disk space that an open backup retains. */
    release: (id: string) => this.#query(ADMIN_METHODS.releaseBackup, { id }),
    /** Records that a backup has just been written in full, for monitoring. */
    record: () => this.#query(ADMIN_METHODS.recordBackup, {}),
    /** Closes an empty cluster to clients. If `isLoaded`, an earlier run has loaded every chunk. */
    startRestore: (request: StartRestoreRequest) =>
      this.#query(ADMIN_METHODS.startRestore, request),
    /** Loads a chunk. The chunks of a bucket must be loaded in the order in which they were read. */
    restoreChunk: (id: number, chunk: Uint8Array) =>
      this.#query(ADMIN_METHODS.restoreChunk, { id, chunk }),
    /** Adds the users if the cluster has none, and opens it. Call only after loading every chunk. */
    finishRestore: (id: number, users: readonly UserRecord[]) =>
      this.#query(ADMIN_METHODS.finishRestore, { id, users }),
    /**
     * Deletes the keys of an unfinished restore, and opens the cluster to clients.
     *
     * @param id - If given, the call fails with `CONFLICT` unless this is the latest restore.
     *   Required to abort an import.
     */
    abortRestore: (id?: number) => this.#query(ADMIN_METHODS.abortRestore, { id }),
    /** Returns the latest restore or import, or null if there has been none. Linearizable. */
    getRestore: async () => (await this.#query(ADMIN_METHODS.getRestore, {})).restore,
  };
  /** @internal The calls of the archiver. All of them may be repeated. See docs/internals/archive.md. */
  readonly archive = {
    renew: (request: RenewArchiveRequest, timeoutMs: number) =>
      this.#queryWorkingNode(ADMIN_METHODS.renewArchive, request, timeoutMs),
    mark: (pauseMs: number, timeoutMs: number) =>
      this.#queryWorkingNode(ADMIN_METHODS.markArchive, { pauseMs }, timeoutMs),
    read: (request: ReadChangesRequest, timeoutMs: number) =>
      this.#queryWorkingNode(ADMIN_METHODS.readChanges, request, timeoutMs),
    openBackup: (timeoutMs: number) =>
      this.#queryWorkingNode(ADMIN_METHODS.openBackup, {}, timeoutMs),
    forget: () => this.#query(ADMIN_METHODS.forgetArchive, {}),
  };
  /** Supplies the endpoints, topology and credentials. */
  readonly #dispatcher: Dispatcher;
  readonly #channels = new Map<string, GrpcClient>();
  readonly #activeCalls = new Set<ClientUnaryCall>();
  #closed = false;
  /** The index of the address that calls try first. See `#queryWorkingNode`. */
  #firstAddress = 0;

  constructor(dispatcher: Dispatcher) {
    this.#dispatcher = dispatcher;
  }

  /**
   * Returns the status of every node and shard.
   *
   * @throws {RkvError} `NOT_READY` while the node is starting.
   */
  async status(options: AdminOptions = {}): Promise<ClusterStatus> {
    return this.#query(ADMIN_METHODS.status, {}, options);
  }

  /**
   * Transfers leadership of a shard to its replica on `toNode`, and pins it there until `unpinLeader`.
   *
   * @throws {RkvError} `NOT_FOUND` for an unknown shard; `CONFLICT` if the node is slow, cordoned or
   *   has no voting replica; `NOT_READY` if it is down; `OUTCOME_UNKNOWN` if the transfer may still
   *   complete.
   * @see Raft dissertation, section 3.10
   */
  async transferLeader(shard: number, toNode: number, options: AdminOptions = {}): Promise<void> {
    await this.#mutate(ADMIN_METHODS.transferLeader, { shard, toNode }, options);
  }

  /**
   * Lets the balancer choose the shard's leader again. Does nothing if the leader is not pinned.
   *
   * @throws {RkvError} `NOT_FOUND` for an unknown shard.
   */
  async unpinLeader(shard: number, options: AdminOptions = {}): Promise<void> {
    await this.#mutate(ADMIN_METHODS.unpinLeader, { shard }, options);
  }

  /** @internal Performs a write and a linearizable read on every shard, and returns the shard IDs. */
  async probe(options: AdminOptions = {}): Promise<readonly number[]> {
    return this.#query(ADMIN_METHODS.probe, {}, options);
  }

  /** Returns the effective configuration of the responding node. */
  async options(
    options: AdminOptions = {},
  ): Promise<Readonly<Record<string, string | number | boolean | null>>> {
    return this.#query(ADMIN_METHODS.options, {}, options);
  }

  /** Returns the options of all nodes, with the source of each value. Needs no quorum. */
  async settings(options: AdminOptions = {}): Promise<SettingList> {
    return this.#query(ADMIN_METHODS.listSettings, {}, options);
  }

  /**
   * Atomically changes cluster settings, and returns what the nodes now use. Null resets a setting.
   *
   * @throws {RkvError} `CONFLICT` if a concurrent request has changed one of them.
   */
  async changeSettings(
    values: SettingChange['values'],
    options: AdminOptions = {},
  ): Promise<SettingList> {
    // The version keeps a resent or delayed request from undoing a later change.
    const { version } = await this.settings(options);
    const call = { values, ifVersion: version };
    return this.#mutate(ADMIN_METHODS.changeSettings, call, options);
  }

  /**
   * Reads a key from one node's local replica, bypassing Raft. The result may be stale.
   *
   * @returns The value, or null if the replica does not have the key.
   * @internal
   */
  async localRead(
    database: number,
    key: Uint8Array,
    options: AdminOptions & { readonly node: number },
  ): Promise<Uint8Array | null> {
    return (await this.#query(ADMIN_METHODS.localRead, { database, key }, options)).value;
  }

  /** Starts a job and returns its initial status. Use {@link watchJob} to wait for it. */
  async startJob(job: JobRequest, options: AdminOptions = {}): Promise<JobStatus> {
    const timeoutMs = this.#resolveTimeout(options);
    const call = parseStartJobRequest({ request: randomUUID(), job, timeoutMs });
    return this.#mutate(ADMIN_METHODS.startJob, call, options);
  }

  /** Validates and plans a job without starting it. */
  async previewJob(job: JobRequest, options: AdminOptions = {}): Promise<JobStatus> {
    const timeoutMs = this.#resolveTimeout(options);
    const call = parseStartJobRequest({ request: randomUUID(), job, timeoutMs, dryRun: true });
    return this.#query(ADMIN_METHODS.startJob, call, options);
  }

  /** Requests cancellation of a job and returns its status. */
  async cancelJob(job: number, options: AdminOptions = {}): Promise<JobStatus> {
    return this.#mutate(ADMIN_METHODS.cancelJob, { job }, options);
  }

  /** Returns a job's status when it finishes, or after `waitMs` milliseconds if it has not. */
  async watchJob(job: number, waitMs: number, options: AdminOptions = {}): Promise<JobStatus> {
    const call = { job, timeoutMs: normalizeTimeoutMs('waitMs', waitMs) };
    const timeoutMs = call.timeoutMs + this.#resolveTimeout(options);
    return this.#query(ADMIN_METHODS.watchJob, call, { ...options, timeoutMs });
  }

  /** Lists active and recently finished jobs. */
  async jobs(options: AdminOptions = {}): Promise<readonly JobStatus[]> {
    return this.#query(ADMIN_METHODS.listJobs, {}, options);
  }

  /** Lists the long commands of all nodes. A user without the admin right sees only its own. */
  async longCommands(options: AdminOptions = {}): Promise<LongCommandList> {
    return this.#query(ADMIN_METHODS.listLongCommands, {}, options);
  }

  /**
   * Stops a long command, which then writes nothing, and returns its last status.
   *
   * @throws {RkvError} `NOT_FOUND` if it has ended, `CONFLICT` if it is already committing, or
   *   `NOT_READY` if its node is unreachable.
   */
  async cancelLongCommand(id: string, options: AdminOptions = {}): Promise<LongCommandStatus> {
    return this.#mutate(ADMIN_METHODS.cancelLongCommand, { id }, options);
  }

  /** Returns the slow Redis commands of all nodes that respond. */
  async slowlog(query: SlowlogQuery = {}, options: AdminOptions = {}): Promise<SlowlogList> {
    return this.#query(ADMIN_METHODS.getSlowlog, query, options);
  }

  /** Clears the slow logs, and returns the number of entries as `cleared`. */
  async resetSlowlog(filter: NodeFilter = {}, options: AdminOptions = {}) {
    return this.#mutate(ADMIN_METHODS.resetSlowlog, filter, options);
  }

  /** Lists the Redis connections of all nodes that respond. */
  async clients(query: ClientQuery = {}, options: AdminOptions = {}): Promise<ClientList> {
    return this.#query(ADMIN_METHODS.listClients, query, options);
  }

  /** Closes the matching Redis connections, and returns their number as `killed`. */
  async killClients(filter: ClientKill, options: AdminOptions = {}) {
    return this.#mutate(ADMIN_METHODS.killClients, filter, options);
  }

  /** Previews, runs, pauses or resumes the balancer. */
  async balance(verb: BalanceAction, options: AdminOptions = {}): Promise<BalanceStatus> {
    return verb === 'plan'
      ? this.#query(ADMIN_METHODS.balance, { verb }, options)
      : this.#mutate(ADMIN_METHODS.balance, { verb }, options);
  }

  /** Undoes a drain, making the node eligible for replicas again. */
  async undrainNode(node: number, options: AdminOptions = {}): Promise<void> {
    await this.#mutate(ADMIN_METHODS.undrainNode, { node }, options);
  }

  /**
   * Prepares a node for maintenance: it hands over its leaders, keeps its replicas, and is not
   * replaced while it is down. Resolves once it is safe to stop, in about a second. Idempotent.
   *
   * @throws {RkvError} `NOT_FOUND` for an unknown node; `CONFLICT` if a shard or the metadata group
   *   depends on the node; `OUTCOME_UNKNOWN` if the node may be
   *   cordoned, but is not yet safe to stop.
   */
  async cordonNode(node: number, options: AdminOptions = {}): Promise<void> {
    await this.#mutate(ADMIN_METHODS.cordonNode, { node }, options);
  }

  /**
   * Undoes `cordonNode`. Does nothing if the node is not cordoned.
   *
   * @throws {RkvError} `NOT_FOUND` for an unknown node.
   */
  async uncordonNode(node: number, options: AdminOptions = {}): Promise<void> {
    await this.#mutate(ADMIN_METHODS.uncordonNode, { node }, options);
  }

  /** Permanently removes a drained node from the cluster. Idempotent. */
  async removeNode(node: number, options: AdminOptions = {}): Promise<void> {
    await this.#mutate(ADMIN_METHODS.removeNode, { node }, options);
  }

  #resolveTimeout({ timeoutMs = this.#dispatcher.timeoutMs }: AdminOptions): number {
    return normalizeTimeoutMs('timeoutMs', timeoutMs);
  }

  #addresses(options: AdminOptions): readonly string[] {
    if (options.node === undefined) {
      const { addresses } = this.#dispatcher;
      const first = this.#firstAddress % addresses.length;
      return [...addresses.slice(first), ...addresses.slice(0, first)];
    }
    const address = this.#dispatcher.routingTable.addressOf(options.node);
    if (address !== null) return [address];
    throw new RkvError(
      'NOT_FOUND',
      `node ${options.node} is not in the cluster or has gRPC disabled`,
    );
  }

  /**
   * After any failure, later calls start at the next node. A frozen or isolated node still accepts
   * connections, and would otherwise hold up a long-lived caller for good.
   */
  async #queryWorkingNode<Request, Response>(
    call: UnaryMethod<Request, Response>,
    request: NoInfer<Request>,
    timeoutMs: number,
  ): Promise<Response> {
    const first = this.#firstAddress;
    try {
      return await this.#query(call, request, { timeoutMs });
    } catch (error) {
      if (this.#firstAddress === first) this.#firstAddress++;
      throw error;
    }
  }

  /** Makes a call that changes state, for which a lost response means `OUTCOME_UNKNOWN`. */
  #mutate<Request, Response>(
    call: UnaryMethod<Request, Response>,
    request: NoInfer<Untimed<Request>>,
    options: AdminOptions = {},
  ): Promise<Response> {
    return this.#query(call, request, options, (cause) => {
      const message =
        'no response received; check the cluster status to see whether the change was made';
      return new RkvError('OUTCOME_UNKNOWN', message, { cause, hint: 'rkv status' });
    });
  }

  /**
   * Tries each node until one responds. This is safe because admin calls are idempotent (jobs are
   * deduplicated by request ID). The exceptions, `NOT_REPEATABLE`, are sent at most once.
   *
   * @param whenLost - Gives the error if a response was lost. For a read, that is an ordinary failure.
   */
  async #query<Request, Response>(
    call: UnaryMethod<Request, Response>,
    request: NoInfer<Untimed<Request>>,
    options: AdminOptions = {},
    whenLost = (error: RkvError) => error,
  ): Promise<Response> {
    const timeoutMs = this.#resolveTimeout(options);
    const timed = call.hasTimeout ? { timeoutMs, ...request } : request;
    const encoded = call.request.encode(timed as Request);
    const addresses = this.#addresses(options);
    const deadline = Date.now() + timeoutMs + MARGIN_MS;
    const tried = addresses.join(', ');
    let error = new RkvError('UNREACHABLE', `cannot reach any node at ${tried}`);
    let outcomeUnknown = false;
    for (const address of addresses) {
      if (this.#closed) break;
      const result = await this.#unary(address, call, encoded, deadline);
      if ('response' in result) return result.response;
      if (result.isUnsupported) {
        // During an upgrade, another node may already have the method.
        error = result.error;
        continue;
      }
      outcomeUnknown ||= result.outcomeUnknown;
      const mayRepeat = !(outcomeUnknown && NOT_REPEATABLE.has(call));
      if (result.error.code === 'UNREACHABLE' && mayRepeat) continue;
      error = result.error;
      break;
    }
    if (this.#closed) error = new RkvError('CANCELLED', 'this client is closed');
    throw outcomeUnknown ? whenLost(error) : error;
  }

  #unary<Request, Response>(
    address: string,
    call: UnaryMethod<Request, Response>,
    request: Buffer,
    deadline: number,
  ): Promise<{ readonly response: Response } | Failure> {
    const channel = this.#channels.get(address) ?? openChannel(address, this.#dispatcher);
    this.#channels.set(address, channel);
    return new Promise((resolve) => {
      const activeCall = channel.makeUnaryRequest(
        call.path,
        passThrough,
        call.response.decode,
        request,
        { deadline },
        (error, response) => {
          this.#activeCalls.delete(activeCall);
          if (error === null) return resolve({ response: response as Response });
          if (error.code === status.UNIMPLEMENTED) {
            const message = `the node at ${address} does not support ${call.path}`;
            const refusal = new RkvError('CONFLICT', message, { hint: 'upgrade the node' });
            return resolve({ error: refusal, outcomeUnknown: false, isUnsupported: true });
          }
          const reported = reportedError(error);
          // A call has an auth context only after it was assigned a connection.
          const outcomeUnknown = reported === null && activeCall.getAuthContext() !== null;
          resolve({ error: reported ?? toRkvError(error, address), outcomeUnknown });
        },
      );
      this.#activeCalls.add(activeCall);
    });
  }

  /** @internal Rejects pending and future calls. */
  close(): void {
    this.#closed = true;
    for (const call of this.#activeCalls) call.cancel();
    for (const channel of this.#channels.values()) channel.close();
    this.#channels.clear();
  }
}
