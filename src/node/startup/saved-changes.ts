/**
 * Carries the change buffer across a graceful restart. Without the file, the archive may get a gap,
 * so a failure here is logged and never stops the node.
 *
 * @see docs/internals/archive.md#restarts
 */
import { join } from 'node:path';
import { promisify } from 'node:util';
import type { ChangeBuffer, SavedBlock } from '../../cluster/backup/change-buffer.js';
import { CHANGE_BUFFER_FILE } from '../../cluster/membership/data-dir.js';
import { crc32 } from '../../common/checksum.js';
import { byte, bytes, decode, encode, struct, text, uint } from '../../storage/layout.js';
import { type LogFs, readAll, writeAll } from '../../storage/wal/fs.js';
import { systemErrorCode } from '../../storage/wal/log.js';
import type { NodeContext } from '../context.js';
import type { LocalState } from './local-state.js';

/** Covers this file and the encoding of change records. */
const FORMAT = 1;
/** The payload's length, and the CRC-32 of all payloads so far. */
const FRAME_HEADER_BYTES = 8;

const HEADER = struct({ format: byte, boot: text, lastWalFrame: uint() });
const BLOCK = struct<SavedBlock>({
  first: byte,
  last: byte,
  from: uint(),
  to: uint(),
  time: uint(),
  lastAppend: uint(),
  records: bytes,
});

const pathOf = ({ nodeOptions }: NodeContext): string =>
  join(nodeOptions.options.dataDir, CHANGE_BUFFER_FILE);

/** Does not sync: that would delay the stop, and an orderly shutdown of the machine does it. */
async function writeFrames(files: LogFs, path: string, payloads: Iterable<Buffer>): Promise<void> {
  const fd = await files.open(path, 'fill');
  try {
    let position = 0;
    let checksum = 0;
    for (const payload of payloads) {
      checksum = crc32(payload, checksum);
      const frame = Buffer.concat([Buffer.alloc(FRAME_HEADER_BYTES), payload]);
      frame.writeUInt32BE(payload.length, 0);
      frame.writeUInt32BE(checksum, 4);
      await promisify(writeAll)(files, fd, frame, 0, frame.length, position);
      position += frame.length;
    }
  } finally {
    await files.close(fd);
  }
}

/** Yields each payload in its own allocation, and throws at the first damaged one. */
async function* readFrames(files: LogFs, path: string): AsyncGenerator<Buffer, void> {
  const size = await files.size(path);
  const fd = await files.open(path, 'read');
  try {
    const header = Buffer.alloc(FRAME_HEADER_BYTES);
    for (let position = 0, checksum = 0; position < size;) {
      await readAll(files, fd, header, position);
      position += FRAME_HEADER_BYTES;
      const length = header.readUInt32BE(0);
      if (position + length > size) throw new Error('it is truncated');
      const payload = Buffer.alloc(length);
      position += await readAll(files, fd, payload, position);
      checksum = crc32(payload, checksum);
      if (checksum !== header.readUInt32BE(4)) throw new Error('its checksum does not match');
      yield payload;
    }
  } finally {
    await files.close(fd);
  }
}

/** Call once the storage is closed, so that the file takes neither its time nor its disk space. */
export async function saveChanges(
  context: NodeContext,
  { storage, diskSpace, meta }: LocalState,
  buffer: ChangeBuffer,
): Promise<void> {
  const { dataDir, environment, logger, nodeOptions } = context;
  if (buffer.bytes === 0 || nodeOptions.options.engine === 'memory') return;
  // After `backup unfollow`, the next start would neither load nor delete the file.
  if (meta.metadata.archive === undefined) return;
  const [boot = ''] = dataDir.identity.boots;
  function* payloads() {
    yield encode(HEADER, { format: FORMAT, boot, lastWalFrame: storage.log.lastFrame });
    for (const block of buffer.savedBlocks()) yield encode(BLOCK, block);
  }
  try {
    // The next start needs the disk's reserve before it deletes the file.
    if (buffer.bytes > (diskSpace.availableBytes() ?? 0)) throw new Error('disk space is low');
    await writeFrames(environment.files, pathOf(context), payloads());
  } catch (error) {
    logger.warn({ reason: String(error) }, 'cannot save the changes that await the archiver');
    await deleteSavedChanges(context);
  }
}

/**
 * Fills an empty buffer with the blocks before the file's first damage, if the file belongs to this
 * WAL. Call before any replica applies entries.
 *
 * @returns Whether there is a file to delete.
 */
export async function loadChanges(
  context: NodeContext,
  { meta }: LocalState,
  buffer: ChangeBuffer,
): Promise<boolean> {
  const { dataDir, environment, logger, storeDamage } = context;
  // A node that saved changes has stored the archiver's lease, unless it has lost its store since.
  if (meta.metadata.archive === undefined && storeDamage === null) return false;
  try {
    let isHeader = true;
    for await (const payload of readFrames(environment.files, pathOf(context))) {
      if (isHeader) checkHeader(payload, dataDir.identity.bootEnds);
      else buffer.restore(decode(BLOCK, payload));
      isHeader = false;
    }
  } catch (error) {
    if (systemErrorCode(error) === 'ENOENT') return false;
    logger.warn({ reason: String(error) }, `cannot load all of ${pathOf(context)}`);
  }
  return true;
}

/** After a rollback or `rkv recover`, the file could hold writes that the cluster no longer has. */
function checkHeader(payload: Buffer, bootEnds: Readonly<Record<string, number>> = {}): void {
  const { format, boot, lastWalFrame } = decode(HEADER, payload);
  if (format !== FORMAT) throw new Error(`it has the unknown format ${format}`);
  if ((bootEnds[boot] ?? 0) < lastWalFrame) throw new Error('it belongs to another WAL');
}

/** A file that stays behind is harmless, since its records remain part of the node's history. */
export const deleteSavedChanges = (context: NodeContext): Promise<void> =>
  context.environment.files.unlink(pathOf(context)).catch(() => undefined);
