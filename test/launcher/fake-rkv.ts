/**
 * A minimal `rkv` for process tests. Runs the real `up` and `supervise` with fake nodes and a probe
 * that always succeeds. `up` prints the cluster view and, in the foreground, keeps running.
 */
import { currentProgram } from '../../src/launcher/child.js';
import { loadClusterSpec } from '../../src/launcher/spec.js';
import { supervise, up } from '../../src/launcher/up.js';
import { FAKE_SERVE } from './support.js';

const probe = async (): Promise<readonly number[]> => [1];
const [verb, second] = process.argv.slice(2);

async function run(): Promise<void> {
  if (verb === 'cluster' && second === 'supervise') {
    process.exit(await supervise(FAKE_SERVE, probe));
  }
  const flags = { name: 't', nodes: 2, basePort: Number(process.env.FAKE_BASE_PORT) };
  const spec = await loadClusterSpec({ env: {}, flags });
  const result = await up({
    spec,
    home: process.env.RKV_HOME ?? '',
    program: second === '-d' ? currentProgram() : FAKE_SERVE,
    detach: second === '-d',
    waitMs: 20_000,
    onProgress: () => undefined,
    probe,
  });
  process.stdout.write(`${result.kind} ${JSON.stringify(result.view)}\n`);
  if (result.kind === 'foreground') process.exit(await result.ended);
}

await run().catch((error: Error) => {
  process.stderr.write(`${error.message}\n`);
  process.exit(9);
});
