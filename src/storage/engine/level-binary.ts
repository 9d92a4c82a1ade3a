/**
 * Chooses between the patched build of classic-level and the stock one
 * (docs/internals/storage.md#the-patched-leveldb).
 */
import { createRequire } from 'node:module';
import { fileURLToPath } from 'node:url';
import { Level } from 'level';
import { RkvError } from '../../common/errors.js';
import type { Options } from '../../config/options.js';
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

/** Says how to get the patched binary. scripts/build/classic-level.ts can compile it on these systems. */
function howToGetPatch(platform: NodeJS.Platform): string {
  const build = 'build rkv from a checkout with a C++ compiler: npm run build -- --require-patch';
  if (platform === 'linux')
    return `Use the container image or the released package (x64 and arm64), or ${build}`;
  if (platform === 'darwin') return `Use the container image, or ${build}`;
  return `There is none for this platform (${platform}), so use the container image or Linux`;
}

/**
 * Call this before touching a data directory.
 *
 * @throws {RkvError} `USAGE`, which causes neither a restart nor a rebuild, if the store would use
 *   the stock binary without the user's consent.
 */
export function requirePatchedLevelDb(
  { engine, allowStockLeveldb }: Pick<Options, 'engine' | 'allowStockLeveldb'>,
  getBinary: () => LevelBinary = levelBinary,
  platform: NodeJS.Platform = process.platform,
): void {
  if (engine === 'memory' || allowStockLeveldb) return;
  const { isPatched, loadError } = getBinary();
  if (isPatched) return;
  throw new RkvError(
    'USAGE',
    `the patched LevelDB did not load (${loadError}). ${howToGetPatch(platform)}. ` +
      'To use the stock LevelDB, which can return overwritten values from a damaged file, set the ' +
      'option allowStockLeveldb, or RKV_ALLOW_STOCK_LEVELDB=true for the rkv command',
  );
}
