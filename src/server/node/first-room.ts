/**
 * Room for the first steps of a start on a full disk. Before it can make any it must know that the
 * directory is its own, and its lock alone wants a block. A few are held for that as a file, which
 * is written again before anything else may take them, so there is always a next time. If that is
 * not enough the ballast goes, too.
 */
import { rm, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { isNoRoom, systemCodeOf } from '../../storage/wal/errors.js';
import { BALLAST_NAME, nodeSpaceFs } from '../../storage/wal/space.js';

/** Builds that do not know it take it for a part of the ballast. */
const FIRST_ROOM_NAME = `${BALLAST_NAME}.first`;
const FIRST_ROOM_BYTES = 256 * 1024;

/** After the lock is taken. On a full disk it holds what there is. */
export async function holdFirstRoom(dir: string): Promise<void> {
  const file = join(dir, FIRST_ROOM_NAME);
  if ((await nodeSpaceFs.sizeOf(file)) === FIRST_ROOM_BYTES) return;
  await nodeSpaceFs.fill(file, FIRST_ROOM_BYTES).catch((error: unknown) => {
    if (!isNoRoom(systemCodeOf(error))) throw error;
  });
}

/** Runs `start`, again with more room as long as it fails for want of that and there is some. */
export async function withRoom<T>(
  dir: string,
  isOurs: () => Promise<boolean>,
  start: () => Promise<T>,
): Promise<T> {
  for (const name of [FIRST_ROOM_NAME, BALLAST_NAME]) {
    try {
      return await start();
    } catch (error) {
      if (!isNoRoom(systemCodeOf(error))) throw error;
      const held = await stat(join(dir, name)).catch(() => null);
      if (held !== null && (await isOurs())) await rm(join(dir, name), { force: true });
    }
  }
  return start();
}
