/** For tests that depend on the operating system. */
import { statSync } from 'node:fs';
import { join } from 'node:path';
import { expect, type TestContext } from 'vitest';

export const IS_WINDOWS = process.platform === 'win32';

/** Skips the running test outside Linux. To skip a whole file, call it in `beforeEach`. */
export function needsLinux({ skip }: TestContext, feature: string): void {
  skip(process.platform !== 'linux', `only Linux has ${feature}`);
}

/** Like `needsLinux`, but skips only on Windows. */
export function needsUnix({ skip }: TestContext, feature: string): void {
  skip(IS_WINDOWS, `Windows has no ${feature}`);
}

/** Checks a file's permission bits. Windows has none, so there the file only has to exist. */
export function expectMode(path: string, expected: number): void {
  const { mode } = statSync(path);
  if (!IS_WINDOWS) expect(mode & 0o1777, path).toBe(expected);
}

/** The environment in which a child process behaves as on macOS. */
export const MACOS_ENV = {
  NODE_OPTIONS: `--require ${JSON.stringify(join(import.meta.dirname, 'imitate-macos.cjs'))}`,
};
