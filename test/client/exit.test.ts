/** A closed client must not keep the event loop alive. */
import { spawn } from 'node:child_process';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { expect, it } from 'vitest';
import { startFakeNode } from './support/fake-node.js';

const ROOT = join(dirname(fileURLToPath(import.meta.url)), '..', '..');

function runScript(script: string): Promise<{ code: number | null; output: string }> {
  const child = spawn(process.execPath, ['--import', 'tsx', '--input-type=module', '-e', script], {
    cwd: ROOT,
    stdio: ['ignore', 'pipe', 'pipe'],
  });
  let output = '';
  for (const stream of [child.stdout, child.stderr]) {
    stream.on('data', (chunk: Buffer) => {
      output += chunk.toString();
    });
  }
  return new Promise((resolve) => child.on('close', (code) => resolve({ code, output })));
}

const script = (address: string, body: string): string => `
  import { connect } from './src/index.ts';
  const client = await connect({ endpoints: ['${address}'], timeoutMs: 600000 - 1 });
  ${body}
  await client.close();
  console.log('closed');
`;

it('exits after data calls, admin calls and a cancelled call', async () => {
  const node = await startFakeNode();
  try {
    const done = await runScript(
      script(node.address, "await client.set('k', 'v'); await client.admin.options();"),
    );
    expect(done).toEqual({ code: 0, output: 'closed\n' });
    node.setHandler(() => undefined);
    const waiting = await runScript(
      script(node.address, "client.get('k').catch((error) => console.log(error.code));"),
    );
    expect(waiting.code).toBe(0);
    expect(waiting.output.split('\n').sort()).toEqual(['', 'CANCELLED', 'closed']);
  } finally {
    await node.close();
  }
});

it('does not stay alive only to redial, or for the deadline of a completed call', async () => {
  const node = await startFakeNode();
  node.setHandler((_, respond) => {
    respond(1);
    void node.close();
  });
  const done = await runScript(`
    import { connect } from './src/index.ts';
    const client = await connect({ endpoints: ['${node.address}'], timeoutMs: 20000 });
    console.log(await client.call('INCR', ['k']));`);
  expect(done).toEqual({ code: 0, output: '1\n' });
});

it('stays alive until a call to a lost node has failed', async () => {
  const node = await startFakeNode();
  node.setHandler((_, respond) => {
    respond(1);
    node.setHandler(() => undefined);
    void node.close();
  });
  const done = await runScript(`
    import { connect } from './src/index.ts';
    const client = await connect({ endpoints: ['${node.address}'], onUnreachable() {} });
    await client.call('INCR', ['k']);
    await client.get('k', { timeoutMs: 1000 }).catch(() => console.log('failed'));`);
  expect(done).toEqual({ code: 0, output: 'failed\n' });
});
