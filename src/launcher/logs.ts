/** Prints, follows and rotates the log files of a local cluster. */

import {
  closeSync,
  createReadStream,
  ftruncateSync,
  openSync,
  readSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { stat } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { RkvError } from '../common/errors.js';
import type { ClusterView } from './view.js';

const FOLLOW_POLL_MS = 100;
/** A log is rotated once it has this size. */
export const ROTATE_BYTES = 8 * 1024 * 1024;
/** Of a log that has grown far beyond `ROTATE_BYTES`, a rotation keeps only this much of the end. */
const MAX_KEPT_BYTES = 2 * ROTATE_BYTES;

const rotatedPath = (path: string): string => `${path}.1`;

export interface LogSource {
  readonly label: string;
  readonly path: string;
}

/**
 * Selects the log of one node, of the supervisor, or by default of all nodes. Throws `NOT_FOUND`.
 */
export function logSources(view: ClusterView, target: string | undefined): LogSource[] {
  const nodes = view.nodes.map(({ id, log }) => ({ label: `node-${id}`, path: log }));
  if (target === undefined) return nodes;
  if (target === 'supervisor') {
    return [{ label: 'supervisor', path: join(view.dir, 'supervisor.log') }];
  }
  const found = nodes.find(({ label }) => label === `node-${target.replace(/^node-/, '')}`);
  if (found !== undefined) return [found];
  throw new RkvError('NOT_FOUND', `cluster '${view.name}' has no node ${target}`);
}

/**
 * Moves the contents of a log that has reached `ROTATE_BYTES` to `PATH.1`, replacing that file.
 * Never throws, because a missing log or a full disk must not stop the cluster.
 *
 * The log is a process's stderr, which cannot be reopened, so it is truncated in place, as by
 * logrotate's `copytruncate`. A line that arrives between the read and the truncation is lost, so
 * both are synchronous.
 */
export function rotateLog(path: string): void {
  try {
    const { size } = statSync(path);
    if (size < ROTATE_BYTES) return;
    const kept = Buffer.allocUnsafe(MAX_KEPT_BYTES);
    const fd = openSync(path, 'r+');
    try {
      const length = readSync(fd, kept, { position: Math.max(0, size - kept.length) });
      ftruncateSync(fd);
      writeFileSync(rotatedPath(path), kept.subarray(0, length), { mode: 0o600 });
    } finally {
      closeSync(fd);
    }
  } catch {
    // The next call tries again.
  }
}

/** Prints each log in turn, after its rotated part, and with `follow` then new lines forever. */
export async function printLogs(
  sources: readonly LogSource[],
  write: (label: string, line: string) => Promise<void>,
  follow: boolean,
): Promise<void> {
  let files = sources.flatMap(({ label, path }) => [
    { label, path: rotatedPath(path), isRotated: true, offset: 0, partialLine: '' },
    { label, path, isRotated: false, offset: 0, partialLine: '' },
  ]);
  for (; ; await sleep(FOLLOW_POLL_MS)) {
    for (const file of files) {
      const { size } = await stat(file.path).catch(() => ({ size: 0 }));
      // A file that has shrunk was rotated.
      const start = size < file.offset ? 0 : file.offset;
      file.offset = size;
      if (start === size) continue;
      for await (const chunk of createReadStream(file.path, {
        start,
        end: size - 1,
        encoding: 'utf8',
      })) {
        const lines = `${file.partialLine}${chunk}`.split('\n');
        file.partialLine = lines.pop() ?? '';
        for (const line of lines) await write(file.label, line);
      }
      if (!follow && file.partialLine !== '') await write(file.label, file.partialLine);
    }
    if (!follow) return;
    files = files.filter(({ isRotated }) => !isRotated);
  }
}
