/** Collects a chain's items in memory, and seals them into segments. */
import type { FeedVersion, Mark } from '../../api/archive.js';
import type { BackupManifest } from '../../api/backup.js';
import type { ChangeRecord } from '../../cluster/backup/change-record.js';
import { ByteWriter } from '../../common/byte-codec.js';
import { ChainCursor } from './chain-cursor.js';
import { toPointGap } from './point-gaps.js';
import {
  encodeSegment,
  type FlushPart,
  type PointGap,
  type PointStep,
  type Segment,
  type SegmentHeader,
  type SegmentItem,
  writeItem,
} from './segment.js';

type ChainIdentity = Pick<SegmentHeader, 'clusterId' | 'chain' | 'backupId' | 'startedAt'>;
type Links = Pick<
  SegmentHeader,
  'sequence' | 'previous' | 'previousWithFlushes' | 'previousWithGaps'
>;

const linksAfter = (header: SegmentHeader, checksum: string): Links => ({
  sequence: header.sequence + 1,
  previous: checksum,
  previousWithFlushes: header.flushes.length > 0 ? header.sequence : header.previousWithFlushes,
  previousWithGaps: header.gaps?.length ? header.sequence : (header.previousWithGaps ?? null),
});

export class ChainWriter {
  readonly identity: ChainIdentity;
  readonly cursor: ChainCursor;
  readonly #items = new ByteWriter();
  readonly #flushes: FlushPart[] = [];
  readonly #gaps: PointGap[] = [];
  readonly #wallOffsets = new Set<number>();
  /** The time between marks, as of the last segment. */
  #intervalMs: number | undefined;
  #links: Links;
  /** The users that this writer stored last, as JSON. */
  #users: string | null = null;

  private constructor(identity: ChainIdentity, state: SegmentHeader['state'], links: Links) {
    this.identity = identity;
    this.#links = links;
    this.cursor = new ChainCursor(state, {
      onFlush: (part) => this.#flushes.push(part),
      onStep: (step) => this.#onStep(step),
    });
  }

  /** Starts a chain at its full backup. Call `seal` next, since the first segment has no items. */
  static start(clusterId: string, chain: number, { manifest, position }: Mark): ChainWriter {
    const { id: backupId, createdAt: time, wallOffsetMs, keys: peakKeys } = manifest;
    return new ChainWriter(
      { clusterId, chain, backupId, startedAt: time },
      {
        position,
        index: 0,
        lastPoint: { chain, index: 0, time },
        clusterTime: time - wallOffsetMs,
        wallOffsetMs,
        peakKeys,
      },
      { sequence: 0, previous: null, previousWithFlushes: null, previousWithGaps: null },
    );
  }

  /** Continues a chain after its last segment. */
  static resume({ header, checksum }: Segment): ChainWriter {
    const { clusterId, chain, backupId, startedAt, state } = header;
    const writer = new ChainWriter(
      { clusterId, chain, backupId, startedAt },
      state,
      linksAfter(header, checksum),
    );
    writer.#intervalMs = header.intervalMs;
    for (const offsetMs of header.wallOffsets ?? []) writer.#wallOffsets.add(offsetMs);
    return writer;
  }

  /** The size of the items since the last seal, before compression. */
  get unsealedBytes(): number {
    return this.#items.offset;
  }

  get hasUnsealedFlush(): boolean {
    return this.#flushes.length > 0;
  }

  /** @throws {RkvError} `CORRUPT` if the record does not follow the chain's position. */
  addRecord(record: ChangeRecord): void {
    this.#add({ kind: 'record', record });
  }

  /** The chain must be exactly at the mark's position. */
  addMark(manifest: BackupManifest): void {
    const { users, ...withoutUsers } = manifest;
    const json = JSON.stringify(users);
    this.#add({ kind: 'mark', mark: json === this.#users ? withoutUsers : manifest });
    this.#users = json;
  }

  /** Returns the next segment. Calls must not overlap. */
  async seal(
    version: FeedVersion,
    intervalMs: number,
    uptimeMs: number,
  ): Promise<{ header: SegmentHeader; bytes: Buffer }> {
    const { state } = this.cursor;
    const header = {
      ...this.identity,
      ...this.#links,
      version,
      intervalMs,
      state,
      flushes: this.#flushes.splice(0),
      uptimeMs,
      wallOffsets: [...this.#wallOffsets.add(state.wallOffsetMs)],
      gaps: this.#gaps.splice(0),
    };
    this.#intervalMs = intervalMs;
    const items = this.#items.finish();
    this.#items.reset();
    const { bytes, checksum } = await encodeSegment(header, items);
    this.#links = linksAfter(header, checksum);
    return { header, bytes };
  }

  #onStep(step: PointStep): void {
    const gap = toPointGap(step, this.#intervalMs);
    if (gap === null) return;
    this.#gaps.push(gap);
    this.#wallOffsets.add(gap.wallOffsetMs - gap.jumpMs).add(gap.wallOffsetMs);
  }

  #add(item: SegmentItem): void {
    this.cursor.advance(item);
    writeItem(this.#items, item);
  }
}
