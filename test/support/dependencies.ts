/** External test dependencies. A missing one skips its tests locally and fails them in CI. */
import { spawnSync } from 'node:child_process';

/** Returns `reason` for use as a skip message, or throws in CI. */
export function skipUnlessCi(reason: string): string {
  if (process.env.CI) throw new Error(`A test dependency is missing in CI: ${reason}`);
  return reason;
}

/**
 * For a program that `.ci/run` installs only for the nightly tier. The other tier loads the same test
 * files, so this must not throw. The nightly run fails on a skipped test instead (`FAIL_ON_SKIP`).
 */
export const canRunNightly = (command: string, args: readonly string[]): boolean =>
  spawnSync(command, args, { stdio: 'ignore' }).status === 0;

/** Returns whether the command succeeds. In CI, throws instead of returning false. */
export function canRun(command: string, args: readonly string[]): boolean {
  const ok = canRunNightly(command, args);
  if (!ok) skipUnlessCi(`\`${command} ${args.join(' ')}\` failed`);
  return ok;
}
