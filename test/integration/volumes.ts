/** Small file systems for tests of a full disk. Mounting them needs permission. */
import { execFile } from 'node:child_process';
import { mkdir, open, rm, statfs } from 'node:fs/promises';
import { join } from 'node:path';
import { promisify } from 'node:util';
import type { TestContext } from 'vitest';
import { skipUnlessCi } from '../support/dependencies.js';

const run = promisify(execFile);
export const MIB = 1024 * 1024;

export type FileSystem = 'tmpfs' | 'ext4';

export class Volume {
  readonly dir: string;
  /** The file with which `fillUntil` takes the space. */
  readonly filler: string;
  #isMounted = true;

  private constructor(dir: string) {
    this.dir = dir;
    this.filler = join(dir, 'filler');
  }

  /** Mounts a new file system at `dir`. Skips the test if that is not possible. */
  static async mount(test: TestContext, dir: string, type: FileSystem, mib: number) {
    await mkdir(dir);
    try {
      if (type === 'tmpfs') await run('mount', ['-t', 'tmpfs', '-o', `size=${mib}m`, 'tmpfs', dir]);
      else {
        await run('mkfs.ext4', ['-q', '-m', '0', `${dir}.img`, `${mib}M`]);
        await run('mount', ['-o', 'loop', `${dir}.img`, dir]);
      }
    } catch (error) {
      test.skip(skipUnlessCi(`no ${type} could be mounted: ${(error as Error).message.trim()}`));
    }
    return new Volume(dir);
  }

  async freeBytes(): Promise<number> {
    const { bavail, bsize } = await statfs(this.dir);
    return bavail * bsize;
  }

  /** Fills the volume until `freeBytes` remain. */
  async fillUntil(freeBytes: number): Promise<void> {
    const file = await open(this.filler, 'a');
    const chunk = Buffer.alloc(MIB / 4);
    try {
      for (;;) {
        const excess = (await this.freeBytes()) - freeBytes;
        if (excess <= 0) return;
        await file.appendFile(chunk.subarray(0, Math.min(excess, chunk.length)));
      }
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'ENOSPC') throw error;
    } finally {
      await file.close();
    }
  }

  /** Processes may still have files open. */
  async unmount(): Promise<void> {
    if (this.#isMounted) await run('umount', ['-l', this.dir]);
    this.#isMounted = false;
  }

  removeFiller(): Promise<void> {
    return rm(this.filler);
  }
}
