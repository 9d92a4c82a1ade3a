import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, openSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { expect, it } from 'vitest';

const ENDING = pathToFileURL(join(import.meta.dirname, '../../src/cli/exit.ts')).href;
const PROGRAM = `
  import '@oclif/core';
  import { exitOnOutputError, setShutdownHook } from '${ENDING}';
  exitOnOutputError(false);
  setShutdownHook(async () => {
    await new Promise((resolve) => setTimeout(resolve, 20));
    process.stderr.write('stopped');
  });
  process.stdout.write('ready');
  setInterval(() => undefined, 1000);
`;

it('runs the shutdown hook, then exits with 5, when stdout cannot be written', async () => {
  const full = openSync('/dev/full', 'w');
  const words = ['--import', 'tsx', '--input-type=module', '--eval', PROGRAM];
  const child = spawn(process.execPath, words, { stdio: ['ignore', full, 'pipe'] });
  closeSync(full);
  let said = '';
  child.stderr?.on('data', (bytes: Buffer) => {
    said += String(bytes);
  });
  expect(await once(child, 'close')).toEqual([5, null]);
  expect(said).toMatch(/^rkv: cannot write output: [^\n]+\nstopped$/);
});
