/**
 * A lane is a queue of one connection's data commands that take effect in order. It has one request
 * in flight, because the router might retry an earlier request after a later one has succeeded. The
 * commands that queue up meanwhile form the next group.
 * lane-table.ts assigns commands to lanes.
 */

import type { RoutedResponse } from '../../cluster/router/types.js';
import type { Trace } from '../../common/trace.js';
import { companionsOf, MAX_COMPANIONS } from '../../kv/companions.js';
import {
  isPublishRequest,
  LARGE_WRITE_BYTES,
  MAX_GROUPED_BYTES,
  MAX_GROUPED_REQUESTS,
  type Request,
} from '../../kv/request.js';
import type { Args } from '../../kv/spec/spec.js';
import type { Slot } from '../../shard/ids.js';
import { slotToBucket } from '../../shard/slot.js';
import type { QueuedCommand } from '../connection/client.js';
import type { TrackedCommand } from '../connection/tracker.js';
import { type RegisteredCommand, register } from '../registry.js';
import { isPerSlot, type Ordering } from './ordering.js';

/**
 * Replaces `MAX_GROUPED_BYTES` for a group of large commands, which would otherwise take a commit for
 * every two values of 100 KB. The write window limits how much of them can be ahead of a small write.
 */
export const MAX_LARGE_GROUP_BYTES = 1024 * 1024;

const fitsInGroup = (commands: number, bytes: number): boolean =>
  bytes <= (bytes >= commands * LARGE_WRITE_BYTES ? MAX_LARGE_GROUP_BYTES : MAX_GROUPED_BYTES);

/** The `entry` of a reply that is queued without a command. See `fromEncodedReply`. */
const PLACEHOLDER_ENTRY = register({
  kind: 'local',
  name: '',
  arity: 1,
  flags: [],
  group: 'connection',
  since: '',
  complexity: '',
  summary: '',
  handle: () => undefined,
});

/** A command in a connection's reply queue and, if it is a data command, in a lane. */
export class PendingCommand {
  readonly entry: RegisteredCommand;
  readonly args: Args;
  /** Null for a local command. */
  request: Request | null = null;
  /** The next command in the reply queue. */
  next: PendingCommand | null = null;
  /** Stays set after the command has left the lane. */
  lane: Lane | null = null;
  nextInLane: PendingCommand | null = null;
  ordering: Ordering = 'barrier';
  /** The client's permissions have changed since the command was authorized. */
  needsAuthorization = false;
  /** A group with this command was refused as a whole, and the command may be the reason. */
  wasGroupRefused = false;
  /** A command that this one waited for in another lane has failed, so this one must be refused. */
  followsGap = false;
  /** Whether keys were watched when this command arrived. A later UNWATCH may run before it is sent. */
  followsWatch = false;
  /** Whether a request with this command is in flight. */
  isRouted = false;
  /** For an EXEC, the commands of its transaction. */
  queued: readonly QueuedCommand[] | null = null;
  /** Set for a request of a client that has CLIENT TRACKING on. */
  tracked: TrackedCommand | null = null;
  completed = false;
  /** Whether the command has left the reply queue. */
  isReplied = false;
  /** The result of a data command, once it has one. Null is a valid reply. */
  result: RoutedResponse | undefined = undefined;
  /** The encoded reply of a local command. */
  bytes: readonly Buffer[] | null = null;
  /** The reply is suppressed, by CLIENT REPLY or because the client can no longer receive it. */
  silent = false;
  /** Request size in bytes, counted against the in-flight limit. */
  readonly size: number;
  /** Memory held by `result` or `bytes` until earlier replies have been written. */
  resultBytes = 0;
  /** Monotonic milliseconds. */
  arrivedAt: number;
  /** Shared with the rest of the last group in which the command was routed. */
  trace: Trace | null = null;

  constructor(entry: RegisteredCommand, args: Args, size: number, arrivedAt: number) {
    this.entry = entry;
    this.args = args;
    this.size = size;
    this.arrivedAt = arrivedAt;
  }

  /** The only bucket whose commands a failure of this one stops, or null if it stops all. */
  get bucket(): number | null {
    if (this.lane !== null) return this.lane.bucket;
    const { ordering } = this;
    return isPerSlot(ordering) && ordering.length === 1 ? slotToBucket(ordering[0] as Slot) : null;
  }

  /** A command that may be refused stays out of groups, which can only be refused as a whole. */
  get mayJoinGroup(): boolean {
    return !this.needsAuthorization && !this.wasGroupRefused && !this.followsGap;
  }

  get argumentCount(): number {
    return this.request?.argumentCount ?? this.args.length;
  }

  setEncodedReply(bytes: readonly Buffer[]): void {
    this.bytes = bytes;
    this.resultBytes = bytes.reduce((sum, chunk) => sum + chunk.length, 0);
  }

  /** Wraps an immediate reply, such as an error, that must wait for earlier replies. */
  static fromEncodedReply(bytes: readonly Buffer[]): PendingCommand {
    const pending = new PendingCommand(PLACEHOLDER_ENTRY, [], 0, 0);
    pending.setEncodedReply(bytes);
    pending.completed = true;
    return pending;
  }
}

function* requestsAfter({ nextInLane }: PendingCommand): Generator<Request, void, undefined> {
  for (let next = nextInLane; next !== null; next = next.nextInLane) yield next.request as Request;
}

export class Lane {
  /** Null for the sequential and the multi-slot lane. */
  readonly bucket: number | null;
  /** The unfinished commands, including those in flight, linked by `nextInLane`. */
  head: PendingCommand | null = null;
  #tail: PendingCommand | null = null;
  /**
   * The size limit of the next group. Large replies can cut a group short, and the work on its
   * other commands is then wasted. So the limit drops to the number that ran, and doubles after a
   * whole group.
   */
  #maxMembers = MAX_GROUPED_REQUESTS;
  /** Set once replies were discarded for lack of memory. The lane then sends only if its reply is due next. */
  isThrottled = false;

  constructor(bucket: number | null) {
    this.bucket = bucket;
  }

  push(pending: PendingCommand): void {
    pending.lane = this;
    if (this.#tail === null) this.head = pending;
    else this.#tail.nextInLane = pending;
    this.#tail = pending;
  }

  /** Removes the first command. The lane must not be empty. */
  shift(): PendingCommand {
    const first = this.head as PendingCommand;
    this.head = first.nextInLane;
    if (this.head === null) this.#tail = null;
    return first;
  }

  /**
   * Returns the commands to send next, which stay in the lane. The lane must not be empty.
   *
   * @param isBlocked - Ends the group before a command. It must be false for the first.
   */
  nextGroup(isBlocked: (command: PendingCommand) => boolean): PendingCommand[] {
    const first = this.head as PendingCommand;
    if (first.nextInLane === null || !first.mayJoinGroup) return [first];
    const group: PendingCommand[] = [];
    const maxMembers = this.#groupLimit(first);
    let bytes = 0;
    // A group publishes after it commits, so leading publishes go separately, ahead of later writes.
    const onlyPublishes = isPublishRequest(first.request as Request);
    for (let next = this.head; next !== null; next = next.nextInLane) {
      bytes += (next.request as Request).bytes;
      const isFull = !fitsInGroup(group.length + 1, bytes) || group.length === maxMembers;
      if (next !== first && (isFull || !next.mayJoinGroup || isBlocked(next))) break;
      if (onlyPublishes && !isPublishRequest(next.request as Request)) break;
      group.push(next);
    }
    return group;
  }

  /**
   * `#maxMembers`, unless that would separate the first command from its companions. For example, the group
   * `SET x`, `ZINTERSTORE tmp`, `DEL tmp` ends after the SET, because the next member is long. That lowers
   * `#maxMembers` to 1, so the ZINTERSTORE would be sent without its DEL.
   */
  #groupLimit(first: PendingCommand): number {
    if (this.#maxMembers > MAX_COMPANIONS) return this.#maxMembers;
    const companions = companionsOf(first.request as Request, requestsAfter(first));
    return Math.max(this.#maxMembers, 1 + companions.length);
  }

  /** Records that the first `completed` of `sent` commands ran. */
  onResponse(sent: number, completed: number): void {
    this.#maxMembers =
      completed < sent ? completed : Math.min(2 * this.#maxMembers, MAX_GROUPED_REQUESTS);
  }
}
