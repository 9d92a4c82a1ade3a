/** Prints and follows the log files of a local cluster. */

import { createReadStream } from 'node:fs';
import { stat } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { RkvError } from '../api/errors.js';
import type { ClusterView } from './view.js';

const FOLLOW_POLL_MS = 100;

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

/** Prints the contents of each file in turn, and with `follow` then new lines forever. */
export async function printLogs(
  sources: readonly LogSource[],
  write: (label: string, line: string) => Promise<void>,
  follow: boolean,
): Promise<void> {
  const files = sources.map((source) => ({ ...source, offset: 0, partialLine: '' }));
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
  }
}
