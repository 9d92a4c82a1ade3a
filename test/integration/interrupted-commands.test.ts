/**
 * Cuts `node drain`, `remove` and `replace` off from the cluster after each of their calls, and follows
 * their advice. test/sim/scenarios/resize.test.ts does the same for `node resize`.
 */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { beforeAll, expect, it, vi } from 'vitest';
import NodeDrain from '../../commands/node/drain.js';
import NodeRemove from '../../commands/node/remove.js';
import NodeReplace from '../../commands/node/replace.js';
import type { ClusterStatus } from '../../src/api/status.js';
import { AdminClient } from '../../src/client/admin.js';
import { RkvError } from '../../src/common/errors.js';
import { runCommand } from '../cli/support/run.js';
import { type LocalCluster, useSandbox, waitFor } from './support.js';

const COMMANDS = { drain: NodeDrain, remove: NodeRemove, replace: NodeReplace };
const KEYS = [...'abcdef'];
type Call = 'startJob' | 'watchJob' | 'status' | 'removeNode';

const sandbox = useSandbox('all');
let cluster: LocalCluster;
let contents: string;

async function rkv(...args: string[]): Promise<string> {
  const { code, stdout, stderr } = await cluster.rkv(...args);
  expect(code, stderr).toBe(0);
  return stdout;
}

const status = async (): Promise<ClusterStatus> =>
  JSON.parse((await cluster.rkv('status', '--json')).stdout);
const members = async () => (await status()).nodes.map(({ id }) => id);

beforeAll(async () => {
  cluster = await sandbox.up(['--nodes', '3', '--shards', '2']);
  await rkv('balance', 'pause');
  await rkv('mset', ...KEYS.flatMap((key) => [key, `value of ${key}`]));
  contents = await rkv('mget', ...KEYS);
});

/** Loses every reply to `call`. Then runs the suggested commands, or else the same one again. */
async function interruptAndResume(verb: keyof typeof COMMANDS, node: number, call: Call) {
  const original = AdminClient.prototype[call];
  const spy = vi.spyOn(AdminClient.prototype, call).mockImplementation(async function (
    this: AdminClient,
    ...args: unknown[]
  ): Promise<never> {
    await Reflect.apply(original, this, args);
    throw new RkvError('TIMEOUT', 'the reply was lost');
  });
  vi.stubEnv('RKV_HOME', sandbox.home);
  const { stderr } = await runCommand(COMMANDS[verb], [`${node}`, '--cluster', cluster.name]);
  spy.mockRestore();
  vi.unstubAllEnvs();
  expect(stderr).toContain('the reply was lost');

  const advice = /\(try: (.*)\)/.exec(stderr)?.[1];
  expect(advice !== undefined).toBe(call === 'watchJob');
  if (advice === undefined) await rkv('node', verb, `${node}`);
  for (const line of advice?.split(' && ') ?? [])
    expect(await sandbox.rkv(line.split(' ').slice(1))).toMatchObject({ code: 0 });
}

async function expectDataOn(nodes: readonly number[]): Promise<void> {
  await expect
    .poll(async () => {
      const { meta, shards } = await status();
      return [meta, ...shards].map((group) =>
        group.members.flatMap(({ node, role }) => (role === 'voter' ? [node] : [])).sort(),
      );
    })
    .toEqual([nodes, nodes, nodes]);
  expect(await rkv('mget', ...KEYS)).toBe(contents);
}

for (const call of ['startJob', 'status', 'watchJob'] as const) {
  it(`replace resumes after ${call}`, { tags: ['nightly'] }, async () => {
    await rkv('cluster', 'kill', '3');
    await waitFor('node 3 to be down', async () => (await status()).nodes[2]?.state === 'down');
    await interruptAndResume('replace', 3, call);
    await expectDataOn([1, 2, 3]);
  });
}

for (const call of ['startJob', 'watchJob', 'status', 'removeNode'] as const) {
  const tags = call === 'removeNode' ? [] : ['nightly'];
  it(`remove resumes after ${call}`, { tags }, async () => {
    await rkv('node', 'add');
    const [oldest, ...others] = await members();
    await interruptAndResume('remove', oldest!, call);
    expect(await members()).toEqual(others);
    expect(existsSync(join(cluster.dir, `node-${oldest}`))).toBe(false);
    await expectDataOn(others);
  });
}

it('drain resumes after each call', { tags: ['nightly'] }, async () => {
  await rkv('node', 'add');
  const nodes = await members();
  for (const [i, call] of (['startJob', 'watchJob'] as const).entries()) {
    await interruptAndResume('drain', nodes[i]!, call);
    await expectDataOn(nodes.toSpliced(i, 1));
    await rkv('node', 'drain', `${nodes[i]}`, '--undo');
  }
});
