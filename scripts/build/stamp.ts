/**
 * Detects whether dist/ is up to date, and whether an incremental build may start from it. The stamp
 * hashes contents, because modification times are unreliable after a checkout or a copy.
 */
import { createHash } from 'node:crypto';
import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { listFiles } from '../lib/paths.js';

const STAMP = 'dist/stamp';
/** What decides how the sources are built. */
const TOOLS = [
  'scripts/gen-proto.ts',
  'scripts/build.ts',
  'scripts/build',
  'scripts/lib',
  'package.json',
  'tsconfig.json',
  // Covers the versions of the compiler and the bundled packages.
  'node_modules/.package-lock.json',
];
const SOURCES = ['src', 'commands', 'proto'];
const OUTPUTS = ['dist', 'oclif.manifest.json'];

function hashFiles(root: string, paths: readonly string[]): string {
  const hash = createHash('sha256');
  for (const file of paths.flatMap((path) => listFiles(join(root, path)))) {
    if (file !== join(root, STAMP)) hash.update(`${file}\n`).update(readFileSync(file));
  }
  return hash.digest('hex');
}

/** Hashes everything that the build reads. */
export const hashInputs = (root: string): string => hashFiles(root, [...SOURCES, ...TOOLS]);

const hashResult = (root: string): string => hashFiles(root, [...OUTPUTS, ...TOOLS]);

function readStamp(root: string): { inputs: string | undefined; result: string | undefined } {
  const stamp = join(root, STAMP);
  const [inputs, result] = existsSync(stamp) ? readFileSync(stamp, 'utf8').split('\n') : [];
  return { inputs, result };
}

/** Whether dist/ is exactly as a complete build with the present tools left it. */
export const isReusable = (root: string): boolean => readStamp(root).result === hashResult(root);

/** Whether dist/ is reusable, and was built from the present sources. */
export const isFresh = (root: string): boolean =>
  readStamp(root).inputs === hashInputs(root) && isReusable(root);

/** Call before building, so that an interrupted build is never considered fresh. */
export function removeStamp(root: string): void {
  rmSync(join(root, STAMP), { force: true });
}

/**
 * @param inputs - What `hashInputs` returned before the build. If a file was saved while the build
 *   ran, the build may have missed the change, and must count as stale.
 */
export function writeStamp(root: string, inputs = hashInputs(root)): void {
  writeFileSync(join(root, STAMP), `${inputs}\n${hashResult(root)}`);
}
