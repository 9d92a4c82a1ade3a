/**
 * Runs a redis-server in a temporary directory on a free port. `.ci/run` installs Redis 7.2;
 * tests that need it are skipped if it is missing, except in CI.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtemp, rm } from 'node:fs/promises';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { freePort } from '../../../scripts/lib/free-port.js';
import { canRun } from '../../support/dependencies.js';

/** Replies differ between Redis versions, so comparisons need this one. */
export const REDIS_SERVER = canRun('sh', ['-c', 'redis-server --version | grep -F v=7.2.']);
/** The reference for commands and options that Redis 7.2 lacks. */
export const REDIS_8 = 'redis-server-8.8';
export const VALKEY_9 = 'valkey-server-9';
export const hasServer = (program: string): boolean => canRun(program, ['--version']);
export const REDIS_CLI = canRun('redis-cli', ['--version']);
export const REDIS_BENCHMARK = canRun('redis-benchmark', ['--version']);
/** Debian's Python: the one its python3-redis belongs to. */
export const PYTHON = '/usr/bin/python3';
export const PYTHON_REDIS = canRun(PYTHON, ['-c', 'import redis']);

export const SKIP_REASONS = {
  server: 'redis-server 7.2 is not on the PATH',
  cli: 'redis-cli is not installed',
  benchmark: 'redis-benchmark is not installed',
  python: 'python3-redis is not installed',
} as const;

async function isListening(port: number): Promise<boolean> {
  const socket = connect(port, '127.0.0.1');
  try {
    await once(socket, 'connect');
    return true;
  } catch {
    return false;
  } finally {
    socket.destroy();
  }
}

export class RedisServer {
  readonly port: number;
  readonly #process: ChildProcess;
  readonly #directory: string;

  private constructor(port: number, child: ChildProcess, directory: string) {
    this.port = port;
    this.#process = child;
    this.#directory = directory;
  }

  /** Resolves once the server accepts connections. */
  static async start(
    extraArgs: readonly string[] = [],
    program = 'redis-server',
    fixedPort?: number,
  ): Promise<RedisServer> {
    const directory = await mkdtemp(join(tmpdir(), 'rkv-redis-'));
    const port = fixedPort ?? (await freePort());
    const baseArgs = ['--port', `${port}`, '--bind', '127.0.0.1', '--dir', directory, '--save', ''];
    const child = spawn(program, [...baseArgs, ...extraArgs], { stdio: 'ignore' });
    const server = new RedisServer(port, child, directory);
    while (!(await isListening(port))) {
      if (child.exitCode !== null) throw new Error(`redis-server exited ${child.exitCode}`);
      await new Promise((done) => setTimeout(done, 20));
    }
    return server;
  }

  async stop(): Promise<void> {
    if (this.#process.exitCode === null) {
      const exited = once(this.#process, 'exit');
      this.#process.kill('SIGKILL');
      await exited;
    }
    await rm(this.#directory, { recursive: true, force: true });
  }
}
