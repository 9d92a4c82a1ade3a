/** Builds one of examples/clients and runs its demo. */
import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { execa } from 'execa';
import { expect, onTestFinished } from 'vitest';
import { PROJECT } from '../support.js';
import { send } from './support.js';

const DEAD_ENDPOINT = '127.0.0.1:1';

export async function checkExampleClient(
  language: 'python' | 'go' | 'cpp',
  node: { http: string; grpc: string },
) {
  const out = await mkdtemp(join(tmpdir(), 'rkv-client-'));
  onTestFinished(() => rm(out, { recursive: true }));
  await execa`make -C ${join(PROJECT, 'examples/clients')} ${language} OUT=${out}`;
  // More keys than fit in one page.
  const items = Array.from({ length: 1200 }, (_, i) => ({ key: `demo/${1000 + i}`, value: 'v' }));
  await send(node.http, 'POST /v1/batch/put', { items });

  const demo = join(out, language, 'demo');
  const command = language === 'python' ? ['/usr/bin/python3', `${demo}.py`] : [demo];
  const { stdout } = await execa`${command} ${DEAD_ENDPOINT} ${node.grpc}`;
  expect(stdout.split('\n')).toEqual([
    'get apple',
    ...items.map(({ key }) => `scan ${key} v`),
    'scan demo/a apple',
    'scan demo/b banana',
    'deleted',
  ]);
}
