/** Test fixture: a temporary RKV_HOME with fake nodes, and a check for leaked processes. */
import { mkdtemp, readdir, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { execa } from 'execa';
import type { Program } from '../../src/launcher/child.js';
import { clusterStatus } from '../../src/launcher/operations.js';
import { planCluster } from '../../src/launcher/plan.js';
import type { Probe } from '../../src/launcher/readiness.js';
import { readRecord } from '../../src/launcher/record.js';
import { loadClusterSpec, type SpecFlags } from '../../src/launcher/spec.js';
import { Supervisor } from '../../src/launcher/supervisor.js';

export const FAKE_SERVE: Program = {
  execPath: process.execPath,
  args: [join(import.meta.dirname, 'fake-serve.mjs')],
};

export async function waitUntil(
  description: string,
  condition: () => boolean | Promise<boolean>,
): Promise<void> {
  const deadline = performance.now() + 20_000;
  while (!(await condition())) {
    if (performance.now() > deadline) throw new Error(`timed out waiting for ${description}`);
    await new Promise((resolve) => setTimeout(resolve, 10));
  }
}

/** Configures the fake nodes (see fake-serve.mjs) until the fixture is disposed. */
export const misbehave = (behavior: object): void => {
  process.env.FAKE_SERVE = JSON.stringify(behavior);
};

export class TestHome {
  readonly path: string;
  readonly progress: string[] = [];
  /** Endpoints that were probed, in order. */
  readonly probed: string[] = [];
  /** The ID to assign to the next added node. */
  nextNode = 10;
  #supervisors: Supervisor[] = [];
  readonly #nested: TestHome[] = [];

  private constructor(path: string) {
    this.path = path;
  }

  /** The cluster that tests use by default. */
  get cluster() {
    return { home: this.path, name: 't' };
  }

  status() {
    return clusterStatus(this.cluster);
  }

  /** How often this node has been started. */
  async startCount(id: number): Promise<number> {
    return (await readFile(this.clusterPath(`node-${id}`, 'starts'))).length;
  }

  static async create(): Promise<TestHome> {
    return new TestHome(await mkdtemp(join(tmpdir(), 'rkv-launcher-')));
  }

  /** Creates a nested home that is disposed together with this one. */
  nested(name: string): TestHome {
    const home = new TestHome(join(this.path, name));
    this.#nested.push(home);
    return home;
  }

  readonly probe: Probe = async (endpoint) => {
    this.probed.push(endpoint);
    return [1];
  };

  /** Creates a supervisor of fake nodes, on ephemeral ports by default. */
  async supervisor(
    flags: SpecFlags = {},
    options: {
      probe?: Probe;
      waitMs?: number;
      readyFile?: string;
      envFile?: string;
      proxied?: boolean;
    } = {},
  ): Promise<Supervisor> {
    const ports =
      flags.basePort === undefined && flags.ports === undefined ? { ports: 'auto' } : {};
    const spec = await loadClusterSpec({ env: {}, flags: { name: 't', ...ports, ...flags } });
    const plan = planCluster(spec, readRecord(this.path, spec.name), {
      home: this.path,
      waitMs: options.waitMs ?? 20_000,
      readyFile: options.readyFile,
      envFile: options.envFile,
      proxied: options.proxied,
    });
    const supervisor = new Supervisor({
      plan,
      program: FAKE_SERVE,
      probe: options.probe ?? this.probe,
      nextNode: async () => this.nextNode++,
      onProgress: (progress) => this.progress.push(progress),
    });
    this.#supervisors.push(supervisor);
    return supervisor;
  }

  async up(...args: Parameters<TestHome['supervisor']>): Promise<Supervisor> {
    const supervisor = await this.supervisor(...args);
    await supervisor.start();
    return supervisor;
  }

  clusterPath(...segments: string[]): string {
    return join(this.path, 'clusters', 't', ...segments);
  }

  /** PIDs of this home's running fake nodes. */
  async nodePids(): Promise<number[]> {
    const flag = `--data-dir=${this.path}`;
    if (process.platform === 'linux') return this.#processes('cmdline', flag);
    const { stdout } = await execa({ lines: true })`ps -A -ww -o pid= -o args=`;
    return stdout.filter((line) => line.includes(flag)).map((line) => Number.parseInt(line, 10));
  }

  /** PIDs of all processes started with this RKV_HOME, including supervisors. */
  allPids(): Promise<number[]> {
    return this.#processes('environ', `RKV_HOME=${this.path}`);
  }

  async #processes(file: 'cmdline' | 'environ', needle: string): Promise<number[]> {
    const pids: number[] = [];
    for (const name of await readdir('/proc')) {
      if (!/^\d+$/.test(name)) continue;
      const text = await readFile(`/proc/${name}/${file}`, 'latin1').catch(() => '');
      if (text.includes(needle)) pids.push(Number(name));
    }
    return pids;
  }

  async dispose(): Promise<void> {
    delete process.env.FAKE_SERVE;
    for (const home of [this, ...this.#nested]) {
      for (const supervisor of home.#supervisors) await supervisor.stop();
    }
    // Windows has no ps.
    const leaked = process.platform === 'win32' ? [] : await this.nodePids();
    await rm(this.path, { recursive: true, force: true });
    if (leaked.length > 0) throw new Error(`leaked fake nodes: ${leaked.join(', ')}`);
  }
}
