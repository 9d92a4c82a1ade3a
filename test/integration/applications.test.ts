/** Runs real libraries with default settings and no hash tags, on three nodes. */
import { execa } from 'execa';
import { beforeAll, it } from 'vitest';
import { installSubproject } from '../../scripts/lib/subproject.js';
import { PYTHON } from '../redis/differential/server.js';
import { canRunNightly } from '../support/dependencies.js';
import { useSandbox } from './support.js';

const sandbox = useSandbox('all');
let cwd: string;
let ports: string[];

async function startCluster(shards: string): Promise<string[]> {
  const { nodes } = await sandbox.up(['-n', '3', '--shards', shards]);
  return nodes.map(({ addresses }) => addresses.redis!.split(':')[1]!);
}

beforeAll(async () => {
  cwd = await installSubproject('test/applications');
  ports = await startCluster('4');
});

// The programs make their own assertions, and execa rejects with their output if one fails.
it.for(['bullmq', 'rate-limiter-flexible', 'redlock', 'keyv', 'socket.io'])(
  'runs %s',
  async (library, { signal }) => {
    await execa({
      cwd,
      cancelSignal: signal,
    })`${process.execPath} libraries.js ${library} ${ports}`;
  },
);

it('runs BullMQ and a rate limiter on one shard', { tags: ['nightly'] }, async ({ signal }) => {
  const run = execa({ cwd, cancelSignal: signal });
  const ports = await startCluster('1');
  for (const library of ['bullmq', 'rate-limiter-flexible'])
    await run`${process.execPath} libraries.js ${library} ${ports}`;
});

const hasCelery = canRunNightly(PYTHON, ['-c', 'import celery, redis']);

it.runIf(hasCelery)('runs Celery', { tags: ['nightly'] }, async ({ signal }) => {
  await execa({
    cwd,
    cancelSignal: signal,
    killSignal: 'SIGINT',
  })`${PYTHON} celery_app.py ${ports}`;
});

it.skipIf(!canRunNightly('sidekiq', ['--version']))(
  'lets Sidekiq schedule and retry a job of 1 MB',
  { tags: ['nightly'] },
  async ({ signal }) => {
    const env = { REDIS_URL: `redis://127.0.0.1:${ports[1]}` };
    await execa({ cwd, env, cancelSignal: signal })`sidekiq -r ./sidekiq_app.rb`;
  },
);
