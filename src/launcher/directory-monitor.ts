/** Detects that a running cluster's directory is gone, so that no command can reach the cluster. */
import { closeSync, fstatSync, openSync, statSync } from 'node:fs';
import { clusterDir } from './home.js';
import { recordPath } from './record.js';

const POLL_MS = 500;

export class DirectoryMonitor {
  readonly #dir: string;
  readonly #recordPath: string;
  /** Kept open so that a new directory cannot reuse the inode number. */
  readonly #fd: number;
  readonly #timer: NodeJS.Timeout;
  #isLost = false;
  #stopped = false;

  /** The cluster's record must exist. `onLost` is called at most once. */
  constructor(home: string, name: string, onLost: (dir: string) => void) {
    this.#dir = clusterDir(home, name);
    this.#recordPath = recordPath(home, name);
    this.#fd = openSync(this.#dir, 'r');
    this.#timer = setInterval(() => {
      if (!this.isLost()) return;
      this.stop();
      onLost(this.#dir);
    }, POLL_MS).unref();
  }

  /** Whether the directory was deleted, emptied or replaced. Its path may belong to a new cluster. */
  isLost(): boolean {
    if (this.#isLost || this.#stopped) return this.#isLost;
    try {
      statSync(this.#recordPath);
      const [before, now] = [fstatSync(this.#fd), statSync(this.#dir)];
      this.#isLost = before.ino !== now.ino || before.dev !== now.dev;
    } catch (error) {
      this.#isLost = ['ENOENT', 'ENOTDIR', 'ESTALE'].includes(
        (error as NodeJS.ErrnoException).code ?? '',
      );
    }
    return this.#isLost;
  }

  stop(): void {
    if (this.#stopped) return;
    this.#stopped = true;
    clearInterval(this.#timer);
    closeSync(this.#fd);
  }
}
