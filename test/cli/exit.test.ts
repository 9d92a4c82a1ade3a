import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, openSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { expect, it } from 'vitest';
import { needsLinux } from '../support/platform.js';

const EXIT_MODULE = pathToFileURL(join(import.meta.dirname, '../../src/cli/exit.ts')).href;
const PROGRAM = `
  import '@oclif/core';
  import { exitOnOutputError, setShutdownHook } from '${EXIT_MODULE}';
  exitOnOutputError(false);
  setShutdownHook(async () => {
    await new Promise((resolve) => setTimeout(resolve, 20));
    process.stderr.write('stopped');
  });
  process.stdout.write('ready');
  setInterval(() => undefined, 1000);
`;

it('runs the shutdown hook, then exits with 5, when stdout cannot be written', async (context) => {
  needsLinux(context, '/dev/full');
  const full = openSync('/dev/full', 'w');
  const args = ['--import', 'tsx', '--input-type=module', '--eval', PROGRAM];
  const child = spawn(process.execPath, args, { stdio: ['ignore', full, 'pipe'] });
  closeSync(full);
  let stderr = '';
  child.stderr?.on('data', (bytes: Buffer) => {
    stderr += String(bytes);
  });
  expect(await once(child, 'close')).toEqual([5, null]);
  expect(stderr).toMatch(/^rkv: cannot write output: [^\n]+\nstopped$/);
});
