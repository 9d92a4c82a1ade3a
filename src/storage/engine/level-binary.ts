/**
 * Chooses between the patched build of classic-level and the stock one
 * (docs/internals/storage.md#the-patched-leveldb).
 */
import { createRequire } from 'node:module';
import { fileURLToPath } from 'node:url';
import { Level } from 'level';
import { PACKAGE_ROOT } from '../../config/release.js';

export interface LevelBinary {
  readonly Level: typeof Level;
  readonly isPatched: boolean;
  /** Why the patched binary could not be loaded. */
  readonly loadError?: string;
  /** Returns the process's freed memory to the operating system, as malloc_trim(3). Only if patched. */
  readonly trimHeap?: () => void;
}

/** Loads the patched binary from `dir`, or returns the stock one, which reads the same files. */
export function loadLevelBinary(dir: string): LevelBinary {
  try {
    const { ClassicLevel, trimHeap } = createRequire(import.meta.url)(dir);
    return { Level: ClassicLevel, isPatched: true, trimHeap };
  } catch (error) {
    return { Level, isPatched: false, loadError: String(error).replace(/\n.*/s, '') };
  }
}

let chosen: LevelBinary | undefined;

/** The binary of this process. Two binaries in one process would not see each other's file locks. */
export function levelBinary(): LevelBinary {
  chosen ??= loadLevelBinary(fileURLToPath(new URL('dist/classic-level', PACKAGE_ROOT)));
  return chosen;
}
