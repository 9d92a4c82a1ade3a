/**
 * Holds a large reply between its command, which must not wait for the client, and the socket. The
 * start of it stays in memory, and the rest goes to a file without a name, which a crash cannot leak.
 *
 * @see docs/internals/long-commands.md#streamed-replies
 */
import { randomUUID } from 'node:crypto';
import { type FileHandle, open, unlink } from 'node:fs/promises';
import { join } from 'node:path';
import { chunkInProtocol } from '../../api/packed-reply.js';
import {
  isArrayReply,
  PackedReply,
  type ReplyPart,
  type ReplySink,
  toPairs,
} from '../../api/reply.js';
import { RkvError } from '../../common/errors.js';
import { syncFileData } from '../../common/file-handle.js';
import type { ClientSlot } from '../../server/client-pool.js';
import { type Protocol, ReplyWriter } from '../codec/reply-writer.js';
import { writeHeader, writeReply } from '../results.js';
import type { SpoolPool, SpoolUsage } from './spool-pool.js';

/** Bytes between syncs. Dirty pages count toward a container's limit, and delay the WAL's syncs. */
const SYNC_BYTES = 8 * 1024 * 1024;
const LINE_END = Buffer.from('\r\n');

export class ReplySpool implements ReplySink {
  readonly kind = 'error';
  readonly code = 'INTERNAL';
  readonly text = 'ERR a streamed reply was not sent';
  /** The connection that is charged for the reply. */
  readonly slot: ClientSlot;
  /** Updated by the pool. */
  readonly usage: SpoolUsage = { memory: 0, disk: 0 };
  readonly #pool: SpoolPool;
  readonly #protocol: Protocol;
  /** A number stands for that many bytes of the file. */
  readonly #chunks: (Uint8Array | number)[] = [];
  #shape: Parameters<typeof writeHeader>[0] | 'string' = 'array';
  #itemCount = 0;
  #file: Promise<FileHandle> | null = null;
  #isClosed = false;

  constructor(pool: SpoolPool, slot: ClientSlot, protocol: Protocol) {
    this.#pool = pool;
    this.slot = slot;
    this.#protocol = protocol;
  }

  /** The encoded size so far. */
  get bytes(): number {
    return this.usage.memory + this.usage.disk;
  }

  async write(part: ReplyPart): Promise<void> {
    if (this.#isClosed) throw new RkvError('NOT_READY', 'the connection has closed');
    const chunk = this.#encode(part);
    const { length } = chunk;
    if (length === 0) return;
    const isInMemory = this.#pool.reserve(this, length) === 'memory';
    this.#chunks.push(isInMemory ? chunk : length);
    if (isInMemory) return;
    this.#file ??= createUnnamedFile(this.#pool.space!.dir);
    try {
      const file = await this.#file;
      await file.appendFile(chunk);
      if (this.usage.disk % SYNC_BYTES < length) await syncFileData(file);
    } catch (cause) {
      throw new RkvError('OVERLOADED', 'cannot buffer the reply on disk', { cause });
    }
  }

  /** Yields the whole reply in RESP. Throws if the file cannot be read. */
  async *read(): AsyncGenerator<Uint8Array> {
    const header = new ReplyWriter(this.#protocol);
    if (this.#shape === 'string') header.raw(Buffer.from(`$${this.bytes}\r\n`));
    else writeHeader(this.#shape, this.#itemCount, header);
    yield* header.take();
    let position = 0;
    for (const chunk of this.#chunks) {
      if (typeof chunk !== 'number') yield chunk;
      else {
        const file = await this.#file!;
        const buffer = Buffer.allocUnsafe(chunk);
        const { bytesRead } = await file.read(buffer, 0, chunk, position);
        if (bytesRead < chunk) throw new Error('the spool file is truncated');
        position += chunk;
        yield buffer;
      }
    }
    if (this.#shape === 'string') yield LINE_END;
  }

  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#pool.release(this);
    this.#file?.then((file) => file.close()).catch(() => undefined);
  }

  #encode(part: ReplyPart): Uint8Array {
    if (part instanceof Uint8Array) {
      this.#shape = 'string';
      return part;
    }
    if (part instanceof PackedReply) {
      const { shape, itemCount } = part;
      this.#shape = shape;
      this.#itemCount += itemCount;
      const chunks = part.chunks.map((chunk) => chunkInProtocol(shape, chunk, this.#protocol));
      return chunks.length === 1 ? (chunks[0] as Uint8Array) : Buffer.concat(chunks);
    }
    const { kind, items } = isArrayReply(part) ? { kind: 'array' as const, items: part } : part;
    this.#shape = kind;
    this.#itemCount += items.length;
    const out = new ReplyWriter(this.#protocol);
    const isPaired = writeHeader(kind, items.length, out);
    // Only the whole reply has a header.
    out.take();
    for (const item of isPaired ? toPairs(items) : items) writeReply(item, out);
    return Buffer.concat(out.take());
  }
}

async function createUnnamedFile(dir: string): Promise<FileHandle> {
  const path = join(dir, `spool-${randomUUID()}`);
  const file = await open(path, 'wx+', 0o600);
  await unlink(path);
  return file;
}
