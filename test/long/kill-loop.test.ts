/** Runs the kill-loop fault scenario for one minute. */
import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { PROJECT, useSandbox } from '../integration/support.js';

const sandbox = useSandbox('each');

it('loses nothing while nodes are killed', async () => {
  const outcome = await new Promise<{ code: unknown; output: string }>((done) => {
    const args = ['--import', 'tsx', join(PROJECT, 'scripts', 'faults.ts'), '--only', 'kill-loop'];
    const env = { ...process.env, TMPDIR: sandbox.temp, TSX_DISABLE_CACHE: '1' };
    execFile(process.execPath, args, { env }, (error, stdout, stderr) => {
      done({ code: error === null ? 0 : (error.code ?? error.signal), output: stdout + stderr });
    });
  });
  expect(outcome.code, outcome.output).toBe(0);
  expect(outcome.output).toContain('none lost');
});
