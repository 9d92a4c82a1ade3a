/** The objects of an archive. See docs/internals/archive.md#layout. */
import type { FeedVersion } from '../../api/archive.js';
import type { BackupManifest } from '../../api/backup.js';
import { BackupReader } from '../../cluster/backup/backup-stream.js';
import { RkvError } from '../../common/errors.js';
import type { Destination } from './destination.js';
import {
  ARCHIVE_FORMAT,
  checkFormat,
  decodeSegment,
  type Segment,
  type SegmentHeader,
} from './segment.js';

export interface ArchiveIdentity {
  readonly clusterId: string;
  readonly clusterName: string;
}

/** What a listing shows of a chain. Nothing has been verified. */
export interface ChainFiles {
  readonly chain: number;
  /** Null while the full backup is being written, or if it failed or was lost. */
  readonly fullBytes: number | null;
  /** Tells a lost full backup from one that never finished. */
  readonly hadFull: boolean;
  /** The number of segments that the chain should have. */
  readonly segments: number;
  readonly segmentBytes: number;
  /** The lowest number of a segment that should exist, but does not. */
  readonly firstMissing: number | null;
  /** Its deletion has begun. */
  readonly isPruned: boolean;
  /** An archiver has found damage in it. See `Archive.readDamage`. */
  readonly isMarkedDamaged: boolean;
}

export interface ChainDamage {
  readonly message: string;
  /** The number of segments that can still be restored. */
  readonly goodSegments: number;
}

/** Shows that an archiver is running. */
export interface Heartbeat {
  /** The last version of the feed that the archiver has seen. */
  readonly version: FeedVersion;
  /** The chain that has the last point, which reveals the loss of its directory. */
  readonly chain?: number | undefined;
  /** Differs in every heartbeat. */
  readonly token: string;
  /** Set in the last heartbeat of an archiver that has stopped in good order. */
  readonly isLast?: boolean;
}

const IDENTITY = 'archive.json';
const HEARTBEAT = 'heartbeat';
const DAMAGED = 'damaged';
const FULL = 'full.rkvb';
const FULL_STORED = 'full.stored';
const HEAD = 'head';
const TOMBSTONE = 'pruned';
/** Hides the latency of object storage. */
const READ_AHEAD_SEGMENTS = 8;

const directoryOf = (chain: number): string => `chain-${String(chain).padStart(6, '0')}`;
const pathOf = (chain: number, name: string): string => `${directoryOf(chain)}/${name}`;
const segmentPath = (chain: number, sequence: number): string =>
  pathOf(chain, `${String(sequence).padStart(10, '0')}.rkvs`);

/** Whether an error means that the archive is damaged, as opposed to unreachable. */
export const isDamage = (error: unknown): error is RkvError =>
  error instanceof RkvError && error.code === 'CORRUPT';

/** For `catch`. Returns an error that `isDamage`, and throws any other. */
export function toDamage(error: unknown): RkvError {
  if (isDamage(error)) return error;
  throw error;
}

/** Returns null for a missing object, or for one that is not JSON. */
function parseJson<T>(bytes: Buffer | null): Partial<T> | null {
  try {
    return bytes && JSON.parse(bytes.toString());
  } catch {
    return null;
  }
}

const toJsonLine = (value: unknown): Buffer => Buffer.from(`${JSON.stringify(value)}\n`);

async function readIdentity(destination: Destination): Promise<ArchiveIdentity | null> {
  const name = `${IDENTITY} in ${destination.location}`;
  const bytes = await destination.read(IDENTITY);
  if (bytes === null) return null;
  const { format, clusterId, clusterName } =
    parseJson<ArchiveIdentity & { format: number }>(bytes) ?? {};
  if (typeof format === 'number') checkFormat(name, format);
  if (typeof clusterId === 'string' && typeof clusterName === 'string')
    return { clusterId, clusterName };
  throw new RkvError('CORRUPT', `${name} is damaged`, {
    hint: 'delete it; the chains can be read without it',
  });
}

async function listChains(destination: Destination): Promise<number[]> {
  const names = await destination.listDirectories();
  const numbers = names.flatMap((name) => /^chain-(\d{6,})$/.exec(name)?.[1] ?? []);
  return numbers.map(Number).sort((a, b) => a - b);
}

/** Stands in for a lost `archive.json`, as in a copy of a single chain. */
async function inferIdentity(destination: Destination): Promise<ArchiveIdentity | null> {
  for (const chain of await listChains(destination)) {
    const path = segmentPath(chain, 0);
    const bytes = await destination.read(path);
    if (bytes !== null)
      return { clusterId: decodeSegment(path, bytes).header.clusterId, clusterName: 'unknown' };
  }
  return null;
}

/** Methods throw `CORRUPT` for a missing or damaged object, and pass on the destination's errors. */
export class Archive {
  readonly identity: ArchiveIdentity;
  readonly #destination: Destination;

  private constructor(destination: Destination, identity: ArchiveIdentity) {
    this.#destination = destination;
    this.identity = identity;
  }

  /** @throws {RkvError} `USAGE` if there is no archive; `CONFLICT` for an unknown format. */
  static async open(destination: Destination): Promise<Archive> {
    const identity = (await readIdentity(destination)) ?? (await inferIdentity(destination));
    if (identity !== null) return new Archive(destination, identity);
    throw new RkvError('USAGE', `there is no archive in ${destination.location}`);
  }

  /**
   * Opens a cluster's archive, which need not exist yet. Writes nothing.
   *
   * @throws {RkvError} `CONFLICT` if the destination holds another cluster's.
   */
  static async openFor(destination: Destination, cluster: ArchiveIdentity): Promise<Archive> {
    const owner =
      (await readIdentity(destination)) ?? (await inferIdentity(destination)) ?? cluster;
    if (owner.clusterId === cluster.clusterId) return new Archive(destination, cluster);
    const describe = ({ clusterName, clusterId }: ArchiveIdentity) =>
      `'${clusterName}' (${clusterId})`;
    throw new RkvError(
      'CONFLICT',
      `${destination.location} is the archive of another cluster, ${describe(owner)}, not of ${describe(cluster)}`,
      { hint: 'give each cluster its own directory or prefix' },
    );
  }

  get location(): string {
    return this.#destination.location;
  }

  /** Creates the archive unless it exists. Throws like `openFor`. */
  async initialize(): Promise<void> {
    const json = toJsonLine({ format: ARCHIVE_FORMAT, ...this.identity });
    if (!(await this.#destination.create(IDENTITY, json)))
      await Archive.openFor(this.#destination, this.identity);
  }

  /** Returns the numbers of all chains, oldest first. */
  chainNumbers(): Promise<number[]> {
    return listChains(this.#destination);
  }

  async files(chain: number): Promise<ChainFiles> {
    // The head is written after its segment, so it must be read before the listing.
    const head = Number((await this.#destination.read(pathOf(chain, HEAD)))?.toString());
    const objects = await this.#destination.list(directoryOf(chain));
    const fullBytes = objects.find(({ name }) => name === FULL)?.bytes ?? null;
    const present = new Set<number>();
    let segments = Math.max(Number.isSafeInteger(head) ? head : 0, fullBytes === null ? 0 : 1);
    let segmentBytes = 0;
    for (const { name, bytes } of objects) {
      if (!/^\d{10}\.rkvs$/.test(name)) continue;
      const sequence = Number.parseInt(name, 10);
      present.add(sequence);
      segments = Math.max(segments, sequence + 1);
      segmentBytes += bytes;
    }
    let consecutive = 0;
    while (present.has(consecutive)) consecutive++;
    const firstMissing = consecutive < segments ? consecutive : null;
    const isPruned = objects.some(({ name }) => name === TOMBSTONE);
    const hadFull = objects.some(({ name }) => name === FULL || name === FULL_STORED);
    const isMarkedDamaged = objects.some(({ name }) => name === DAMAGED);
    return {
      chain,
      fullBytes,
      hadFull,
      segments,
      segmentBytes,
      firstMissing,
      isPruned,
      isMarkedDamaged,
    };
  }

  async readSegment(chain: number, sequence: number): Promise<Segment> {
    const path = segmentPath(chain, sequence);
    const bytes = await this.#destination.read(path);
    if (bytes === null) throw new RkvError('CORRUPT', `${path} is missing`);
    const segment = decodeSegment(path, bytes);
    const { header } = segment;
    if (header.clusterId !== this.identity.clusterId)
      throw new RkvError('CORRUPT', `${path} belongs to another cluster, ${header.clusterId}`);
    if (header.chain !== chain || header.sequence !== sequence)
      throw new RkvError(
        'CORRUPT',
        `${path} is a copy of ${segmentPath(header.chain, header.sequence)}`,
      );
    return segment;
  }

  /** Yields a chain's first `count` segments, and checks that each continues the one before it. */
  async *segments(chain: number, count: number): AsyncGenerator<Segment, void> {
    const reads: Promise<Segment>[] = [];
    let previous: string | null = null;
    for (let sequence = 0; sequence < count; sequence++) {
      while (reads.length < Math.min(READ_AHEAD_SEGMENTS, count - sequence)) {
        const read = this.readSegment(chain, sequence + reads.length);
        // A failure is thrown when the segment's turn comes.
        read.catch(() => undefined);
        reads.push(read);
      }
      const segment = await (reads.shift() as Promise<Segment>);
      if (segment.header.previous !== previous)
        throw new RkvError(
          'CORRUPT',
          `${segmentPath(chain, sequence)} does not continue the segment before it`,
        );
      previous = segment.checksum;
      yield segment;
    }
  }

  /** Opens a chain's full backup for `use`. Its checksum is verified if `use` reads all chunks. */
  async readFull<T>(
    chain: number,
    use: (reader: BackupReader, manifest: BackupManifest) => Promise<T>,
  ): Promise<T> {
    const { backupId } = (await this.readSegment(chain, 0)).header;
    return this.#openFull(chain, (reader, manifest) => {
      if (manifest.id !== backupId) throw reader.invalid('it belongs to another chain');
      return use(reader, manifest);
    });
  }

  /** Returns the unverified manifest of a chain's full backup. Needs none of the segments. */
  readManifest(chain: number): Promise<BackupManifest> {
    return this.#openFull(chain, async (_, manifest) => manifest);
  }

  async #openFull<T>(
    chain: number,
    use: (reader: BackupReader, manifest: BackupManifest) => Promise<T>,
  ): Promise<T> {
    const path = pathOf(chain, FULL);
    const input = this.#destination.stream(path)[Symbol.asyncIterator]();
    try {
      const reader = new BackupReader({ [Symbol.asyncIterator]: () => input }, path);
      const manifest = await reader.readManifest().catch((error: RkvError) => {
        throw error.code === 'NOT_FOUND' ? missingFull(chain) : error;
      });
      return await use(reader, manifest);
    } finally {
      await input.return?.();
    }
  }

  /** The chain's first segment must exist, which reserves its number. */
  async writeFull<T>(
    chain: number,
    fill: (write: (bytes: Buffer) => Promise<void>) => Promise<T>,
    estimatedBytes?: number,
  ): Promise<T> {
    const result = await this.#destination.upload(pathOf(chain, FULL), fill, estimatedBytes);
    // The chain can be restored without the marker, so that is not worth another full backup.
    await this.#destination
      .replace(pathOf(chain, FULL_STORED), Buffer.alloc(0))
      .catch(() => undefined);
    return result;
  }

  /** Idempotent. Returns false if another archiver has written a different segment in its place. */
  async writeSegment(
    { chain, sequence }: Pick<SegmentHeader, 'chain' | 'sequence'>,
    bytes: Buffer,
  ): Promise<boolean> {
    const destination = this.#destination;
    const path = segmentPath(chain, sequence);
    // An earlier try may have succeeded without its response.
    const isStored =
      (await destination.create(path, bytes)) || (await destination.read(path))?.equals(bytes);
    if (isStored) await destination.replace(pathOf(chain, HEAD), Buffer.from(`${sequence + 1}\n`));
    return isStored === true;
  }

  /** Returns null if there is no heartbeat, or if it is damaged. The next one replaces it. */
  async readHeartbeat(): Promise<Heartbeat | null> {
    const { version, chain, token, isLast } =
      parseJson<Heartbeat>(await this.#destination.read(HEARTBEAT)) ?? {};
    const isValid = typeof version?.feed === 'string' && Number.isSafeInteger(version.renewals);
    return isValid && typeof token === 'string'
      ? {
          version,
          chain: Number.isSafeInteger(chain) ? chain : undefined,
          token,
          isLast: isLast === true,
        }
      : null;
  }

  writeHeartbeat(heartbeat: Heartbeat): Promise<void> {
    return this.#destination.replace(HEARTBEAT, toJsonLine(heartbeat));
  }

  /** Returns what `markDamaged` has stored, or null. A restore ignores it, and checks the chain itself. */
  async readDamage(chain: number): Promise<ChainDamage | null> {
    const bytes = await this.#destination.read(pathOf(chain, DAMAGED));
    if (bytes === null) return null;
    const { message = `chain ${chain} is damaged`, goodSegments = 0 } =
      parseJson<ChainDamage>(bytes) ?? {};
    return { message, goodSegments };
  }

  markDamaged(chain: number, damage: ChainDamage): Promise<void> {
    return this.#destination.replace(pathOf(chain, DAMAGED), toJsonLine(damage));
  }

  /** A tombstone keeps an interrupted deletion from looking like damage. */
  async removeChain(chain: number): Promise<void> {
    await this.#destination.replace(pathOf(chain, TOMBSTONE), Buffer.alloc(0));
    await this.#destination.removeDirectory(directoryOf(chain), TOMBSTONE);
  }
}

export const missingFull = (chain: number): RkvError =>
  new RkvError('CORRUPT', `${pathOf(chain, FULL)} is missing or unfinished`);

export const missingChain = (chain: number): RkvError =>
  new RkvError('CORRUPT', `${directoryOf(chain)} is missing, and had the archive's latest point`);
