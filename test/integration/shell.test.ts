/** `rkv shell` in a real terminal, and `rkv exec -`, on three nodes with two shards. */
import { readFile, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { execa } from 'execa';
import { beforeAll, expect, it, onTestFinished } from 'vitest';
import { connect } from '../../src/client/connect.js';
import { canRun } from '../support/dependencies.js';
import { type LocalCluster, PROJECT, useSandbox } from './support.js';

const sandbox = useSandbox('all');
let cluster: LocalCluster;

beforeAll(async () => {
  cluster = await sandbox.up(['-n', '3', '--shards', '2']);
});

const script = (input, ...flags) =>
  sandbox.rkv(['exec', '-', '--cluster', cluster.name, ...flags], { input });

it('runs a file in order, with one result for each command', async () => {
  const pushes = Array.from({ length: 1500 }, (_, i) => `RPUSH list${i % 3} ${i}\n`).join('');
  const { code, stdout, stderr } = await script(`${pushes}GET list0\nGET none\nLINDEX list2 -1\n`);
  const lengths = Array.from({ length: 1500 }, (_, i) => `${Math.floor(i / 3) + 1}\n`).join('');
  expect({ code, stdout }).toEqual({ code: 1, stdout: `${lengths}\n\n1499\n` });
  expect(stderr).toMatch(/^rkv: line 1501: .*wrong kind/);
});

it('answers PING with its message', async () => {
  expect((await script('PING\nPING hi\nPING a b\n')).stdout).toBe('PONG\nhi\n\n');
});

it('discards a transaction whose watched key has changed', async () => {
  const { stdout } = await script('WATCH w\nSET w 1\nMULTI\nSET w 2\nEXEC\nGET w', '--json');
  expect(
    stdout
      .trim()
      .split('\n')
      .slice(-2)
      .map((line) => JSON.parse(line)),
  ).toMatchObject([
    { line: 5, error: { code: 'CONDITION_FALSE' } },
    { line: 6, result: '1' },
  ]);
});

it.runIf(canRun('tmux', ['-V']))('edits, cancels and fails over in a terminal', async () => {
  const tmux = (...args) => execa('tmux', ['-f', '/dev/null', '-S', sandbox.path('tmux'), ...args]);
  const shell = [process.execPath, join(PROJECT, 'bin/run.js'), 'shell', '--cluster', cluster.name];
  await tmux(
    'new',
    '-d',
    '-x',
    '100',
    '-y',
    '100',
    '-e',
    `RKV_HOME=${sandbox.home}`,
    'sh',
    '-c',
    '"$@"; echo "exit $?"; read _',
    'sh',
    ...shell,
  );
  onTestFinished(() => tmux('kill-server'));
  const screen = async () => (await tmux('capture-pane', '-p')).stdout.trimEnd();
  /** Presses the keys, and waits until the screen ends with the text. */
  async function press(keys, end) {
    await tmux('send-keys', ...keys);
    await expect.poll(async () => (await screen()).slice(-end.length)).toBe(end);
  }
  await expect.poll(screen).toMatch(/rkv>$/);
  await press(['hgeta', 'Tab'], 'rkv> hgetall key');
  await press(['none', 'Enter'], 'rkv> hgetall none\n(empty)\nrkv>');
  await press(['blpop jobs 0', 'Enter'], 'rkv> blpop jobs 0');
  await press(['C-c'], '(canceled)\nrkv>');
  await press(['auth hunter2', 'Enter'], '--password-file)\nrkv>');
  await press(['Up'], 'rkv> blpop jobs 0 key ... timeout');
  await press(['C-c', 'select 2', 'Enter'], 'OK\nrkv[2]>');
  const client = await connect({
    endpoints: cluster.nodes.map(({ addresses }) => addresses.grpc!),
  });
  onTestFinished(() => client.close());
  const longKeys = async () => (await client.admin.longCommands()).commands.map(({ key }) => key);
  const endless = "redis.call('set', KEYS[1], 1) while true do end";
  await tmux('send-keys', ` eval "${endless}" 1 n`, 'Enter');
  await expect.poll(longKeys).toEqual(['n']);
  const other = new AbortController();
  const bystander = client.call('EVAL', [`${endless} --`, 1, 'b'], { signal: other.signal });
  await expect.poll(longKeys).toEqual(['n', 'b']);
  await press(['C-c'], 'still takes effect)\nrkv[2]>');
  await expect.poll(longKeys).toEqual(['b']);
  other.abort();
  await expect(bystander).rejects.toMatchObject({ code: 'OUTCOME_UNKNOWN' });
  await expect.poll(longKeys).toEqual([]);
  await press(['multi', 'Enter'], 'OK\nrkv[2](multi)>');
  await press(['incr n', 'Enter'], 'QUEUED\nrkv[2](multi)>');

  const { stdout, stderr } = await sandbox.rkv([
    'cluster',
    'kill',
    'leader',
    '--name',
    cluster.name,
  ]);
  const killed = JSON.parse(stdout).nodes.filter(({ state }) => state !== 'up');
  expect(killed.map(({ id }) => `the leader is node ${id}\n`)).toEqual([stderr]);
  await press(['exec', 'Enter'], 'exec\n1\nrkv[2]>');
  await press(['C-d'], 'exit 0');

  const history = join(sandbox.home, '.shell_history');
  expect(await readFile(history, 'utf8')).toBe(
    'hgetall none\nblpop jobs 0\nselect 2\nmulti\nincr n\nexec\n',
  );
  expect((await stat(history)).mode & 0o777).toBe(0o600);
});
