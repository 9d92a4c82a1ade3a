/**
 * Seeds property tests from the committed tree. Every change tries new inputs, and a run in CI tries
 * the same ones as the author's. Outside a git checkout, the seed stays random.
 */
import { spawnSync } from 'node:child_process';
import * as fc from 'fast-check';

const config = fc.readConfigureGlobal();
if (config.seed === undefined) {
  const { status, stdout } = spawnSync('git', ['rev-parse', 'HEAD^{tree}'], { encoding: 'utf8' });
  if (status === 0)
    fc.configureGlobal({ ...config, seed: Number.parseInt(stdout.slice(0, 7), 16) });
}
