/** Injects EIO into the file I/O of child processes. */
import { rename, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { execa } from 'execa';
import { levelBinary } from '../../src/storage/engine/level-binary.js';

/** The stock LevelDB maps its tables. The patched one also implies a compiler. */
export const canInjectIoErrors = process.platform === 'linux' && levelBinary().isPatched;

const RULES_FILE = 'io-errors.txt';

interface IoErrorRule {
  /** A glob for the absolute path, in which `*` also matches slashes. */
  readonly path: string;
  /** Default: `read`. `write` includes syncs. */
  readonly operation?: 'read' | 'write';
  /** The bytes that fail. Default: all. */
  readonly offset?: number;
  readonly length?: number;
}

/** Builds the injector in `dir`. It affects the processes that are started with `env`. */
export async function createIoErrors(dir: string) {
  const library = join(dir, 'io-errors.so');
  const rulesPath = join(dir, RULES_FILE);
  const source = join(import.meta.dirname, 'io-errors.c');
  await execa`cc -shared -fPIC ${`-DRULES_PATH="${rulesPath}"`} -o ${library} ${source}`;
  // A sanitizer's runtime must stay loaded.
  const preload = `${library} ${process.env.LD_PRELOAD ?? ''}`.trim();
  return {
    env: { LD_PRELOAD: preload, UV_USE_IO_URING: '0' },
    set: (...rules: IoErrorRule[]) => setIoErrors(dir, ...rules),
  };
}

/** Replaces all rules of the injector in `dir`. Without any, the disk works again. */
export async function setIoErrors(dir: string, ...rules: IoErrorRule[]): Promise<void> {
  const lines = rules.map(
    ({ path, operation = 'read', offset = 0, length = 2 ** 50 }) =>
      `${operation[0]} ${offset} ${length} ${path}\n`,
  );
  const rulesPath = join(dir, RULES_FILE);
  await writeFile(`${rulesPath}.new`, lines.join(''));
  await rename(`${rulesPath}.new`, rulesPath);
}
