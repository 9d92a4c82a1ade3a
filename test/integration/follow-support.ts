/** What the tests of `rkv migrate follow` share. */
import { once } from 'node:events';
import { readdir, readFile } from 'node:fs/promises';
import { createInterface } from 'node:readline';
import { Redis, type RedisOptions } from 'ioredis';
import { afterAll, afterEach, beforeAll, expect } from 'vitest';
import { IMPORT_BACKUP_ID } from '../../src/api/backup.js';
import { type Client, connect } from '../../src/index.js';
import { readCheckpoint } from '../../src/tools/migrate/checkpoint.js';
import { abortImport } from '../../src/tools/migrate/cutover.js';
import { RedisServer } from '../redis/differential/server.js';
import { type LocalCluster, type RunOptions, useSandbox, waitFor } from './support.js';

/** For waits that are expected to succeed. Only a hang should exceed it. */
export const PATIENCE_MS = 150_000;

export const failed = (code: number, text: string) => ({
  code,
  stderr: expect.stringContaining(text),
});

/** Extracts the words that a command has advised. */
export function advice({ stderr }: { stderr: string }, pattern: RegExp): string[] {
  expect(stderr).toMatch(pattern);
  return pattern.exec(stderr)![0].split(' ');
}
export const WITHOUT_SOURCE = /(?<=rkv migrate )cutover --without-source/;

/** Makes writes whose loss or repetition changes the result. */
export const count = (redis: Redis, key = 'n') =>
  Promise.all(
    Array.from({ length: 100 }, (_, i) => redis.multi().incr(key).rpush(`{${key}}log`, i).exec()),
  );
export const library = (name: string, functionName = name) =>
  `#!lua name=${name}\nredis.register_function('${functionName}', function() return 1 end)`;

/** Runs write-commands.txt, and returns the number of commands that the server accepted. */
export async function runWriteCommands(redis: Redis): Promise<number> {
  const text = await readFile(new URL('write-commands.txt', import.meta.url), 'utf8');
  const replies = (text.match(/^[A-Z].*/gm) ?? []).map((line) => {
    const [name, ...args] = Array.from(line.matchAll(/"(.*?)"|\S+/g), (word) => word[1] ?? word[0]);
    return redis.call(name!, args);
  });
  return (await Promise.allSettled(replies)).filter(({ status }) => status === 'fulfilled').length;
}

/** Registers hooks that give a suite one rkv cluster, which is empty at the start of each test. */
export class FollowFixture {
  readonly sandbox = useSandbox('all');
  readonly cleanups: (() => unknown)[] = [];
  cluster!: LocalCluster;
  client!: Client;
  target!: Redis;

  constructor(nodeCount: number) {
    beforeAll(async () => {
      this.cluster = await this.sandbox.up(['-n', `${nodeCount}`]);
      const { nodes } = this.cluster;
      const endpoints = nodes.map(({ addresses }) => addresses.grpc!);
      this.client = await connect({ endpoints, timeoutMs: 30_000 });
      this.target = new Redis(`redis://${nodes[0]!.addresses.redis}`, { protocol: 2 });
      this.target.on('error', () => undefined);
    });
    afterEach(async () => {
      for (const cleanup of this.cleanups.splice(0).reverse()) await cleanup();
      await abortImport(this.client).catch(() => undefined);
      await this.client.call('FLUSHALL', []);
      await this.client.call('FUNCTION|FLUSH', []);
      // An aborted import replaces the record of a cutover, so the next test needs no --again.
      const request = { backupId: IMPORT_BACKUP_ID, revision: 0, wallOffsetMs: 0 };
      await waitFor('an import', () => this.client.admin.backup.startRestore(request));
      await abortImport(this.client);
    });
    afterAll(async () => {
      this.target.disconnect();
      await this.client.close();
    });
  }

  connect(port: number, options: Pick<RedisOptions, 'password'> = {}): Redis {
    const redis = new Redis(port, '127.0.0.1', { protocol: 2, ...options });
    this.cleanups.push(() => redis.disconnect());
    return redis.on('error', () => undefined);
  }

  async startRedis(args: readonly string[] = [], program?: string, fixedPort?: number) {
    const server = await RedisServer.start(
      ['--repl-diskless-sync-delay', '0', ...args],
      program,
      fixedPort,
    );
    let stopped: Promise<void> | undefined;
    const stop = () => (stopped ??= server.stop());
    this.cleanups.push(stop);
    const { port } = server;
    return { redis: this.connect(port), port, stop, from: ['--from', `redis://127.0.0.1:${port}`] };
  }

  import(...args: string[]) {
    return this.cluster.rkv('import', ...args);
  }

  migrate(...args: string[]) {
    return this.cluster.rkv('migrate', ...args);
  }

  follow(args: readonly string[], options?: RunOptions) {
    const flags = ['--json', '--cluster', this.cluster.name];
    const child = this.sandbox.start(['migrate', 'follow', ...flags, ...args], options);
    const lines: string[] = [];
    let stdout = '';
    createInterface(child.stderr!).on('line', (line) => lines.push(line));
    child.stdout!.on('data', (bytes) => (stdout += bytes));
    const exited = once(child, 'close').then(([code]) => ({
      code,
      stdout,
      stderr: lines.join('\n'),
    }));
    const kill = () => {
      child.kill('SIGKILL');
      return exited;
    };
    this.cleanups.push(kill);
    /** Like `waitFor`, but fails with the importer's output, and at once if it exits. */
    const until = async (condition: () => unknown): Promise<void> => {
      const isOver = async () => child.exitCode !== null || Boolean(await condition());
      const isMet = await waitFor('the importer', isOver, PATIENCE_MS).catch(() => false);
      if (!isMet || child.exitCode !== null) throw new Error(`${condition}\n${lines.join('\n')}`);
    };
    const prints = (text: string) => until(() => lines.some((line) => line.includes(text)));
    return { child, lines, exited, kill, until, prints };
  }

  async startFollowing(args: readonly string[]) {
    const importer = this.follow(args);
    await importer.prints('"phase":"following"');
    return importer;
  }

  async spools(): Promise<string[]> {
    return (await readdir(this.sandbox.home)).filter((name) => name.startsWith('rkv-import-'));
  }

  /** Unlike DBSIZE, this also works during a copy. */
  async hasKeys(): Promise<boolean> {
    return (await this.target.info('keyspace')).includes('keys=');
  }

  /** Changes with every new copy. */
  async importId(): Promise<number | undefined> {
    return (await readCheckpoint(this.client))?.id;
  }

  /** Cuts over, and checks that the importer ends well and that rkv equals the source. */
  async finish(
    importer: ReturnType<FollowFixture['follow']>,
    from: readonly string[],
    ...flags: string[]
  ) {
    const [cutover] = await Promise.all([
      this.sandbox.json<{ waitedMs: number; pausedUntil: string | null }>(
        [
          ...['migrate', 'cutover', '--cluster', this.cluster.name],
          ...['--wait-timeout', `${PATIENCE_MS}ms`, ...from, ...flags],
        ],
        { timeoutMs: PATIENCE_MS },
      ),
      importer.exited.then(({ code, stderr }) => expect(code, stderr).toBe(0)),
    ]);
    const { code, stdout, stderr } = await this.migrate('verify', ...from, '--json');
    expect(code, stdout + stderr).toBe(0);
    expect(JSON.parse(stdout).differences).toEqual([]);
    return cutover;
  }
}
