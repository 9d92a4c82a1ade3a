/** Keeps the logs and seeds of failed tests in test-results/, which the workflows upload. */
import { appendFileSync, mkdirSync, readFileSync } from 'node:fs';
import { basename, dirname, join, relative } from 'node:path';
import { listFiles, ROOT } from './paths.js';

export const RESULTS_DIR = join(ROOT, 'test-results');
/** Set by the release checks, in which every test and scenario must run. */
export const FAIL_ON_SKIP = Boolean(process.env.FAIL_ON_SKIP);

/** Excludes LevelDB's data files, whose names also end in `.log`. */
const NODE_LOG = /^(node-.+|supervisor)\.log/;

/**
 * Appends to a file, so that a rerun does not overwrite the evidence of a rare failure.
 *
 * @param path - Relative to test-results/. Characters that an upload may reject are replaced.
 */
export function keepResult(path: string, content: string | Uint8Array): void {
  const names = path.split('/').map((name) => name.replace(/[^\w.]+/g, '-').slice(0, 200));
  const target = join(RESULTS_DIR, ...names);
  mkdirSync(dirname(target), { recursive: true });
  appendFileSync(target, content);
}

/** Copies the node and supervisor logs below `dir` to `path`, relative to test-results/. */
export function keepNodeLogs(path: string, dir: string): void {
  for (const file of listFiles(dir).filter((file) => NODE_LOG.test(basename(file)))) {
    // A plain copy would keep the file's mode, and only root could upload the logs of a run as root.
    keepResult(join(path, relative(dirname(dir), file)), readFileSync(file));
  }
}
