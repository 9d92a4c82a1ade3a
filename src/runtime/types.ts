import type { RkvError } from '../common/errors.js';

/**
 * Application state that is replicated by applying the same commands in the same order on every
 * node. Commands and results can be any value that survives `v8.serialize` and `v8.deserialize`,
 * nested at most 128 levels deep.
 *
 * @see Raft dissertation, sections 2.1 and 5.1
 */
export interface StateMachine<Command, Result> {
  /**
   * Applies a committed command. Must be synchronous and deterministic: no clock, randomness or
   * I/O. A thrown error is passed to the proposer, but changes made before it are not undone.
   */
  apply(command: Command): Result;
  /** Serializes the whole state. Later commands must not modify the returned bytes. */
  snapshot(): Uint8Array;
  /** Replaces the whole state with the output of `snapshot`. */
  restore(snapshot: Uint8Array): void;
}

/** Options for `startRaftNode`. */
export interface RaftNodeOptions<Command, Result> {
  /** This node's key in `members`, 1 to 65,535. */
  readonly id: number;
  /** The `host:port` of every node, including this one. The set of IDs cannot change later. */
  readonly members: Readonly<Record<number, string>>;
  /** The state machine in its initial state. */
  readonly stateMachine: StateMachine<Command, Result>;
  /**
   * Where the log and snapshots are kept. A node with `'memory'` cannot rejoin after a restart,
   * because it has forgotten its votes.
   */
  readonly storage: 'memory' | { readonly dir: string };
  /** The `host:port` to bind, if it differs from this node's entry in `members`. */
  readonly listen?: string;
  /**
   * Allows listening on an address other than loopback. Peers are not authenticated, so any host
   * that reaches the port can read and change the state. Set it only on a trusted network.
   */
  readonly insecureListen?: boolean;
  /** Entries between snapshots. One is also taken after 64 MiB of entries. Default: 10,000. */
  readonly snapshotEntries?: number;
  /** Log bytes kept after a snapshot, so that slow followers do not need one. Default: 16 MiB. */
  readonly retainedLogBytes?: number;
  /** Receives diagnostic messages, such as peer connections. Default: discard them. */
  readonly log?: (message: string, fields: Readonly<Record<string, unknown>>) => void;
}

/** Options for `propose` and `read`. */
export interface RequestOptions {
  /** Timeout in milliseconds, including any wait for an election. Default: 5,000. */
  readonly timeoutMs?: number;
}

/** A node's local view of the group, which may be stale. */
export interface RaftNodeStatus {
  readonly id: number;
  /** The leader's node ID, or null if none is known. */
  readonly leader: number | null;
  readonly term: number;
  readonly commitIndex: number;
  readonly appliedIndex: number;
  /** Snapshots received from a leader and installed since this node started. */
  readonly snapshotsInstalled: number;
}

/** One running member of a Raft group. */
export interface RaftNode<Command, Result> {
  /**
   * Replicates a command and returns the result of applying it. Followers forward to the leader.
   * The command is applied at most once.
   *
   * @throws {RkvError} `OUTCOME_UNKNOWN` if the command may have been applied. It was not applied
   *   for `NO_LEADER`, `OVERLOADED`, `CANCELLED`, `USAGE` or `LIMIT` (more than 8 MiB).
   * @throws A structured clone of whatever `StateMachine.apply` threw.
   */
  propose(command: Command, options?: RequestOptions): Promise<Result>;
  /**
   * Performs a linearizable read: calls `query` once the local state machine reflects every command
   * acknowledged before this call. `query` must not modify the state.
   *
   * @throws {RkvError} `NO_LEADER` if no quorum confirms the read in time; `CANCELLED` if stopped.
   * @see Raft dissertation, section 6.4
   */
  read<T>(query: () => T, options?: RequestOptions): Promise<T>;
  status(): RaftNodeStatus;
  /** Resolves if the node stops itself, because its storage failed or its peers rejected it. */
  readonly failed: Promise<RkvError>;
  /** Fails pending requests and releases the port and the directory. Idempotent. */
  stop(): Promise<void>;
}
