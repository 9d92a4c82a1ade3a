/** Signals to a command that runs as PID 1, as in a container, where they have no default action. */
import { once } from 'node:events';
import { join } from 'node:path';
import { execa } from 'execa';
import { describe, expect, it, onTestFinished } from 'vitest';
import { signalExitCode } from '../../src/common/process.js';
import { canRun } from '../support/dependencies.js';

const PROGRAM = join(import.meta.dirname, '../../bin/run.js');
const NAMESPACES = ['--map-root-user', '--pid', '--fork', '--kill-child'];

const asModule = (source: string) => `data:text/javascript,${encodeURIComponent(source)}`;

/** Replaces the CLI's main module. `pid` is the process's ID outside the namespace. */
function replaceMain(source: string): string {
  const main = asModule(`
    import { readlinkSync } from 'node:fs';
    const pid = readlinkSync('/proc/self');
    setInterval(() => {}, 1000);
    ${source};
    await new Promise(() => {});`);
  const hooks = asModule(`
    export const resolve = (name, context, next) =>
      next(name.endsWith('cli/main.js') ? ${JSON.stringify(main)} : name, context);`);
  return asModule(`import { register } from 'node:module'; register(${JSON.stringify(hooks)});`);
}

async function start(command: string, main: string) {
  const args = [process.execPath, '--import', replaceMain(main), PROGRAM, ...command.split(' ')];
  // Otherwise, `serve` runs in a child process, which is not PID 1.
  const env = { UV_THREADPOOL_SIZE: '16' };
  const child = execa('unshare', [...NAMESPACES, ...args], { env, reject: false });
  onTestFinished(() => void child.kill('SIGKILL'));
  const nextOutput = async () => String(await once(child.stdout, 'data'));
  const pid = Number(await nextOutput());
  return { pid, nextOutput, exitCode: child.then(({ exitCode }) => exitCode) };
}

const isSupported = process.platform === 'linux' && canRun('unshare', [...NAMESPACES, 'true']);

describe('as PID 1', { skip: !isSupported, timeout: 30_000 }, () => {
  it.each([
    ['serve', 'SIGTERM'],
    ['serve', 'SIGINT'],
    ['backup follow archive', 'SIGTERM'],
  ] as const)('%s exits on %s while its modules load', async (command, signal) => {
    const { pid, exitCode } = await start(command, 'console.log(pid)');
    process.kill(pid, signal);
    expect(await exitCode).toBe(signalExitCode(signal));
  });

  it('leaves a signal to the handler of the command, until that is removed', async () => {
    const main = `process.once('SIGTERM', () => setImmediate(console.log, 'stopping')); console.log(pid)`;
    const { pid, nextOutput, exitCode } = await start('serve', main);
    process.kill(pid, 'SIGTERM');
    expect(await nextOutput()).toBe('stopping\n');
    process.kill(pid, 'SIGTERM');
    expect(await exitCode).toBe(signalExitCode('SIGTERM'));
  });
});
