/**
 * A bounded queue in front of a file descriptor, so that a stalled reader or disk never blocks the
 * node. When the queue is full, new lines are dropped; the count is logged once it drains.
 *
 * Files are written from the thread pool, one write at a time. Pipes and sockets use the event
 * loop, because a blocked pipe write in the thread pool would prevent the process from exiting.
 */
import { write } from 'node:fs';
import { raceTimeout } from '../abort.js';
import { statStdio } from '../stdio.js';

export const MAX_QUEUED_BYTES = 1024 * 1024;

export interface LogSink {
  write(line: string): void;
  /** Resolves when the queue is empty or after `timeoutMs`, whichever comes first. */
  flush(timeoutMs: number): Promise<void>;
}

/** Writes to the destination and calls `done` exactly once. Write errors are ignored. */
export type WriteBytes = (bytes: string, done: () => void) => void;

function createWriter(fd: number): WriteBytes {
  if (fd === 2 && !statStdio(fd).isFile()) {
    process.stderr.on('error', () => undefined);
    return (bytes, done) => void process.stderr.write(bytes, () => done());
  }
  return (bytes, done) => {
    const buffer = Buffer.from(bytes);
    const writeFrom = (offset: number): void => {
      write(fd, buffer, offset, buffer.length - offset, null, (error, written) => {
        if (error !== null || written === 0 || offset + written >= buffer.length) done();
        else writeFrom(offset + written);
      });
    };
    writeFrom(0);
  };
}

/** @param describeDropped - Formats the log line that reports dropped lines. */
export function createLogSink(
  describeDropped: (lines: number) => string,
  writeBytes: WriteBytes = createWriter(2),
): LogSink {
  let queue: string[] = [];
  let queuedBytes = 0;
  let writing = false;
  let unreportedDrops = 0;
  const flushWaiters: (() => void)[] = [];

  const pump = (): void => {
    if (writing) return;
    if (queue.length === 0) {
      for (const resolve of flushWaiters.splice(0)) resolve();
      return;
    }
    writing = true;
    const bytes = queue.join('');
    queue = [];
    writeBytes(bytes, () => {
      writing = false;
      queuedBytes -= bytes.length;
      if (unreportedDrops > 0) {
        push(describeDropped(unreportedDrops));
        unreportedDrops = 0;
      }
      pump();
    });
  };

  const push = (line: string): void => {
    queue.push(line);
    queuedBytes += line.length;
  };

  return {
    write(line) {
      if (queuedBytes + line.length > MAX_QUEUED_BYTES) {
        unreportedDrops += 1;
        return;
      }
      push(line);
      pump();
    },
    flush(timeoutMs) {
      if (!writing && queue.length === 0) return Promise.resolve();
      const drained = new Promise<void>((resolve) => flushWaiters.push(resolve));
      return raceTimeout(drained, timeoutMs, () => undefined);
    },
  };
}
