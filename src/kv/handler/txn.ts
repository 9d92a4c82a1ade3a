/**
 * The interface between command handlers and the data. Handlers are synchronous and know nothing
 * about shards, Raft or sockets.
 *
 * A handler may run several times for one request: opening a key that is locked, remote or slow to
 * load, or exceeding the budget, discards the attempt, which is repeated later. Handlers must therefore
 * have no effects outside the `Txn`, and must let every exception other than `CommandError` propagate.
 *
 * Byte arrays are shared, not copied. Never modify one that was passed to or returned by a `Txn`.
 */

import type { NameRange } from '../../api/key-range.js';
import type { ChannelMessage, PackedReply, Reply, ScriptLogLevel } from '../../api/reply.js';
import type { Command } from '../../api/request.js';
import { VALUE_TYPE_NAMES } from '../../api/value-types.js';
import type { ByteKey, Patch } from '../../common/bytes.js';
import type { Prng } from '../../common/prng.js';
import type { EpochMs } from '../../common/time.js';
import type { Revision } from '../../shard/ids.js';
import type { ElementView } from '../../storage/tree/element-view.js';
import type { Element } from '../../storage/tree/page.js';
import type { KeyspaceEvent } from './events.js';
import type { RangeReply } from './range-reply.js';
import type { ReplyStream } from './reply-stream.js';

// Type codes are stored in key metadata and must never change.
export const NONE = 0;
export const STRING = 1;
export const HASH = 2;
export const LIST = 3;
export const SET = 4;
export const ZSET = 5;
export const STREAM = 6;
export const JSON_DOCUMENT = 7;

/** The names that TYPE reports, indexed by type code. */
export const TYPE_NAMES: readonly string[] = ['none', ...VALUE_TYPE_NAMES];

/** The user whose scripts a request compiles, runs or stores. With it, a shard needs no user state. */
export interface ScriptIdentity {
  /** Empty for the default user. */
  readonly user: string;
  /** See `Permissions.encoded`. Null allows everything. */
  readonly permissions: Uint8Array | null;
}

export interface FunctionLibrary {
  /** The SHA-1 digest of the source, in hexadecimal. */
  readonly sha: string;
  readonly source: Uint8Array;
}

export interface KeyPage {
  /** 0 at the end of the walk. */
  readonly cursor: number;
  readonly keys: readonly ByteKey[];
}

/** An atomic, isolated view of the keyspace that includes its own writes. */
export interface Txn {
  /** The database of the running command. */
  readonly database: number;
  /** Cluster time, constant during the transaction. All stored expiry times use this clock. */
  readonly now: EpochMs;
  /** Wall-clock time minus cluster time. Converts the absolute times that clients send and see. */
  readonly wallOffsetMs: number;
  /** Yields the same sequence each time the request is rerun. */
  readonly random: Prng;
  /** Undefined for the default user with all permissions. */
  readonly scriptIdentity: ScriptIdentity | undefined;
  /** The scripts that have run, by SHA-1 digest. Only the first use in an EXEC carries the source. */
  scripts: Map<string, Uint8Array> | null;
  /** For a running FCALL: see `CommandRequest.library`. */
  readonly library: FunctionLibrary | null | undefined;
  /** Set for a long read whose reply goes straight to a Redis client, and not to a script or MULTI. */
  readonly replyStream: ReplyStream | undefined;

  /** Opens a key, which need not exist. Opening it again returns the same object. */
  key(name: Uint8Array, database?: number): Key;

  /**
   * Lists the keys of a range in no particular order. The range is locked in every shard, so no other
   * transaction can write to it until this one ends.
   *
   * @param includesExpired - Also lists expired keys that are still stored, unless they are open.
   */
  scanKeys(range: NameRange, database?: number, includesExpired?: boolean): readonly ByteKey[];

  /**
   * Returns the next `count` keys with a prefix, in bucket order, and locks them like `scanKeys`. Costs
   * O(count), amortized over a walk.
   *
   * @param cursor - 0 to start, or a cursor of SCAN, which may come from another request.
   */
  walkKeys(prefix: ByteKey, cursor: number, count: number): KeyPage;

  /** Counts and locks the database's keys. Expired ones count until they are opened or removed. */
  countKeys(): number;

  /**
   * Deletes all keys of a database, or of all user databases if it is null, without reading them. No
   * other transaction can use the database until this one ends.
   */
  flush(database: number | null): void;

  /**
   * Whether a stored expiry time has passed. Use this instead of comparing with `now`: a read may
   * only report an expiry that the log has made permanent.
   */
  isExpired(expiresAt: EpochMs | null): boolean;

  /**
   * Charges computation to the execution budget, in steps of about 10 ns. Call before doing the
   * work. Reads and writes through `Key` are charged automatically. Ends the run if the budget is exhausted.
   */
  charge(steps: number): void;

  /**
   * Announces work without charging it, so that a command which will be long leaves the event loop at once.
   *
   * @param steps - A lower bound on what the command is about to be charged, unless it fails. An estimate
   *   that is too high would send a cheap command to a worker.
   */
  expect(steps: number): void;

  /**
   * Call before building a reply or a value of this many bytes. Ends the run if that is too large.
   *
   * @param newBytes - The part that is about to be allocated at once, which a worker reserves first.
   */
  checkSize(bytes: number, newBytes?: number): void;

  /**
   * Call before writing anything that the nodes of an earlier release could not apply or read.
   *
   * @param feature - The subject of the error message, such as "the global variable 'server'".
   * @throws {CommandError} `CONFLICT` until the cluster version has reached `version`.
   * @see docs/compatibility.md
   */
  requireClusterVersion(version: number, feature: string): void;

  /** Queues a message that is sent only if the transaction commits. It counts toward the reply size. */
  publish(message: ChannelMessage): void;

  /** Like `publish`, for a line of latin1 text in the node's log. */
  log(level: ScriptLogLevel, text: string): void;

  /** Counts the subscriptions in the cluster that would receive a message now. Needs a coordinator. */
  countReceivers(audience: Audience, channel: Uint8Array): number;

  /**
   * Makes a range of a key's elements the command's whole reply. The handler must return the result at
   * once, since it may be packed or streamed, or the range may be copied after the run.
   */
  replyWithRange(key: Key, range: RangeReply): Reply;
  /** Like `replyWithRange`, for one or more parts of the same shape. See `itemParts`. */
  replyWithParts(parts: Iterable<PackedReply>): Reply;

  /** Runs a nested command. If it fails, its writes are rolled back and an error is returned. */
  call(command: Command): Reply;
}

export type { Element };

export type Named = Pick<Element, 'name'>;

/**
 * Gets the value of the element that an item names, or null if there is none. Returns the value to
 * store, or null for none, or `old` itself to leave the element alone.
 */
export type ElementUpdate<T> = (item: T, old: Uint8Array | null) => Uint8Array | null;

export interface ElementRange extends NameRange {
  /** Visit the same names in descending order. */
  readonly reverse?: boolean;
  /** Maximum number of elements. */
  readonly limit?: number;
}

/**
 * A key within a transaction. It holds nothing, a string, or a collection: a small header plus
 * elements that are ordered by name, and numbered from 0 by their rank. An expired key does not exist.
 *
 * Every operation on elements takes O(log n), plus O(1) for each element that it visits. The key must
 * not be modified while one of its iterators is in use.
 */
export interface Key {
  readonly exists: boolean;
  /** A type code; `NONE` if the key does not exist. */
  readonly type: number;
  /**
   * Revision of the last change, or 0 if the key is missing. After a write or delete, the
   * transaction's revision.
   */
  readonly revision: Revision;
  /**
   * Identifies the key's state before the transaction, for `hasChangedSince`: its revision, or the
   * negated revision of its shard if it is missing.
   */
  readonly watchRevision: number;
  readonly expiresAt: EpochMs | null;
  /** Length of `value()`, known without loading it. */
  readonly size: number;
  /** Approximate size of the stored string or elements. */
  readonly dataBytes: number;
  readonly elementCount: number;
  /** Total size of the elements' names and values. */
  readonly elementBytes: number;
  /** Lower bound on the expiry times of the elements, or null if none expires. */
  readonly nextElementExpiry: EpochMs | null;

  /**
   * Whether a committed write or expiry has changed the key since it had this `watchRevision`, even if
   * it was created and deleted again. Also true for a missing key whose history is no longer known.
   */
  hasChangedSince(watchRevision: number): boolean;
  /**
   * Returns true if the key has this type and false if it does not exist.
   *
   * @throws {CommandError} `WRONG_TYPE` if it has another type.
   */
  holds(type: number): boolean;
  /** The string, or the collection's header. Empty if the key does not exist. */
  value(): Uint8Array;
  /** Like `value`, for a read that need not keep the string in memory afterward. */
  takeValue(): Uint8Array;
  /** The bytes `start <= offset < end` of a string, as far as it goes. */
  substring(start: number, end: number): Uint8Array;
  /** Iterates over the parts of a substring that may be nonzero, in order. */
  segments(start: number, end: number): Iterable<Patch>;

  /** Replaces a value of any type. A very long string is stored in chunks. Throws `VALUE_TOO_LARGE`. */
  setString(value: Uint8Array, expiresAt: EpochMs | null): void;
  /**
   * Overwrites part of a string, creating it and padding it with zeros as needed. Keeps the expiry.
   * The first patch of a long string stores it in chunks. Later ones cost the same at any length.
   */
  patchString(offset: number, bytes: Uint8Array): void;
  /** Changes the expiry of an existing key. A time that has passed deletes it. */
  setExpiry(expiresAt: EpochMs | null): void;
  /** Deletes a key of any type in O(1). Returns whether it existed. */
  delete(): boolean;
  /** Replaces this key with the value and expiry of another, existing key. O(size). */
  copyFrom(source: Key): void;
  /** Like `copyFrom`, but deletes the source. O(1) for a collection that stays in its bucket. */
  moveFrom(source: Key): void;
  /**
   * Reports a keyspace event. Call it after the change. It is preceded by `new` if it created the key,
   * and followed by `del` if it emptied a collection. A `del` of a key that did not exist is ignored.
   */
  notify(event: KeyspaceEvent): void;

  /**
   * Replaces a value of any type with an empty collection without expiry. Empty collections are not
   * deleted automatically.
   */
  createCollection(type: number, header?: Uint8Array): void;
  setHeader(header: Uint8Array): void;
  /** Schedules a call of the type's `expireElements`. */
  setNextElementExpiry(time: EpochMs | null): void;
  /** Returns null if the element or the key does not exist. */
  element(name: ByteKey): Uint8Array | null;
  /**
   * Like `element` for each name, but visits each page once. Calls `toResult` in name order, and returns
   * the results in the order of `names`.
   */
  mapElements<T>(names: readonly ByteKey[], toResult: (value: Uint8Array | null) => T): T[];
  /** Writes to an existing collection. Returns the previous value, or null. */
  putElement(name: ByteKey, value: Uint8Array): Uint8Array | null;
  /** Returns the previous value, or null if there was nothing to delete. */
  deleteElement(name: ByteKey): Uint8Array | null;
  /**
   * Inserts, changes or deletes the elements that some items name, given in any order. It calls `update`
   * in name order, so that each page is visited and rewritten once, here and on every replica. Items with
   * the same name keep their order, and each sees the result of the one before.
   *
   * @param update - May read other elements, but must not write any. If the key does not exist, it must
   *   call `createCollection` before it returns a value.
   */
  updateElements<T extends Named>(items: readonly T[], update: ElementUpdate<T>): void;
  /**
   * Inserts those elements that an existing collection lacks, given in any order.
   *
   * @returns How many were inserted. Of several with the same name, only the first is.
   */
  addElements(elements: readonly Element[]): number;
  /** Adds elements at the end of an existing collection. Their names must keep its order. */
  appendElements(elements: Iterable<Element>): void;
  /** Deletes elements by name, given in any order. Returns how many existed. */
  deleteElements(elements: readonly Named[]): number;
  /** Counts the elements whose names are below `name`. */
  rank(name: ByteKey): number;
  /** Up to `length` bytes of an existing element's name. A short prefix is cheap even if the name is huge. */
  namePrefix(rank: number, length: number): ByteKey;
  /** Iterates lazily over the ranks `start <= rank < end`. Empty if the key does not exist. */
  select(start: number, end: number, reverse?: boolean): Iterable<Element>;
  /**
   * Like `select`, but reads the whole range. A range that exceeds the budget ends the run at once.
   *
   * @param stepsEach - The cost of an element, apart from its bytes. The default includes making a reply of it.
   */
  slice(start: number, end: number, reverse?: boolean, stepsEach?: number): Element[];
  /** Like `slice`, and cheaper if the results are parts of the elements. `decode` must not keep the view. */
  mapSlice<T>(start: number, end: number, decode: (element: ElementView) => T): T[];
  /** See `Tree.forEach`. Charges only for the pages. */
  forEach(
    start: number,
    end: number,
    visit: (element: ElementView) => unknown,
    reverse?: boolean,
  ): void;
  /** Like `select`, for a range of names. */
  range(range: ElementRange): Iterable<Element>;
  /** Deletes the elements with `start <= rank < end`, in O(log n) however many they are. */
  deleteRange(start: number, end: number): void;

  /** For a list, whose elements have no names: replaces `deleteCount` elements with one value. */
  splice(index: number, deleteCount: number, value: Uint8Array): void;
  /** Returns the ascending ranks in `start <= rank < end` whose elements have this value. */
  indexesOf(value: Uint8Array, start: number, end: number): number[];
}

/** The receivers of a kind of message, or (`exact`) those of a channel without its matching patterns. */
export type Audience = ChannelMessage[0] | 'exact';
