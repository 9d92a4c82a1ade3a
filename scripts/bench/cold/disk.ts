/** The block device below a directory, and the operating system's cache of its files. */
import assert from 'node:assert/strict';
import { existsSync, readFileSync, realpathSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { execa } from 'execa';

const SECTOR_BYTES = 512;

/** Returns `MAJOR:MINOR` of the whole disk that holds `dir`, because cgroups cannot limit a partition. */
export async function findDevice(dir: string): Promise<string> {
  const { stdout } =
    await execa`findmnt --noheadings --first-only --output MAJ:MIN --target ${dir}`;
  const link = `/sys/dev/block/${stdout.trim()}`;
  assert(existsSync(link), `${dir} is not on a block device. Point XDG_CACHE_HOME to ext4 or XFS.`);
  const path = realpathSync(link);
  const disk = existsSync(join(path, 'partition')) ? dirname(path) : path;
  return readFileSync(join(disk, 'dev'), 'utf8').trim();
}

/**
 * Flushes the file system of `dir`, and returns its device's totals for all processes. The counter in
 * /proc/PID/io can overstate writes a hundredfold.
 *
 * @see https://docs.kernel.org/block/stat.html
 */
export async function deviceCounters(dir: string) {
  await execa`sync --file-system ${dir}`;
  const stat = readFileSync(`/sys/dev/block/${await findDevice(dir)}/stat`, 'utf8');
  const fields = stat.trim().split(/\s+/).map(Number);
  return {
    reads: fields[0]!,
    readBytes: fields[2]! * SECTOR_BYTES,
    writtenBytes: fields[6]! * SECTOR_BYTES,
  };
}

/** Drops the files below `dir` from the cache. With these arguments, dd only calls posix_fadvise. */
export async function evictFiles(dir: string): Promise<void> {
  await execa`sync --file-system ${dir}`;
  await execa`find ${dir} -type f -exec dd if={} iflag=nocache count=0 status=none ;`;
}

export async function cacheFiles(dir: string): Promise<void> {
  await execa({ stdout: 'ignore' })`find ${dir} -type f -exec cat {} +`;
}
