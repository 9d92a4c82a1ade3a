/**
 * `rkv slowlog` and `rkv client` for the whole cluster. Each node filters, sorts and limits
 * its own rows, and the node that received the request merges them.
 */

import {
  CLIENT_ORDERS,
  CLIENT_TYPES,
  type ClientFilter,
  type ClientKill,
  type ClientList,
  type ClientQuery,
  type ClientStatus,
  DEFAULT_CLIENT_LIMIT,
  DEFAULT_SLOWLOG_LIMIT,
  mainPhases,
  type NodeFilter,
  SLOWEST_PER_PHASE,
  type SlowlogEntry,
  type SlowlogList,
  type SlowlogQuery,
} from '../../api/diagnostics.js';
import type { ClusterContext } from '../../cluster/context.js';
import { allNodes, fanOut } from '../../cluster/peers/fan-out.js';
import type { Messenger, RemoteCall } from '../../cluster/peers/messenger.js';
import { RkvError } from '../../common/errors.js';
import { escapeBytes } from '../../common/escape.js';
import type { Logger } from '../../common/logging/logger.js';
import { stripPort } from '../../common/logging/rate-limited-log.js';
import type { RedisDiagnostics } from '../../server/admin.js';
import { phasesOf, type SlowRequest, type SlowRequests } from '../../server/slow-requests.js';
import type { NodeId } from '../../shard/ids.js';
import { type Client, clientFlags, nodeOfClient } from '../connection/client.js';
import type { RespServer } from '../types.js';

/** Divided among the nodes, so that the cost of merging does not grow with the cluster. */
const MAX_LISTING_BYTES = 8 * 1024 * 1024;

type PageRequest = ClientQuery & { readonly limit: number; readonly maxBytes: number };
type Page<Row> = { readonly rows: Row[]; readonly total: number; readonly slowest?: Row[] };
type Order<Row> = (a: Row, b: Row) => number;

const ORDERS: Record<(typeof CLIENT_ORDERS)[number], Order<ClientStatus>> = {
  id: (a, b) => a.id - b.id,
  age: (a, b) => b.ageMs - a.ageMs,
  idle: (a, b) => b.idleMs - a.idleMs,
  memory: (a, b) => b.memoryBytes - a.memoryBytes,
};
const newestFirst: Order<SlowlogEntry> = (a, b) => Date.parse(b.time) - Date.parse(a.time);
const searchText = ({ address, name, user, library, command }: ClientStatus): string =>
  [address, name, user, library, command].join('\n').toLowerCase();
const sum = (counts: readonly number[]): number => counts.reduce((a, b) => a + b, 0);

export class Diagnostics implements RedisDiagnostics {
  /** Set once the RESP server has started. A node may have none. */
  redis: RespServer | undefined;
  readonly slowRequests: SlowRequests;
  readonly #cluster: ClusterContext;
  readonly #getSlowlog: RemoteCall<PageRequest, Page<SlowlogEntry>>;
  readonly #resetSlowlog: RemoteCall<null, number>;
  readonly #listClients: RemoteCall<PageRequest, Page<ClientStatus>>;
  readonly #killClients: RemoteCall<{ filter: ClientFilter; user: string }, number>;

  constructor(
    cluster: ClusterContext,
    messenger: Messenger,
    slowRequests: SlowRequests,
    auditLogger: Logger,
  ) {
    this.#cluster = cluster;
    this.slowRequests = slowRequests;
    const { node, clock } = cluster;
    const define = <Request, Response>(name: string, handler: (request: Request) => Response) =>
      messenger.define(name, 'json', handler);
    const select = (filter: ClientFilter, now: number) =>
      this.redis?.clients().filter((client) => matches(client, filter, now)) ?? [];

    const toEntry = (request: SlowRequest) => slowlogEntry(node, request);
    this.#getSlowlog = define(
      'getSlowlog',
      (request): Page<SlowlogEntry> => ({
        ...firstPage(slowRequests.newest, request, toEntry),
        slowest: slowestByPhase(slowRequests.slowest.map(toEntry)),
      }),
    );
    this.#resetSlowlog = define('resetSlowlog', () => slowRequests.reset());
    this.#listClients = define('listClients', (request) => {
      const now = clock.monotonic();
      const search = request.search?.toLowerCase();
      const rows = select(request, now)
        .map((client) => clientStatus(node, client, now))
        .filter((row) => !search || searchText(row).includes(search));
      return firstPage(rows.sort(ORDERS[request.sort ?? 'id']), request, (row) => row);
    });
    this.#killClients = define('killClients', ({ filter, user }) => {
      const victims = select(filter, clock.monotonic());
      for (const { control } of victims) control.destroy();
      auditLogger.info({ audit: true, user, filter, killed: victims.length }, 'killed clients');
      return victims.length;
    });
  }

  async slowlog(query: SlowlogQuery, timeoutMs: number): Promise<SlowlogList> {
    const request = { ...query, limit: query.limit ?? DEFAULT_SLOWLOG_LIMIT };
    const { rows, pages, ...rest } = await this.#merge(
      this.#getSlowlog,
      request,
      newestFirst,
      timeoutMs,
    );
    return {
      entries: rows,
      slowest: slowestByPhase(pages.flatMap((page) => page.slowest ?? [])),
      ...rest,
    };
  }

  async resetSlowlog(filter: NodeFilter, timeoutMs: number) {
    const nodes = this.#nodes(filter);
    const result = await fanOut(this.#cluster, this.#resetSlowlog, null, timeoutMs, nodes);
    return { cleared: sum(result.responses), unreachable: result.unreachable };
  }

  async clients(query: ClientQuery, timeoutMs: number): Promise<ClientList> {
    validate(query);
    const request = { ...query, limit: query.limit ?? DEFAULT_CLIENT_LIMIT };
    const order = ORDERS[query.sort ?? 'id'];
    const { rows, omitted, unreachable } = await this.#merge(
      this.#listClients,
      request,
      order,
      timeoutMs,
    );
    return { clients: rows, omitted, unreachable };
  }

  /** @param user - The requesting user, for the audit log of each node. */
  async killClients(filter: ClientKill, user: string, timeoutMs: number) {
    validate(filter);
    // A minimum of 0 excludes nothing, so it does not count as a filter.
    if (!Object.entries(filter).some(([field, value]) => field !== 'node' && value)) {
      const hint = 'add a filter, or confirm with --all (all=true in the API)';
      throw new RkvError('USAGE', 'this would close every connection', { hint });
    }
    const request = { filter, user };
    const nodes = this.#nodes(filter);
    const result = await fanOut(this.#cluster, this.#killClients, request, timeoutMs, nodes);
    return { killed: sum(result.responses), unreachable: result.unreachable };
  }

  async #merge<Row>(
    call: RemoteCall<PageRequest, Page<Row>>,
    query: Omit<PageRequest, 'maxBytes'>,
    order: Order<Row>,
    timeoutMs: number,
  ) {
    const nodes = this.#nodes(query);
    const request = { ...query, maxBytes: MAX_LISTING_BYTES / nodes.length };
    const { responses, unreachable } = await fanOut(this.#cluster, call, request, timeoutMs, nodes);
    const merged = responses.flatMap((page) => page.rows).sort(order);
    const rows = merged.slice(0, query.limit);
    const omitted = sum(responses.map(({ total }) => total)) - rows.length;
    return { rows, omitted, unreachable, pages: responses };
  }

  /** The nodes that can have a match. The failure of another node does not affect the result. */
  #nodes({ node, id }: ClientFilter): NodeId[] {
    const nodes = allNodes(this.#cluster).filter((known) => node === undefined || known === node);
    if (nodes.length === 0) throw new RkvError('NOT_FOUND', `there is no node ${node}`);
    return nodes.filter((known) => id === undefined || known === nodeOfClient(id));
  }
}

function validate({ type = 'normal', sort = 'id', address, name, user }: ClientQuery): void {
  if (!CLIENT_TYPES.includes(type))
    throw new RkvError('USAGE', `type must be one of ${CLIENT_TYPES.join(', ')}`);
  if (!CLIENT_ORDERS.includes(sort))
    throw new RkvError('USAGE', `sort must be one of ${CLIENT_ORDERS.join(', ')}`);
  // An empty name is usually an unset shell variable, and would match every unnamed client.
  for (const [field, value] of Object.entries({ address, name, user }))
    if (value === '') throw new RkvError('USAGE', `${field} must not be empty`);
}

function firstPage<T, Row>(items: readonly T[], request: PageRequest, toRow: (item: T) => Row) {
  const rows: Row[] = [];
  let bytes = 0;
  for (const item of items.slice(0, request.limit)) {
    const row = toRow(item);
    bytes += Buffer.byteLength(JSON.stringify(row));
    if (bytes > request.maxBytes) break;
    rows.push(row);
  }
  return { rows, total: items.length };
}

/** Removes IPv6 brackets, and the prefix that a dual-stack listener adds to IPv4 addresses. */
const plainAddress = (address: string): string => address.replace(/^\[?(::ffff:)?|\]/g, '');

function clientType({ isMonitor, isSubscribed, waiter }: Client): ClientFilter['type'] {
  if (isMonitor) return 'monitor';
  if (isSubscribed) return 'pubsub';
  return waiter?.isBlocked ? 'blocked' : 'normal';
}

function matches(client: Client, filter: ClientFilter, now: number): boolean {
  const { id, address, name, user, minIdleMs = 0, minAgeMs = 0 } = filter;
  const type = filter.type ?? (minIdleMs > 0 ? 'normal' : undefined);
  const peer = plainAddress(client.address);
  return (
    (id === undefined || id === client.id) &&
    (address === undefined || [peer, stripPort(peer)].includes(plainAddress(address))) &&
    (name === undefined || name === client.name) &&
    (user === undefined || user === client.caller.user) &&
    (type === undefined || type === clientType(client)) &&
    now - client.lastActiveAt >= minIdleMs &&
    now - client.connectedAt >= minAgeMs
  );
}

/** Names need no escaping: the commands that set them accept only printable ASCII. */
function clientStatus(node: number, client: Client, now: number): ClientStatus {
  const { control, subscriber, transaction } = client;
  return {
    node,
    id: client.id,
    address: client.address,
    name: client.name,
    user: client.caller.user,
    library: `${client.libName} ${client.libVersion}`.trim(),
    command: client.lastCommand,
    flags: clientFlags(client),
    database: client.database,
    ageMs: Math.round(now - client.connectedAt),
    idleMs: Math.round(now - client.lastActiveAt),
    subscriptions: sum(Object.values(subscriber?.names ?? {}).map(({ size }) => size)),
    memoryBytes:
      control.unreadBytes + control.unsentBytes + control.spooledBytes + (transaction?.bytes ?? 0),
  };
}

function slowlogEntry(node: number, request: SlowRequest): SlowlogEntry {
  const { id, wallMs, microseconds, tokens, origin, trace } = request;
  return {
    node,
    id,
    time: new Date(wallMs).toISOString(),
    durationMs: microseconds / 1000,
    command: tokens.map(escapeToken),
    ...origin,
    phasesMs: phasesOf(request),
    shard: trace.shard,
    servedBy: trace.servedBy,
  };
}

/** Keeps the slowest entries of each main phase, slowest first. */
function slowestByPhase(entries: readonly SlowlogEntry[]): SlowlogEntry[] {
  const counts = new Map<string | undefined, number>();
  return entries
    .toSorted((a, b) => b.durationMs - a.durationMs)
    .filter((entry) => {
      const [phase] = mainPhases(entry)[0] ?? [];
      const rank = counts.get(phase) ?? 0;
      counts.set(phase, rank + 1);
      return rank < SLOWEST_PER_PHASE;
    });
}

/** Makes latin1-encoded bytes safe for a terminal. */
const escapeToken = (token: string): string =>
  escapeBytes(Buffer.from(token, 'latin1'), { backslashes: true });
