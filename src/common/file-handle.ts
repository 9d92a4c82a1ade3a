/**
 * Yarn's Plug'n'Play loader replaces `FileHandle` with a class whose `sync` and `datasync` throw.
 * Its descriptors are real, so these functions sync those instead.
 */
import { fdatasync, fsync } from 'node:fs';
import type { FileHandle } from 'node:fs/promises';
import { promisify } from 'node:util';

const IS_PLUG_AND_PLAY = process.versions.pnp !== undefined;

/** Use instead of `file.sync()`. */
export const syncFile = (file: FileHandle): Promise<void> =>
  IS_PLUG_AND_PLAY ? promisify(fsync)(file.fd) : file.sync();

/** Use instead of `file.datasync()`. */
export const syncFileData = (file: FileHandle): Promise<void> =>
  IS_PLUG_AND_PLAY ? promisify(fdatasync)(file.fd) : file.datasync();
