/** External test dependencies. A missing one skips its tests locally and fails them in CI. */
import { spawnSync } from 'node:child_process';

/** Returns `reason` for use as a skip message, or throws in CI. */
export function skipUnlessCi(reason: string): string {
  if (process.env.CI) throw new Error(`A test dependency is missing in CI: ${reason}`);
  return reason;
}

/** Returns whether the command succeeds. In CI, throws instead of returning false. */
export function canRun(command: string, args: readonly string[]): boolean {
  const ok = spawnSync(command, args, { stdio: 'ignore' }).status === 0;
  if (!ok) skipUnlessCi(`\`${command} ${args.join(' ')}\` failed`);
  return ok;
}
