/** The slow logs and Redis connections of a whole cluster, as the admin API reports them. */

export const DEFAULT_SLOWLOG_LIMIT = 128;
export const SLOWEST_PER_PHASE = 3;
export const DEFAULT_CLIENT_LIMIT = 1000;
export const CLIENT_TYPES = ['normal', 'blocked', 'pubsub', 'monitor'] as const;
export const CLIENT_ORDERS = ['id', 'age', 'idle', 'memory'] as const;

/** A result that is combined from several nodes. */
export interface Coverage {
  /** IDs of the nodes that did not respond. A change may or may not take effect on them. */
  readonly unreachable: readonly number[];
}

/** Restricts a call to one node. The default is all nodes. */
export interface NodeFilter {
  readonly node?: number | undefined;
}

/** `limit` defaults to 128. */
export type SlowlogQuery = NodeFilter & { readonly limit?: number | undefined };

/** A slow request, and the address, name and user of its client. */
export interface SlowlogEntry extends Pick<ClientStatus, 'node' | 'address' | 'name' | 'user'> {
  /** Unique on its node. */
  readonly id: number;
  /** When the command ended, by its node's clock, in RFC 3339 format. */
  readonly time: string;
  readonly durationMs: number;
  /** Truncated and redacted as in Redis. Backslashes and unprintable bytes appear as `\xNN`. */
  readonly command: readonly string[];
  readonly api: 'redis' | 'grpc' | 'http';
  /**
   * Milliseconds by phase, such as `diskRead` or `fsync`.
   *
   * @see docs/guide/runbook.md, "Why was a request slow?"
   */
  readonly phasesMs: Readonly<Record<string, number>>;
  /** The shard that the request used. Of several, the one that it waited for longest. */
  readonly shard?: number | undefined;
  /** The node whose replica of `shard` served the request. */
  readonly servedBy?: number | undefined;
}

export interface SlowlogList extends Coverage {
  /** Newest first. */
  readonly entries: readonly SlowlogEntry[];
  /** The number of `entries` that exceed the limit or the reply's size. */
  readonly omitted: number;
  /** The three slowest requests of the last hour for each main (longest) phase, slowest first. */
  readonly slowest: readonly SlowlogEntry[];
}

/** The phases that took at least a twentieth of the request's time, longest first. */
export const mainPhases = ({ phasesMs, durationMs }: SlowlogEntry): [name: string, ms: number][] =>
  Object.entries(phasesMs)
    .filter(([, ms]) => ms >= durationMs / 20)
    .sort(([, a], [, b]) => b - a);

/** Selects the connections that match every given field. */
export interface ClientFilter extends NodeFilter {
  readonly id?: number | undefined;
  /** An IP address, with or without a port. */
  readonly address?: string | undefined;
  readonly name?: string | undefined;
  readonly user?: string | undefined;
  readonly type?: (typeof CLIENT_TYPES)[number] | undefined;
  /** Unless `type` is given, matches only normal clients: the others are silent by design. */
  readonly minIdleMs?: number | undefined;
  readonly minAgeMs?: number | undefined;
}

/** `limit` defaults to 1000. Every order but `id`, the default, is descending. */
export interface ClientQuery extends ClientFilter {
  /** Text that the address, name, user, library or command must contain, ignoring case. */
  readonly search?: string | undefined;
  readonly sort?: (typeof CLIENT_ORDERS)[number] | undefined;
  readonly limit?: number | undefined;
}

/** `all` is required if there is no filter other than `node`. */
export type ClientKill = ClientFilter & { readonly all?: boolean | undefined };

/** A connection to a Redis or Sentinel port. */
export interface ClientStatus {
  readonly node: number;
  /** As returned by CLIENT ID. Unique in the cluster, until its node restarts. */
  readonly id: number;
  readonly address: string;
  readonly name: string;
  readonly user: string;
  /** The name and version from CLIENT SETINFO. */
  readonly library: string;
  /** The name of the latest command. */
  readonly command: string;
  /** As in CLIENT LIST. */
  readonly flags: string;
  readonly database: number;
  readonly ageMs: number;
  readonly idleMs: number;
  readonly subscriptions: number;
  /** Unread requests, unsent replies and an open MULTI block. */
  readonly memoryBytes: number;
}

/** `omitted` counts the matching clients that exceed the limit or the reply's size. */
export type ClientList = Coverage & Readonly<{ clients: readonly ClientStatus[]; omitted: number }>;
