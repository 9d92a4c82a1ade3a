/**
 * The on-disk write-ahead log, shared by all Raft groups on a node. Opening it replays the
 * segments, truncates any torn tail, and rewrites the last frame into a new segment.
 */
import path from 'node:path';
import { LogFailure, systemErrorCode } from './errors.js';
import { type LogFs, nodeLogFs } from './fs.js';
import type { Log } from './log.js';
import type { FileLogOptions } from './options.js';
import { Replayer, verifyNoGaps } from './replay.js';
import { FileLog } from './running-log.js';
import { listSegments, type Scan, scanLog } from './scan.js';
import { checkIdentity, SPARE_NAME, segmentName } from './segment.js';
import { LogState } from './state.js';

/**
 * Opens or creates the WAL. On return, everything in `restored` is durable, even if it was read
 * from the page cache.
 *
 * @throws {LogCorruption | LogMismatch | LogFailure}
 */
export async function openFileLog(options: FileLogOptions): Promise<Log> {
  checkIdentity(options);
  const files = options.files ?? nodeLogFs;
  try {
    return await open(options, files);
  } catch (thrown) {
    if (!/^E[A-Z0-9]+$/.test(systemErrorCode(thrown))) throw thrown;
    throw new LogFailure(options.dir, 'opening', thrown);
  }
}

async function open(options: FileLogOptions, files: LogFs): Promise<Log> {
  const { dir } = options;
  if (await files.mkdir(dir)) await files.dirsync(path.dirname(dir));
  if ((await files.list(dir)).includes(SPARE_NAME)) {
    await files.unlink(path.join(dir, SPARE_NAME));
  }
  const state = new LogState();
  const replayer = new Replayer(state);
  let tail: Buffer | null = null;
  const segmentPath = (number: number) => path.join(dir, segmentName(number));
  const numbers = await listSegments(files, dir);
  const scan = await scanLog(files, numbers, segmentPath, options, (segment, found, isRepeat) => {
    const { offset, sequence, payload } = found;
    const frame = { segment, offset, length: payload.length, sequence, payload: null };
    replayer.frame(frame, payload, isRepeat);
    tail = payload;
  });
  verifyNoGaps(state, dir);
  await truncateTail(files, scan, options.logger);
  const first = tail === null ? scan.nextSequence : scan.nextSequence - 1;
  const log = new FileLog(options, files, state, scan, first);
  await log.begin(tail, replayer);
  return log;
}

/**
 * Truncates the last segment after its last valid frame; it is never appended to again. Always
 * syncs, because a killed process may have left data in the page cache.
 */
async function truncateTail(
  files: LogFs,
  scan: Scan,
  logger?: (line: string) => void,
): Promise<void> {
  const last = scan.segments.at(-1);
  if (last === undefined) return;
  await files.truncate(last.ref.path, last.end);
  if (scan.torn !== null) {
    logger?.(`write-ahead log: truncated torn tail of ${last.ref.path} at byte ${last.end}`);
  }
}
