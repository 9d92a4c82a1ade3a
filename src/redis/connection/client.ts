/** Per-connection state visible to commands: name, database, protocol, transaction, tracking and flags. */

import type { Duplex } from 'node:stream';
import { LEASE, LINEARIZABLE, type ReadMode } from '../../api/request.js';
import type { Waiter } from '../../cluster/blocking/waiter.js';
import type { LocalShard } from '../../cluster/router/routing-table.js';
import { WrittenBuckets } from '../../cluster/router/written-buckets.js';
import { socketAddress } from '../../common/address.js';
import type { NameMap } from '../../common/map-key.js';
import type { BatchMember } from '../../kv/request.js';
import type { Args } from '../../kv/spec/spec.js';
import { type Credentials, NOT_LOGGED_IN } from '../../server/auth/access-control.js';
import type { Caller } from '../../server/auth/caller.js';
import type { ClientSlot } from '../../server/client-pool.js';
import type { Protocol } from '../codec/reply-writer.js';
import type { ClientSubscriber, PushTarget } from './subscriber.js';
import type { Tracker } from './tracker.js';

export const MAX_CLIENTS_ERROR = 'ERR max number of clients reached';

export type Mode = 'standalone' | 'cluster' | 'sentinel';

/** Set by CLIENT REPLY; `skip` suppresses the next reply. */
export type ReplyMode = 'on' | 'off' | 'skip';

/** What a connection needs of a TCP, TLS or in-process socket. */
export interface ClientSocket extends Duplex {
  readonly remoteAddress?: string | undefined;
  readonly remotePort?: number | undefined;
  readonly localAddress?: string | undefined;
  readonly localPort?: number | undefined;
  setTimeout(ms: number): void;
  destroySoon(): void;
}

export interface ClientControl extends PushTarget {
  readonly slot: ClientSlot;
  /** Closes the connection after sending pending replies. */
  endWhenSent(): void;
  setProtocol(protocol: Protocol): void;
  /** Like `AccessControl.login`. The connection's time limit for logging in does not cut it short. */
  checkPassword(credentials: Credentials): Promise<Caller>;
  /** Changes the user, and ends any wait or subscription that the new one may not have. */
  setCaller(caller: Caller): void;
  /** Whether all replies have been written to the socket. */
  readonly idle: boolean;
  /** Bytes received but not yet parsed. */
  readonly unreadBytes: number;
  /** Called when a command completes: there may be output to flush and room for more commands. */
  onProgress(): void;
  /** Returns false if a read's reply does not fit. The read reruns once `awaitsMemory` is false. */
  admitReply(bytes: number): boolean;
  readonly awaitsMemory: boolean;
  /** Size of the replies that the client has not received, including those that wait for earlier ones. */
  readonly unsentBytes: number;
  /** Size of the replies that are spooled in memory or on disk. Not part of `unsentBytes`. */
  readonly spooledBytes: number;
  /** Call before writing a reply that may by itself exceed the limit on unsent bytes. */
  exemptFromOutputLimit(bytes: number): void;
  /**
   * Sends an encoded reply after the output so far, as fast as the client reads. Never rejects: a
   * failure closes the connection, since part of the reply may have been sent.
   */
  stream(chunks: AsyncIterable<Uint8Array>): Promise<void>;
  /**
   * Sends the output so far, and buffers further output until the promise resolves. The caller must
   * be a barrier command that awaits the result, so that no reply is streamed meanwhile.
   */
  holdOutput(until: Promise<void>): Promise<void>;
  /** @param line - RESP-encoded, and shared by all monitors. */
  sendMonitorLine(line: Buffer): void;
}

export type BlockedCommand = Pick<Waiter, 'isBlocked' | 'result' | 'cancel'>;

export class Client {
  readonly id: number;
  readonly mode: Mode;
  readonly address: string;
  readonly localAddress: string;
  /** Monotonic milliseconds. */
  readonly connectedAt: number;
  readonly control: ClientControl;
  lastActiveAt: number;
  /** Set through `control.setCaller`. */
  caller = NOT_LOGGED_IN;
  name = '';
  libName = '';
  libVersion = '';
  database = 0;
  protocol: Protocol = 2;
  reply: ReplyMode = 'on';
  lastCommand = 'NULL';
  transaction: MultiBlock | null = null;
  /** Revisions recorded by WATCH, keyed by `database:key`. */
  watched: NameMap<Watched> | null = null;
  /** Approximate memory used by `watched`. */
  watchedBytes = 0;
  /**
   * Set while a WATCH has failed for a reason that Redis does not have, so that EXEC must not run. It is
   * a digest of the keys if repeating that WATCH makes up for the failure.
   */
  failedWatch: string | null = null;
  /**
   * The replica on this node that answered the latest WATCH, after a quorum round. Plain reads may rely
   * on its lease. Its applied state only grows, so even with a wrong clock they see nothing older than
   * the WATCH did. That is all that EXEC needs, also for a key that is read but not watched:
   *
   * 1. A writer sets `data`, and then `version`.
   * 2. The client watches `version`, and reads `data`.
   * 3. If the WATCH saw the new `version`, the replica has the new `data` too. If not, EXEC aborts.
   *
   * No other replica gives that guarantee. If `data` is in another shard, its deposed leader may have
   * missed step 1. For the same reason, each WATCH ends the pin of the one before. A write ends it too,
   * because it may be applied by a new leader, and the connection must read its own writes.
   *
   * @see docs/internals/raft.md#leader-leases
   */
  pinnedReplica: LocalShard | null = null;
  /** The blocking command that is running. */
  waiter: BlockedCommand | null = null;
  /** The buckets with writes that WAIT has not yet found on every follower. */
  readonly written = new WrittenBuckets();
  /** Created by the first subscription. */
  subscriber: ClientSubscriber | null = null;
  /** Set by CLIENT TRACKING ON. */
  tracker: Tracker | null = null;
  noEvict = false;
  noTouch = false;
  isMonitor = false;
  readonlyReads = false;

  constructor(id: number, mode: Mode, socket: ClientSocket, control: ClientControl, now: number) {
    this.id = id;
    this.mode = mode;
    this.address = socketAddress(socket.remoteAddress, socket.remotePort);
    this.localAddress = socketAddress(socket.localAddress, socket.localPort);
    this.connectedAt = now;
    this.lastActiveAt = now;
    this.control = control;
  }

  get isSubscribed(): boolean {
    return this.subscriber?.isSubscribed === true;
  }

  /** RESP2 cannot tell messages from replies, so its subscribers are limited to a few commands. */
  get isInSubscriberMode(): boolean {
    return this.isSubscribed && this.protocol === 2;
  }

  /** Also clears the watched keys. */
  endTransaction(): void {
    this.transaction = null;
    this.unwatch();
  }

  unwatch(): void {
    this.watched = null;
    this.watchedBytes = 0;
    this.failedWatch = null;
    this.pinnedReplica = null;
  }

  /** Restores the state of a new connection (RESET). */
  reset(): void {
    this.name = '';
    this.database = 0;
    this.reply = 'on';
    this.endTransaction();
    this.subscriber?.close();
    this.subscriber = null;
    this.noEvict = false;
    this.noTouch = false;
    this.isMonitor = false;
    this.readonlyReads = false;
  }
}

export interface Watched {
  readonly database: number;
  readonly key: Uint8Array;
  /** See `Keyspace.watchRevision`. */
  readonly revision: number;
}

/**
 * Reads may use a leader lease, if leases are on, and READONLY can allow stale ones. Neither applies while keys are
 * watched: EXEC validates the latest revisions, so the reads it depends on need a quorum too. So do those
 * of a tracking client, since a stale read could return a value whose invalidation has already been sent.
 *
 * The router makes one exception, for a single try at a time: see `Client.pinnedReplica`.
 */
export function selectReadMode(
  { readonlyReads, watched, tracker }: Client,
  { staleReadMs }: { readonly staleReadMs: number },
): ReadMode {
  if (watched !== null || tracker !== null) return LINEARIZABLE;
  // A stale read with a bound of 0 would not do: it skips the validation across shards.
  return readonlyReads && staleReadMs > 0 ? { kind: 'stale', maxStalenessMs: staleReadMs } : LEASE;
}

/** Each node has its own range of IDs, so that an ID from one node matches no client of another. */
const IDS_PER_NODE = 1e11;

/** Returns the ID of the node that issues this client ID. */
export const nodeOfClient = (id: number): number => Math.ceil(id / IDS_PER_NODE);

export function clientFlags(client: Client): string {
  let flags = '';
  if (client.isMonitor) flags += 'O';
  if (client.isSubscribed) flags += 'P';
  if (client.transaction !== null) flags += 'x';
  if (client.waiter?.isBlocked) flags += 'b';
  if (client.tracker !== null) flags += 't';
  if (client.tracker?.isRedirectBroken) flags += 'R';
  if (client.tracker?.isBroadcast) flags += 'B';
  if (client.noEvict) flags += 'e';
  if (client.noTouch) flags += 'T';
  if (client.readonlyReads) flags += 'r';
  return flags === '' ? 'N' : flags;
}

/** Formats one line of CLIENT LIST. `now` is in monotonic milliseconds. */
export function formatClientLine(client: Client, now: number): string {
  const seconds = (ms: number): number => Math.max(0, Math.floor((now - ms) / 1000));
  const { transaction, watched, control, subscriber } = client;
  const fields: readonly (readonly [string, string | number])[] = [
    ['id', client.id],
    ['addr', client.address],
    ['laddr', client.localAddress],
    ['fd', client.id % IDS_PER_NODE],
    ['name', client.name],
    ['age', seconds(client.connectedAt)],
    ['idle', seconds(client.lastActiveAt)],
    ['flags', clientFlags(client)],
    ['db', client.database],
    ['sub', subscriber?.names.channel.size ?? 0],
    ['psub', subscriber?.names.pattern.size ?? 0],
    ['ssub', subscriber?.names.shard.size ?? 0],
    ['multi', transaction?.queued.length ?? -1],
    ['watch', watched?.size ?? 0],
    ['qbuf', control.unreadBytes],
    ['qbuf-free', 0],
    ['argv-mem', 0],
    ['multi-mem', transaction?.bytes ?? 0],
    ['rbs', 0],
    ['rbp', 0],
    ['obl', 0],
    ['oll', 0],
    ['omem', control.unsentBytes + control.spooledBytes],
    ['tot-mem', control.unreadBytes + control.unsentBytes + control.spooledBytes],
    ['events', 'r'],
    ['cmd', client.lastCommand],
    ['user', client.caller.user],
    ['redir', client.tracker?.options.redirect ?? -1],
    ['resp', client.protocol],
    ['lib-name', client.libName],
    ['lib-ver', client.libVersion],
  ];
  return fields.map(([name, value]) => `${name}=${value}`).join(' ');
}

/** The clients of the data ports or of the Sentinel port, indexed by ID. */
export class Clients {
  readonly #byId = new Map<number, Client>();
  readonly #ids: { next: number };
  /** Total connections accepted since startup. */
  accepted = 0;
  rejected = 0;

  /** @param sibling - Shares its sequence of IDs, which keeps them unique across ports. */
  constructor(nodeId: number, sibling?: Clients) {
    this.#ids = sibling ? sibling.#ids : { next: (nodeId - 1) * IDS_PER_NODE + 1 };
  }

  takeId(): number {
    return this.#ids.next++;
  }

  add(client: Client): void {
    this.#byId.set(client.id, client);
    this.accepted++;
  }

  remove(client: Client): void {
    this.#byId.delete(client.id);
  }

  get(id: number): Client | undefined {
    return this.#byId.get(id);
  }

  /** Returns the clients in connection order. */
  all(): Client[] {
    return [...this.#byId.values()];
  }
}

export interface QueuedCommand {
  readonly fullName: string;
  /** Copied, so that a long-lived transaction does not pin socket buffers. */
  readonly args: Args;
  /** The parsed data command, its error reply, or null for a local command. */
  readonly command: BatchMember | string | null;
}

/** The state of an open MULTI block. */
export class MultiBlock {
  readonly queued: QueuedCommand[] = [];
  /** The database for subsequent commands, which a queued SELECT changes. */
  database: number;
  bytes = 0;
  /** The number of arguments of all queued commands, including their names. */
  argumentCount = 0;
  /** A command was rejected while queueing, so EXEC replies with EXECABORT. */
  aborted = false;

  constructor(database: number) {
    this.database = database;
  }
}

/** Commands that run immediately inside MULTI instead of being queued. */
export const RUNS_IN_MULTI: ReadonlySet<string> = new Set([
  'multi',
  'exec',
  'discard',
  'watch',
  'quit',
  'reset',
]);
