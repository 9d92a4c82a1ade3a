/**
 * The backup file: a signature, then frames of `length:u32 | zlib data`, then a zero length and the
 * SHA-256 of everything before it. The first frame is the manifest as JSON; the others are chunks.
 */
import { createHash } from 'node:crypto';
import { type FileHandle, open } from 'node:fs/promises';
import { promisify } from 'node:util';
import { constants, deflate, inflate } from 'node:zlib';
import type { BackupManifest } from '../../common/backup.js';
import { RkvError } from '../../common/errors.js';
import { MAX_CHUNK_BYTES } from '../../rpc/codec/backup-chunk.js';
import { createOutputFile, fileError } from '../output-file.js';

const MAGIC = Buffer.from('rkv.backup\n');
/** Also covers the encoding of each type's header and elements, which chunks carry as stored. */
const FORMAT_VERSION = 3;
const LENGTH_BYTES = 4;
/** Compression can expand data slightly. */
const MAX_FRAME_BYTES = 2 * MAX_CHUNK_BYTES;
const ZLIB_BUFFER_BYTES = 320 * 1024;

const compress = promisify(deflate);
const decompress = promisify(inflate);

export class BackupWriter {
  /** The size of the file so far. */
  bytes = 0;
  readonly #file: FileHandle;
  readonly #hash = createHash('sha256');
  #lastWrite = Promise.resolve();

  private constructor(file: FileHandle) {
    this.#file = file;
  }

  /**
   * Writes a file with mode 0600, which appears at `path` only when it is complete and durable.
   *
   * @param fill - Writes the manifest, and then the chunks.
   * @throws {RkvError} `CONFLICT` if the file exists; `USAGE` or `FULL` if it cannot be written.
   */
  static create<T extends object>(
    path: string,
    overwrite: boolean,
    fill: (writer: BackupWriter) => Promise<T>,
  ): Promise<T & { readonly bytes: number }> {
    return createOutputFile(path, overwrite, async (file) => {
      const writer = new BackupWriter(file);
      await writer.#append(Buffer.from([...MAGIC, FORMAT_VERSION]));
      const result = await fill(writer);
      await writer.#append(Buffer.alloc(LENGTH_BYTES));
      await writer.#append(writer.#hash.copy().digest());
      return { ...result, bytes: writer.bytes };
    });
  }

  writeManifest(manifest: BackupManifest): Promise<void> {
    return this.writeFrame(Buffer.from(JSON.stringify(manifest)));
  }

  /** Concurrent calls are written in any order. */
  async writeFrame(contents: Uint8Array): Promise<void> {
    const options = { level: constants.Z_BEST_SPEED, chunkSize: ZLIB_BUFFER_BYTES };
    const data = await compress(contents, options);
    const frame = Buffer.concat([Buffer.alloc(LENGTH_BYTES), data]);
    frame.writeUInt32BE(data.length);
    await this.#append(frame);
  }

  #append(bytes: Buffer): Promise<void> {
    this.#hash.update(bytes);
    this.bytes += bytes.length;
    this.#lastWrite = this.#lastWrite.then(() => this.#file.appendFile(bytes));
    return this.#lastWrite;
  }
}

/** Reads a backup once, from start to end. Methods throw `CORRUPT` if it is damaged. */
export class BackupReader {
  /** The number of bytes read so far. */
  bytes = 0;
  readonly size: number;
  readonly #file: FileHandle;
  readonly #path: string;
  readonly #hash = createHash('sha256');

  private constructor(file: FileHandle, path: string, size: number) {
    this.#file = file;
    this.#path = path;
    this.size = size;
  }

  /** @throws {RkvError} `USAGE` if the file cannot be read; `CONFLICT` for an unknown format. */
  static async open<T>(
    path: string,
    use: (reader: BackupReader, manifest: BackupManifest) => Promise<T>,
  ): Promise<T> {
    let file: FileHandle | undefined;
    try {
      file = await open(path, 'r');
      const stats = await file.stat();
      if (!stats.isFile()) throw new RkvError('USAGE', `${path} is not a regular file`);
      const reader = new BackupReader(file, path, stats.size);
      return await use(reader, await reader.#readManifest());
    } catch (thrown) {
      throw fileError('read', path, thrown);
    } finally {
      await file?.close();
    }
  }

  /** The file's checksum is verified after the last chunk. */
  async *chunks(): AsyncGenerator<Buffer> {
    for (let chunk = await this.#readFrame(); chunk !== null; chunk = await this.#readFrame())
      yield chunk;
    const checksum = this.#hash.copy().digest();
    if (!checksum.equals(await this.#read(checksum.length)))
      throw this.invalid('its checksum does not match');
    if (this.bytes !== this.size) throw this.invalid('it has extra bytes at the end');
  }

  invalid(reason: string): RkvError {
    return new RkvError('CORRUPT', `${this.#path} is not a valid backup: ${reason}`);
  }

  async #readManifest(): Promise<BackupManifest> {
    if (this.size < MAGIC.length || !MAGIC.equals(await this.#read(MAGIC.length)))
      throw this.invalid("it was not written by 'rkv backup create'");
    const [version] = await this.#read(1);
    if (version !== FORMAT_VERSION) {
      throw new RkvError(
        'CONFLICT',
        `${this.#path} has backup format ${version}, but this rkv only reads format ${FORMAT_VERSION}`,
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
    const options = { maxOutputLength: MAX_FRAME_BYTES, chunkSize: ZLIB_BUFFER_BYTES };
    return decompress(await this.#read(length), options).catch(() => {
      throw this.invalid(problem);
    });
  }

  async #read(length: number): Promise<Buffer> {
    const buffer = Buffer.allocUnsafe(length);
    for (let offset = 0; offset < length; ) {
      const { bytesRead } = await this.#file.read(buffer, offset, length - offset);
      if (bytesRead === 0) throw this.invalid('it is truncated');
      offset += bytesRead;
    }
    this.#hash.update(buffer);
    this.bytes += length;
    return buffer;
  }
}
