/**
 * Serves the change records of the whole cluster to the archiver. A node keeps no state about a
 * reader, so the archiver may send each call to a different one.
 *
 * @see docs/internals/archive.md#the-change-feed
 */
import type { FeedVersion, ReadChangesReply, ReadChangesRequest } from '../../api/archive.js';
import type { RangeRevision } from '../../api/backup.js';
import { EMPTY_BYTES } from '../../common/bytes.js';
import { sleep } from '../../common/clock.js';
import { RkvError } from '../../common/errors.js';
import { type BucketRange, contains } from '../../shard/descriptor.js';
import { META_GROUP, type NodeId } from '../../shard/ids.js';
import { BUCKETS } from '../../shard/slot.js';
import type { ClusterContext } from '../context.js';
import { settingsVersion } from '../metadata/cluster-metadata.js';
import type { Messenger, RemoteCall } from '../peers/messenger.js';
import type { ChangeBuffer } from './change-buffer.js';
import { readRecords } from './change-record.js';
import { ChangeRecorder } from './change-recorder.js';
import type { FlushMarks } from './flush-marks.js';
import { Position } from './position.js';

interface Deps extends ClusterContext {
  readonly messenger: Messenger;
  readonly flushMarks: Pick<FlushMarks, 'onPoll'>;
}

/** What one node can contribute after a position. */
interface Offer {
  readonly node: NodeId;
  /** The time of the first record that it would return, or null if there is none. */
  readonly nextTime: number | null;
  /** See `ChangeBuffer.continuedBuckets`. */
  readonly continued: readonly BucketRange[];
  /** What its replicas have applied. */
  readonly applied: readonly RangeRevision[];
  /** The disks were rolled back, and other writes have reused the archive's revisions. */
  readonly hasDiverged: boolean;
}

/** A reply stops growing at this size. A single record can be as large as a log entry. */
export const FULL_REPLY_BYTES = 2 * 1024 * 1024;
/** Other replicas have the same records, so a frozen node is not worth a longer wait. */
const OFFER_TIMEOUT_MS = 1000;
/** Waiting for the slowest node in every call would limit the rate of the whole feed. */
const PROMPT_OFFER_MS = 50;

const optionalPosition = (ranges: readonly RangeRevision[]): Position | null =>
  ranges.length === 0 ? null : new Position(ranges);

function findGap(after: Position, offers: readonly Offer[], haveAllAnswered: boolean) {
  const continued = offers.flatMap((offer) => offer.continued);
  const applied = offers.flatMap((offer) => offer.applied);
  let gap: ReadChangesReply['gap'] = 'none';
  for (let bucket = 0; bucket < BUCKETS; bucket++) {
    if (continued.some((range) => contains(range, bucket))) continue;
    const replicas = applied.filter((range) => contains(range, bucket));
    const ahead = replicas.filter(({ revision }) => revision > after.revisionOf(bucket));
    if (ahead.length === 0) continue;
    if (haveAllAnswered && ahead.length === replicas.length) return 'certain';
    gap = 'possible';
  }
  return gap;
}

/** Whether the offers have records, and leave no bucket waiting for another node. */
function areSufficient(after: Position, offers: readonly Offer[]): boolean {
  const hasReplica = new Uint8Array(BUCKETS);
  for (const { first, last } of offers.flatMap(({ applied }) => applied))
    hasReplica.fill(1, first, last + 1);
  const hasRecords = offers.some(({ nextTime }) => nextTime !== null);
  return hasRecords && !hasReplica.includes(0) && findGap(after, offers, false) === 'none';
}

export class ChangeFeed {
  readonly #deps: Deps;
  readonly #buffer: ChangeBuffer;
  readonly #recorder: ChangeRecorder;
  readonly #startRecording: RemoteCall<null, null>;
  readonly #offer: RemoteCall<ReadChangesRequest, Offer | null>;
  readonly #fetch: RemoteCall<ReadChangesRequest, Uint8Array>;

  /** Call before any replica applies entries. */
  constructor(deps: Deps, buffer: ChangeBuffer) {
    const { messenger } = deps;
    this.#deps = deps;
    this.#buffer = buffer;
    this.#recorder = new ChangeRecorder(deps, buffer);
    this.#startRecording = messenger.define('recordChanges', 'binary', () => {
      this.#recorder.keepRecording();
      return null;
    });
    this.#offer = messenger.define('offerChanges', 'binary', (request) => this.#makeOffer(request));
    this.#fetch = messenger.define('fetchChanges', 'binary', (request) =>
      this.#readBuffer(request),
    );
  }

  /** Makes the live nodes record changes at once, before they have applied the archiver's lease. */
  async startRecording(): Promise<void> {
    await Promise.all(this.#callLiveNodes(this.#startRecording, null));
  }

  /**
   * Returns records that follow a position, from any nodes that have them. Does not wait for new ones.
   *
   * @throws {RkvError} `USAGE` for a malformed position.
   */
  async read(request: ReadChangesRequest, timeoutMs: number): Promise<ReadChangesReply> {
    const { meta, flushMarks } = this.#deps;
    const position = new Position(request.after);
    const offers = await this.#collectOffers(request);
    const versions = {
      usersVersion: meta.metadata.users?.version ?? 0,
      settingsVersion: settingsVersion(meta.metadata.settings ?? []),
    };
    if (offers.some(({ hasDiverged }) => hasDiverged))
      return { records: EMPTY_BYTES, gap: 'certain', ...versions, isFlushWaiting: false };
    const gap = findGap(position, offers, offers.length === meta.metadata.nodes.length);
    const parts: Uint8Array[] = [];
    let bytes = 0;
    for (const { node } of this.#inFetchOrder(offers)) {
      const rest = { ...request, after: position.toRanges() };
      const records = await this.#fetch(node, rest, timeoutMs / 2);
      // The archiver then allows more time, which a large record on a slow link needs.
      if (records === undefined)
        throw new RkvError('TIMEOUT', `node ${node} did not send its changes in time`);
      for (const record of readRecords(records)) position.advance(record);
      parts.push(records);
      bytes += records.length;
      if (bytes >= FULL_REPLY_BYTES) break;
    }
    return {
      records: Buffer.concat(parts),
      gap,
      ...versions,
      isFlushWaiting: flushMarks.onPoll(),
    };
  }

  async close(): Promise<void> {
    this.#recorder.stop();
  }

  async #collectOffers(request: ReadChangesRequest): Promise<Offer[]> {
    const offers: Offer[] = [];
    const calls = this.#callLiveNodes(this.#offer, request);
    const all = Promise.all(calls.map((call) => call.then((offer) => offer && offers.push(offer))));
    await Promise.race([all, sleep(this.#deps.clock, PROMPT_OFFER_MS)]);
    if (offers.length < calls.length && !areSufficient(new Position(request.after), offers))
      await all;
    return [...offers];
  }

  /** The oldest record comes first, so that a busy shard cannot starve one on other nodes. */
  #inFetchOrder(offers: readonly Offer[]): Offer[] {
    const { node: self, raftStore } = this.#deps;
    const cost = ({ node }: Offer): number =>
      node === self ? 0 : 1 + Number(raftStore.heartbeats.isSlow(node));
    const sources = offers
      .filter(({ nextTime }) => nextTime !== null)
      .sort((a, b) => cost(a) - cost(b));
    // Replicas have the same records, so a node is asked only if it adds buckets to the cheaper ones.
    const isCovered = new Uint8Array(BUCKETS);
    const needed = sources.filter(({ continued }) => {
      const adds = continued.some(({ first, last }) =>
        isCovered.subarray(first, last + 1).includes(0),
      );
      for (const { first, last } of continued) isCovered.fill(1, first, last + 1);
      return adds;
    });
    return needed.sort((a, b) => Number(a.nextTime) - Number(b.nextTime));
  }

  #callLiveNodes<In, Out>(call: RemoteCall<In, Out>, request: In): Promise<Out | undefined>[] {
    const { node: self, meta, raftStore } = this.#deps;
    const nodes = meta.metadata.nodes.map(({ id }) => id as NodeId);
    const live = nodes.filter((node) => node === self || raftStore.heartbeats.isAlive(node));
    return live.map((node) => call(node, request, OFFER_TIMEOUT_MS));
  }

  /** False if this node's metadata lags, or if its revisions belong to another history. */
  #isInHistory({ feed, renewals }: FeedVersion): boolean {
    const { archive } = this.#deps.meta.metadata;
    return archive?.feed === feed && archive.renewals >= renewals;
  }

  #makeOffer({ version, after, afterTime, until, archived }: ReadChangesRequest): Offer | null {
    if (!this.#isInHistory(version)) return null;
    const { node, raftStore } = this.#deps;
    const hasDiverged = this.#buffer.contradicts(new Position(after), afterTime ?? Infinity);
    // The evidence must outlast a lost reply.
    if (archived.length > 0 && !hasDiverged) this.#buffer.dropUpTo(new Position(archived));
    const [next] = this.#buffer.read(new Position(after), optionalPosition(until));
    const applied = [...raftStore.replicas.values()]
      .filter(({ group, stateMachine }) => group !== META_GROUP && stateMachine !== null)
      .map(({ descriptor: { range, revision } }) => ({ ...range, revision }));
    const continued = this.#buffer.continuedBuckets(new Position(after));
    return { node, nextTime: next?.time ?? null, continued, applied, hasDiverged };
  }

  #readBuffer({ version, after, until }: ReadChangesRequest): Uint8Array {
    if (!this.#isInHistory(version)) return EMPTY_BYTES;
    const records: Buffer[] = [];
    let total = 0;
    for (const { bytes } of this.#buffer.read(new Position(after), optionalPosition(until))) {
      records.push(bytes);
      total += bytes.length;
      if (total >= FULL_REPLY_BYTES) break;
    }
    return Buffer.concat(records);
  }
}
