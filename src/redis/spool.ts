/**
 * Holds a large reply between its command, which must not wait for the client, and the socket. The
 * start of it stays in memory, and the rest goes to a file without a name, which a crash cannot leak.
 *
 * @see docs/adr/0039-streamed-replies.md
 */
import { randomUUID } from 'node:crypto';
import { type FileHandle, open, unlink } from 'node:fs/promises';
import { join } from 'node:path';
import { RkvError } from '../api/errors.js';
import { isArrayReply, type ReplyPart, toPairs } from '../api/reply.js';
import type { ReplySink } from '../cluster/router/types.js';
import type { MemoryBudget } from '../memory/budget.js';
import { type Protocol, ReplyWriter } from './codec/reply-writer.js';
import { writeHeader, writeReply } from './results.js';
import type { SpoolSpace } from './types.js';

const KIB = 1024;
/** This much stays in memory even when the budget is used up, so that an ordinary SCAN needs no disk. */
const MIN_MEMORY_BYTES = 64 * KIB;
const MAX_MEMORY_BYTES = 4096 * KIB;
/** Bytes between syncs. Dirty pages count toward a container's limit, and delay the WAL's syncs. */
const SYNC_BYTES = 8192 * KIB;
const LINE_END = Buffer.from('\r\n');

export class Spool implements ReplySink {
  readonly kind = 'error';
  readonly code = 'INTERNAL';
  readonly text = 'ERR a streamed reply was not sent';
  /** The encoded size so far. */
  bytes = 0;
  readonly #memory: MemoryBudget;
  readonly #space: SpoolSpace | undefined;
  readonly #protocol: Protocol;
  /** A number stands for that many bytes of the file. */
  readonly #chunks: (Uint8Array | number)[] = [];
  #shape: Parameters<typeof writeHeader>[0] | 'string' = 'array';
  #itemCount = 0;
  #file: Promise<FileHandle> | null = null;
  #fileBytes = 0;
  #isClosed = false;

  constructor(memory: MemoryBudget, space: SpoolSpace | undefined, protocol: Protocol) {
    this.#memory = memory;
    this.#space = space;
    this.#protocol = protocol;
  }

  async write(part: ReplyPart): Promise<void> {
    if (this.#isClosed) throw new RkvError('NOT_READY', 'the connection has closed');
    const chunk = this.#encode(part);
    const { length } = chunk;
    if (length === 0) return;
    const [memory, space] = [this.#memory, this.#space];
    const total = this.bytes + length;
    // All spools together take at most as much disk space as they leave free.
    const hasDisk = space !== undefined && space.usedBytes + length < (space.availableBytes() ?? 0);
    const prefersMemory = total <= MAX_MEMORY_BYTES && memory.freeBytes > memory.sharedBytes / 2;
    const isInMemory = total <= MIN_MEMORY_BYTES || prefersMemory || !hasDisk;
    if (isInMemory && total > MIN_MEMORY_BYTES && total > memory.freeBytes)
      throw memory.refusal('without free disk space, the reply', 2 * total);
    this.bytes = total;
    this.#chunks.push(isInMemory ? chunk : length);
    if (isInMemory) return memory.charge('clients', length);
    space.usedBytes += length;
    this.#fileBytes += length;
    this.#file ??= createUnnamedFile(space.dir);
    try {
      const file = await this.#file;
      await file.appendFile(chunk);
      if (this.#fileBytes % SYNC_BYTES < length) await file.datasync();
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
    this.#memory.charge('clients', this.#fileBytes - this.bytes);
    if (this.#space !== undefined) this.#space.usedBytes -= this.#fileBytes;
    this.#file?.then((file) => file.close()).catch(() => undefined);
  }

  #encode(part: ReplyPart): Uint8Array {
    if (part instanceof Uint8Array) {
      this.#shape = 'string';
      return part;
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
