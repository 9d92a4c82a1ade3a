/** The cases for the CLI, and for the commands that copy all data. The times include the program's start. */
import assert from 'node:assert/strict';
import { rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { execa } from 'execa';
import { type Dataset, inBatches, times, VALUES } from '../commands/dataset.js';
import { encodeLatin1 } from '../commands/timing.js';
import { loadRecords, recordPrefix, sizedValue, valueKey } from './api-cases.js';
import { type InterfaceCase, loadOnce, type Prepare } from './case.js';
import { etcdctl } from './etcd.js';
import type { Servers } from './servers.js';

const KEYS_PER_ELEMENT = 5;

const redisCli = async (port: number, args: readonly string[], inputFile?: string) =>
  (await execa('redis-cli', ['-e', '-p', String(port), ...args], inputFile ? { inputFile } : {}))
    .stdout;

const pipe = async (port: number, file: string): Promise<void> =>
  assert.match(await redisCli(port, ['--pipe'], file), /errors: 0,/);

const lineCount = (text: string): number => text.split('\n').length;

/** A command that prints something about the records of the API cases, beside etcdctl. */
const beside = (
  name: string,
  rkvArgs: (d: Dataset) => string[],
  etcdArgs: (d: Dataset) => string[],
  check: (stdout: string, d: Dataset) => void,
): InterfaceCase => ({
  name,
  async rkv({ cluster, stores }, d) {
    await loadRecords(await stores.client(), d);
    return async () => check(await cluster.rkv(...rkvArgs(d)), d);
  },
  peerName: 'etcdctl',
  async peer({ etcd, stores }, d) {
    await loadRecords(await stores.etcdGrpc(), d);
    const { address } = await etcd();
    return async () =>
      check((await etcdctl(address, ...etcdArgs(d), '--print-value-only')).stdout, d);
  },
});

const setLines = ({ directory }: Servers, d: Dataset): string => {
  const file = join(directory, 'commands.txt');
  writeFileSync(file, times(2 * d.batch, (i) => `SET line:${d.id(i)} '${d.job(i)}'\r\n`).join(''));
  return file;
};

const CLI_CASES: readonly InterfaceCase[] = [
  beside(
    'CLI, get',
    (d) => ['get', valueKey(d, 0)],
    (d) => ['get', valueKey(d, 0)],
    (stdout, d) => assert.equal(stdout, sizedValue(d)),
  ),
  beside(
    'CLI, scan',
    (d) => ['scan', recordPrefix(d)],
    (d) => ['get', '--prefix', recordPrefix(d)],
    (stdout, d) => assert.equal(lineCount(stdout), d.size),
  ),
  {
    name: 'CLI, exec of SETs',
    async rkv(servers, d) {
      const file = setLines(servers, d);
      return async () =>
        assert.equal(
          await servers.cluster.rkvWithInput(file, 'exec', '-'),
          times(2 * d.batch, () => 'OK').join('\n'),
        );
    },
    peerName: 'redis-cli --pipe',
    async peer(servers, d) {
      const [file, { port }] = [setLines(servers, d), await servers.redis()];
      return () => pipe(port, file);
    },
  },
];

const COLLECTIONS = ['hash', 'zset', 'list'];
const keyCount = (d: Dataset): number => KEYS_PER_ELEMENT * d.size + COLLECTIONS.length;

/** Writes the commands that create the data to copy: many strings, and three collections. */
const dataFile = ({ directory }: Servers, d: Dataset): Promise<string> =>
  loadOnce(d, dataFile, async () => {
    const file = join(directory, 'data.resp');
    const pair = (i: number) =>
      `${Math.floor(i / d.size)}${d.key(i % d.size)} ${d.job(i % d.size)}`;
    const commands = [
      ...inBatches('MSET', KEYS_PER_ELEMENT * d.size, pair),
      ...COLLECTIONS.flatMap((name) => VALUES[name]!(d)),
    ];
    writeFileSync(
      file,
      commands.map((command) => encodeLatin1(String(command).split(' '))).join(''),
    );
    return file;
  });

/** Replaces all keys of a server with the data to copy. */
const loadData = (servers: Servers, d: Dataset, server: { readonly port: number }) =>
  loadOnce(d, server, async () => {
    await redisCli(server.port, ['FLUSHALL']);
    await pipe(server.port, await dataFile(servers, d));
  });

/** Counts the keys, and reads the last string and the last element of each collection. */
async function checkData(port: number, d: Dataset): Promise<void> {
  const last = d.size - 1;
  const expected = {
    DBSIZE: keyCount(d),
    [`GET ${KEYS_PER_ELEMENT - 1}${d.key(last)}`]: d.job(last),
    [`HGET @hash ${d.id(last)}`]: d.job(last),
    [`ZRANK @zset ${d.id(last)}`]: last,
    [`LINDEX @list ${last}`]: d.listItem(last),
  };
  for (const [command, reply] of Object.entries(expected))
    assert.equal(await redisCli(port, command.split(' ')), String(reply), command);
}

/** Runs a command of rkv on the data. `FILE` stands for a new file with this name. */
const saving =
  (command: string, name = ''): Prepare =>
  async (servers, d) => {
    await loadData(servers, d, servers);
    const file = join(servers.directory, name);
    if (name !== '') rmSync(file, { force: true });
    const args = command.split(' ').map((arg) => (arg === 'FILE' ? file : arg));
    return async () =>
      assert.equal(JSON.parse(await servers.cluster.rkv(...args, '--json')).keys, keyCount(d));
  };

/** Saves the data, deletes it, and times the command that reads the file. */
const loading =
  (save: string, load: string, name: string): Prepare =>
  async (servers, d) => {
    const { cluster, directory, port } = servers;
    await (await saving(save, name)(servers, d))();
    await redisCli(port, ['FLUSHALL']);
    return async () => {
      await cluster.rkv(...load.split(' '), join(directory, name));
      return () => checkData(port, d);
    };
  };

const onRedis = (...args: string[]): Pick<InterfaceCase, 'peerName' | 'peer'> => ({
  peerName: `redis-cli ${args[0]}`,
  async peer(servers, d) {
    const redis = await servers.redis();
    await loadData(servers, d, redis);
    await redisCli(redis.port, ['CONFIG', 'SET', 'repl-diskless-sync-delay', '0']);
    const paths = args.map((arg) => (arg === 'FILE' ? join(servers.directory, 'redis.rdb') : arg));
    return async () => void (await redisCli(redis.port, paths));
  },
});

const PIPE_INTO_REDIS: Pick<InterfaceCase, 'peerName' | 'peer'> = {
  peerName: 'redis-cli --pipe',
  async peer(servers, d) {
    const [file, { port }] = [await dataFile(servers, d), await servers.redis()];
    await redisCli(port, ['FLUSHALL']);
    return () => pipe(port, file);
  },
};

const SAVE_RDB = onRedis('--rdb', 'FILE');

/** These replace the keys of the other cases, so they come last. */
const COPY_CASES: readonly InterfaceCase[] = [
  { name: 'CLI, usage', rkv: saving('usage'), ...onRedis('--memkeys') },
  { name: 'Backup, create', rkv: saving('backup create FILE', 'data.rkvb'), ...SAVE_RDB },
  { name: 'Export, NDJSON', rkv: saving('export FILE', 'data.ndjson'), ...SAVE_RDB },
  { name: 'Export, RDB', rkv: saving('export FILE', 'data.rdb'), ...SAVE_RDB },
  {
    name: 'Import, NDJSON',
    rkv: loading('export FILE', 'import', 'data.ndjson'),
    ...PIPE_INTO_REDIS,
  },
  { name: 'Import, RDB', rkv: loading('export FILE', 'import', 'data.rdb'), ...PIPE_INTO_REDIS },
  {
    name: 'Backup, restore',
    rkv: loading('backup create FILE', 'backup restore', 'data.rkvb'),
    ...PIPE_INTO_REDIS,
  },
];

export const TOOL_CASES: readonly InterfaceCase[] = [...CLI_CASES, ...COPY_CASES];
