import type { ChildProcess } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { killAndWait } from './process.js';
import { keepNodeLogs } from './test-results.js';

/** Owns processes, directories and other resources, and releases them in reverse order. */
export class Scope {
  /** Set to keep the temporary directories for debugging. */
  keepFiles = false;
  /** Set after a failure: the directory in test-results/ that receives the nodes' logs. */
  failurePath: string | undefined;
  readonly #cleanups: (() => unknown)[] = [];
  #closing: Promise<void> | undefined;

  defer(cleanup: () => unknown): void {
    this.#cleanups.push(cleanup);
  }

  /** Kills `child` when the scope closes. */
  adopt<T extends ChildProcess>(child: T): T {
    this.defer(() => killAndWait(child));
    return child;
  }

  tempDir(label: string): string {
    const path = mkdtempSync(join(tmpdir(), `rkv-${label}-`));
    this.defer(() => {
      if (this.keepFiles) console.error(`Kept ${path} for debugging.`);
      else rmSync(path, { recursive: true, force: true, maxRetries: 10 });
    });
    this.defer(() => this.failurePath && keepNodeLogs(this.failurePath, path));
    return path;
  }

  /**
   * Runs `action` in a nested scope, which closes when the action ends.
   *
   * @param failurePath - Where in test-results/ to keep the nodes' logs if the action throws.
   */
  async nested<T>(action: (scope: Scope) => Promise<T>, failurePath?: string): Promise<T> {
    if (this.#closing !== undefined) throw new Error('Interrupted');
    const scope = new Scope();
    this.defer(() => scope.close());
    try {
      return await action(scope);
    } catch (error) {
      scope.failurePath = failurePath;
      throw error;
    } finally {
      await scope.close();
    }
  }

  /** Idempotent. A failing cleanup is reported and does not prevent the others. */
  close(): Promise<void> {
    this.#closing ??= this.#runCleanups();
    return this.#closing;
  }

  async #runCleanups(): Promise<void> {
    while (this.#cleanups.length > 0) {
      try {
        await this.#cleanups.pop()?.();
      } catch (error) {
        console.error(`Cleanup failed: ${error}`);
      }
    }
  }
}

/** Runs a script and exits with the code it returns. Also cleans up after errors and signals. */
export async function runMain(main: (scope: Scope) => Promise<number>): Promise<never> {
  const scope = new Scope();
  const aborted = new Promise<number>((resolve, reject) => {
    process.on('SIGINT', () => resolve(130));
    process.on('SIGTERM', () => resolve(143));
    process.on('uncaughtException', reject);
  });
  const code = await Promise.race([main(scope), aborted]).catch((error: unknown) => {
    console.error(error);
    return 1;
  });
  await scope.close();
  process.exit(code);
}
