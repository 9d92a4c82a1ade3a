/** One connection's state for client-side caching. The node's side is in tracking.ts. */

import type { KeyReport } from '../../api/reply.js';
import type { KeyChange } from '../../cluster/watch/key-change-feed.js';
import type { ByteKey } from '../../common/bytes.js';
import type { Request } from '../../kv/request.js';

export interface TrackingOptions {
  /** Undefined tracks every key that the client reads. */
  readonly mode: 'bcast' | 'optin' | 'optout' | undefined;
  /** The ID of the client that receives the invalidations, or 0 for this one. */
  readonly redirect: number;
  readonly noLoop: boolean;
}

/** A request of a tracking client, from its arrival to its reply. */
export interface TrackedCommand {
  readonly tracker: Tracker;
  readonly request: Request;
  readonly tracksReads: boolean;
  /** The request's place in the node's order of command starts, key changes and flushes. */
  readonly sequence: number;
  report: KeyReport | null;
}

/** One connection's state of client-side caching. See tracking.ts for what the node does with it. */
export class Tracker {
  /** New each time that the client turns tracking on, or its permissions change. */
  id: number;
  readonly clientId: number;
  readonly prefixes = new Set<ByteKey>();
  /** The writes in flight, oldest first. */
  readonly writes = new Set<TrackedCommand>();
  /** Changes held back until the replies of `writes` show which are the client's own. Oldest first. */
  readonly held: { readonly sequence: number; readonly changes: readonly KeyChange[] }[] = [];
  options: TrackingOptions;
  /** Whether CLIENT CACHING applies to the next command or transaction. */
  isCachingSet = false;
  /** Whether the keys that the latest command reads are tracked. */
  tracksReads = true;
  isRedirectBroken = false;
  /** When the client's cache was flushed, in monotonic milliseconds, unless it has read a key since. */
  flushedAt = -Infinity;
  /** Set while the keys of a large command are processed in steps. Later commands queue behind it. */
  backlog: Promise<void> | null = null;

  constructor(id: number, clientId: number, options: TrackingOptions) {
    this.id = id;
    this.clientId = clientId;
    this.options = options;
  }

  get isBroadcast(): boolean {
    return this.options.mode === 'bcast';
  }

  get sortedPrefixes(): ByteKey[] {
    return [...this.prefixes].sort();
  }

  /** Call for every command, before it is checked or queued. `name` is empty for an invalid one. */
  onCommand(name: string, isInMulti: boolean): void {
    const { mode } = this.options;
    // A queued CLIENT CACHING runs after the transaction's reads, so apply it now. Extra tracking is safe.
    if (isInMulti && name === 'client|caching' && mode === 'optin') this.isCachingSet = true;
    this.tracksReads =
      mode === 'optin' ? this.isCachingSet : mode !== 'optout' || !this.isCachingSet;
    const staysInMulti = isInMulti ? name !== 'exec' && name !== 'discard' : name === 'multi';
    if (!staysInMulti && !name.startsWith('client|')) this.isCachingSet = false;
  }
}
