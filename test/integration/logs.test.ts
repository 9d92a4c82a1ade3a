/** Logging neither stops a node nor fills its disk. */
import { execFileSync } from 'node:child_process';
import { appendFileSync, closeSync, constants, openSync, readSync, statSync } from 'node:fs';
import { expect, it } from 'vitest';
import { ROTATE_BYTES } from '../../src/launcher/logs.js';
import { GRPC_ONLY, useSandbox, waitFor } from './support.js';

const sandbox = useSandbox('each');

/** Reads a named pipe until `text` appears, and then closes it. */
async function collectUntil(pipe: string, text: string, onOpen?: () => Promise<void>) {
  const fd = openSync(pipe, constants.O_RDONLY | constants.O_NONBLOCK);
  const buffer = Buffer.alloc(65_536);
  let received = '';
  try {
    await onOpen?.();
    await waitFor(text, () => {
      received += buffer.toString('utf8', 0, readSync(fd, buffer));
      return received.includes(text);
    });
  } finally {
    closeSync(fd);
  }
}

it('a node outlives the reader of its log, and logs to the next one', async () => {
  const pipe = sandbox.path('log');
  execFileSync('mkfifo', [pipe]);
  const { grpc, peer } = (await sandbox.reservePorts(1))[0]!;
  const ports = [`--listen-grpc=127.0.0.1:${grpc}`, `--listen-peer=127.0.0.1:${peer}`];
  const node = sandbox.start(['serve', '--data-dir', sandbox.path('d'), ...ports, ...GRPC_ONLY], {
    wrapper: ['sh', '-c', 'exec "$@" >"$0" 2>&1', pipe],
  });
  const log = async (text: string): Promise<void> => {
    const script = `redis.log(redis.LOG_WARNING, '${text}') return 1`;
    await sandbox.json(['exec', `--endpoints=127.0.0.1:${grpc}`, 'eval', script, '0']);
  };
  await collectUntil(pipe, 'is up');
  await log('without a reader');
  await collectUntil(pipe, 'second reader', () => log('second reader'));
  node.kill('SIGTERM');
  await expect.poll(() => node.exitCode).toBe(0);
});

it('the launcher rotates the log of a running node, and prints both files', async () => {
  const { name, nodes } = await sandbox.up(['-n', '1']);
  const { log } = nodes[0]!;
  appendFileSync(log, `${'x'.repeat(ROTATE_BYTES)}\n`);
  await waitFor('the rotation', () => statSync(log).size < ROTATE_BYTES);
  await sandbox.rkv(['cluster', 'down', '--name', name]);
  expect(statSync(log).size).toBeLessThan(ROTATE_BYTES);
  const { stdout } = await sandbox.rkv(['cluster', 'logs', '1', '--name', name]);
  expect(stdout.match(/node 1 is up|"stopping"/g)).toEqual(['node 1 is up', '"stopping"']);
});
