/**
 * A backup as bytes: a signature, then frames of `length:u32 | zlib data`, then a zero length and the
 * SHA-256 of everything before it. The first frame is the manifest as JSON; the others are chunks.
 */
import { createHash } from 'node:crypto';
import { promisify } from 'node:util';
import { constants, deflate, inflate, inflateSync } from 'node:zlib';
import type { BackupManifest, OpenedBackup, ReadBackupRequest } from '../../api/backup.js';
import { isTransient, retryFor } from '../../api/retry.js';
import { type Clock, repeat } from '../../common/clock.js';
import { RkvError } from '../../common/errors.js';
import { compareChunks, decodeChunkHeader, MAX_CHUNK_BYTES } from '../../rpc/codec/backup-chunk.js';

const MAGIC = Buffer.from('rkv.backup\n');
/** Also covers the encoding of each type's header and elements, which chunks carry as stored. */
const FORMAT_VERSION = 4;
/** Still read, so that every old backup restores. Only its number differs. */
const OLD_FORMAT_VERSION = 3;
const LENGTH_BYTES = 4;
/** Compression can expand data slightly. */
const MAX_FRAME_BYTES = 2 * MAX_CHUNK_BYTES;
const MAX_ZLIB_BUFFER_BYTES = 320 * 1024;
const TYPICAL_COMPRESSION_RATIO = 8;
const RETRY_MS = 200;
/** Well within the minute after which a node closes a view that is not read. */
const RENEW_INTERVAL_MS = 15_000;
/** A view keeps deleted data on disk, so a consumer that hangs must not hold it forever. */
export const MAX_STALL_MS = 30 * 60_000;

const compress = promisify(deflate);
const decompress = promisify(inflate);

/** Each further buffer takes a trip to the thread pool, and each unused byte hastens a garbage collection. */
const zlibBufferBytes = (expectedBytes: number): number =>
  Math.min(constants.Z_MIN_CHUNK + expectedBytes, MAX_ZLIB_BUFFER_BYTES);

/** Repeats an idempotent call, to ride out failovers. */
export const retry = <T>(timeoutMs: number, call: () => Promise<T>): Promise<T> =>
  retryFor(timeoutMs, RETRY_MS, isTransient, call);

/** The backup calls of a node or of a client. */
interface BackupSource {
  open(timeoutMs: number): Promise<OpenedBackup>;
  read(request: ReadBackupRequest): Promise<Uint8Array | null>;
  release(id: string): unknown;
}

export interface TransferOptions {
  /** How long to retry one step, in milliseconds. */
  readonly timeoutMs: number;
  /** `bytes` counts compressed bytes. `fraction` goes from 0 to 1. */
  readonly onProgress?: (progress: { keys: number; bytes: number; fraction: number }) => void;
}

/** Merges the nodes' parts by `compareChunks`. Keeps their views open while the consumer stalls, and releases them at the end. */
export async function* mergeParts(
  source: BackupSource,
  { manifest: { id }, nodes }: OpenedBackup,
  clock: Clock,
  timeoutMs: number,
) {
  const latestReads = new Map<number, ReadBackupRequest>();
  const read = (request: ReadBackupRequest) => {
    latestReads.set(request.node, request);
    const chunk = retry(timeoutMs, () => source.read(request));
    // A failure is thrown when the chunk is awaited.
    chunk.catch(() => undefined);
    return { ...request, chunk };
  };
  /** Returns a part's next chunk, if it has one, and prefetches the one after it. */
  const advance = async ({ node, index, chunk: pending }: ReturnType<typeof read>) => {
    const chunk = await pending;
    if (chunk === null) return [];
    return [{ ...decodeChunkHeader(chunk), chunk, next: read({ id, node, index: index + 1 }) }];
  };
  let progressAt = clock.monotonic();
  const renewal = repeat(clock, async () => {
    if (clock.monotonic() - progressAt < MAX_STALL_MS)
      for (const request of latestReads.values()) source.read(request).catch(() => undefined);
    return RENEW_INTERVAL_MS;
  });
  try {
    const first = nodes.map((node) => advance(read({ id, node, index: 0 })));
    const heads = (await Promise.all(first)).flat();
    for (;;) {
      const head = heads.sort(compareChunks).shift();
      if (head === undefined) return;
      yield head.chunk;
      progressAt = clock.monotonic();
      heads.push(...(await advance(head.next)));
    }
  } finally {
    renewal.stop();
    // The nodes also close a backup that is no longer read.
    await Promise.allSettled([source.release(id)]);
  }
}

export interface EncodeOptions extends Pick<TransferOptions, 'onProgress'> {
  readonly compress?: boolean;
  readonly onChunk?: (chunk: Uint8Array) => void;
}

/**
 * Takes a backup, as fast as `write` accepts it. After a failure, the output lacks its checksum.
 *
 * @throws {RkvError} `NOT_READY` if a shard is unavailable; `EXPIRED` if a view was lost.
 */
export async function writeBackup(
  source: BackupSource,
  clock: Clock,
  write: (bytes: Buffer) => Promise<void>,
  options: TransferOptions & EncodeOptions,
): Promise<OpenedBackup & { readonly bytes: number }> {
  const opened = await source.open(options.timeoutMs);
  const chunks = mergeParts(source, opened, clock, options.timeoutMs);
  return { ...opened, bytes: await encodeBackup(opened.manifest, chunks, write, options) };
}

/**
 * Writes a backup of chunks that are ordered by `compareChunks`, and returns its size in bytes.
 *
 * @throws {RkvError} `CORRUPT` unless the chunks have as many keys as the manifest says.
 */
export async function encodeBackup(
  manifest: BackupManifest,
  chunks: AsyncIterable<Uint8Array>,
  write: (bytes: Buffer) => Promise<void>,
  options: EncodeOptions = {},
): Promise<number> {
  const level = options.compress === false ? constants.Z_NO_COMPRESSION : constants.Z_BEST_SPEED;
  const hash = createHash('sha256');
  let bytes = 0;
  let keys = 0;
  const append = (data: Buffer): Promise<void> => {
    hash.update(data);
    bytes += data.length;
    return write(data);
  };
  const toFrame = async (contents: Uint8Array | string): Promise<Buffer> => {
    const data = await compress(contents, { level, chunkSize: zlibBufferBytes(contents.length) });
    const frame = Buffer.concat([Buffer.alloc(LENGTH_BYTES), data]);
    frame.writeUInt32BE(data.length);
    return frame;
  };
  // The header is written with the first chunk. Before `mergeParts` renews the views, a stalled
  // write would let them expire.
  const header = [MAGIC, Buffer.of(FORMAT_VERSION), await toFrame(JSON.stringify(manifest))];
  for await (const chunk of chunks) {
    options.onChunk?.(chunk);
    await append(Buffer.concat([...header.splice(0), await toFrame(chunk)]));
    keys += decodeChunkHeader(chunk).userKeys;
    options.onProgress?.({ keys, bytes, fraction: keys / Math.max(manifest.keys, 1) });
  }
  if (keys !== manifest.keys)
    throw new RkvError('CORRUPT', `the cluster sent ${keys} of its ${manifest.keys} keys`);
  await append(Buffer.concat([...header, Buffer.alloc(LENGTH_BYTES)]));
  await append(hash.copy().digest());
  return bytes;
}

/** Returns the contents of a frame that a `BackupReader` has verified. */
export const decodeFrame = (frame: Buffer): Buffer =>
  inflateSync(frame.subarray(LENGTH_BYTES), { maxOutputLength: MAX_FRAME_BYTES });

/** Reads a backup once, from start to end. Methods throw `CORRUPT` if it is damaged. */
export class BackupReader {
  /** The number of bytes read so far. */
  bytes = 0;
  readonly #input: AsyncIterator<Buffer>;
  readonly #name: string;
  readonly #hash = createHash('sha256');
  #unread: Buffer = Buffer.alloc(0);

  constructor(input: AsyncIterable<Buffer>, name: string) {
    this.#input = input[Symbol.asyncIterator]();
    this.#name = name;
  }

  /** The checksum is verified after the last chunk. */
  async *chunks(): AsyncGenerator<Buffer> {
    for (let chunk = await this.#readFrame(); chunk !== null; chunk = await this.#readFrame())
      yield chunk;
    const checksum = this.#hash.copy().digest();
    if (!checksum.equals(await this.#read(checksum.length)))
      throw this.invalid('its checksum does not match');
    if (await this.#hasMore()) throw this.invalid('it has extra bytes at the end');
  }

  invalid(reason: string): RkvError {
    return new RkvError('CORRUPT', `${this.#name} is not a valid backup: ${reason}`);
  }

  /** Call first. Throws `CONFLICT` for an unknown format. */
  async readManifest(): Promise<BackupManifest> {
    if (!(await this.#hasMore())) throw this.invalid('it is empty');
    if (!MAGIC.equals(await this.#read(MAGIC.length)))
      throw this.invalid("it was not written by 'rkv backup create'");
    const [version] = await this.#read(1);
    if (version !== FORMAT_VERSION && version !== OLD_FORMAT_VERSION) {
      throw new RkvError(
        'CONFLICT',
        `${this.#name} has backup format ${version}, but this rkv only reads format ${OLD_FORMAT_VERSION} or ${FORMAT_VERSION}`,
        { hint: 'use the rkv release that wrote it' },
      );
    }
    const json = (await this.#readFrame())?.toString() ?? '';
    try {
      return JSON.parse(json);
    } catch {
      throw this.invalid('its manifest is damaged');
    }
  }

  async #readFrame(): Promise<Buffer | null> {
    const problem = `the data after byte ${this.bytes} is damaged`;
    const length = (await this.#read(LENGTH_BYTES)).readUInt32BE();
    if (length === 0) return null;
    if (length > MAX_FRAME_BYTES) throw this.invalid(problem);
    const chunkSize = zlibBufferBytes(TYPICAL_COMPRESSION_RATIO * length);
    const options = { maxOutputLength: MAX_FRAME_BYTES, chunkSize };
    return decompress(await this.#read(length), options).catch(() => {
      throw this.invalid(problem);
    });
  }

  async #hasMore(): Promise<boolean> {
    if (this.#unread.length === 0) this.#unread = (await this.#input.next()).value ?? this.#unread;
    return this.#unread.length > 0;
  }

  async #read(length: number): Promise<Buffer> {
    const buffer = Buffer.allocUnsafe(length);
    for (let offset = 0; offset < length;) {
      if (!(await this.#hasMore())) throw this.invalid('it is truncated');
      const copied = this.#unread.copy(buffer, offset);
      this.#unread = this.#unread.subarray(copied);
      offset += copied;
    }
    this.#hash.update(buffer);
    this.bytes += length;
    return buffer;
  }
}
