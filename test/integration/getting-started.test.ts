/**
 * Follows docs/getting-started.md: runs each command of its `console` blocks in order, and compares
 * the output with the page's. Like a reader, it takes the leader and the point to restore from
 * earlier output.
 */
import { once } from 'node:events';
import { execa } from 'execa';
import { expect, it, onTestFinished } from 'vitest';
import { read } from '../docs/pages.js';
import {
  type RunResult,
  releaseBasePort,
  reserveBasePort,
  type Sandbox,
  useSandbox,
  waitFor,
} from './support.js';

const PAGE = read('docs/getting-started.md');
const PAGE_BASE_PORT = 7400;
const ARCHIVE = 'tutorial-archive';

interface Step {
  /** The command, without `npx`. */
  readonly command: string;
  /** The output that the page shows. */
  readonly shown: string;
}

/** The fields of `rkv backup list -o json` that this test uses. */
interface Listing {
  readonly chains: readonly { readonly last: { readonly time: string } }[];
}

const STEPS: Step[] = [...PAGE.matchAll(/```console\n(.*?)```/gs)]
  .flatMap(([, block]) => block!.split(/^\$ (?:npx )?/m).slice(1))
  .map((text) => {
    const [command, ...output] = text.split('\n');
    return { command: command!, shown: output.join('\n') };
  });

/** The page shows the benchmark's report later than its command, in a block of its own. */
const SHOWN_REPORT = /```text\n(.*?)```/s.exec(PAGE)![1]!;

/** Returns the cells of the named columns, for each row of the table that has those columns. */
function columns(output: string, ...names: string[]): string[][] {
  const lines = output.split('\n').map((line) => line.split(/ {2,}/));
  const header = lines.find((cells) => names.every((name) => cells.includes(name))) ?? [];
  return lines
    .filter((cells) => cells !== header && cells.length === header.length)
    .map((cells) => names.map((name) => cells[header.indexOf(name)]!));
}

/** Returns the part of a command's output that is the same in every run, or null if it is absent. */
function stablePart(command: string, output: string): unknown {
  const find = (pattern: RegExp) => pattern.exec(output)?.slice(1) ?? null;
  // The killed node is not the same in every run.
  if (command.startsWith('rkv cluster kill'))
    return columns(output, 'NODE', 'STATE')
      .map(([, state]) => state)
      .sort();
  if (/^rkv cluster (up|restart)/.test(command))
    return columns(output, 'NODE', 'STATE', 'GRPC', 'REDIS', 'HTTP');
  if (command === 'rkv shard list')
    return columns(output, 'SHARD', 'SLOTS', 'STATE', 'KEYS', 'NODES', 'MISSING').map((row) =>
      row.join(' ').replace(/\d$/, 'one node'),
    );
  if (command.startsWith('rkv bench'))
    return find(/(longest stall).*\n(verified) [1-9]\d* writes on \d+ keys: (none lost)/s);
  if (command.startsWith('rkv backup follow'))
    return find(/(starting chain .* keys)\n.*(the full backup is stored)/);
  if (command.startsWith('rkv backup list'))
    return find(/(POINT BEFORE).*(to undo the last flush: .* --at) \w+ ([^\n]*)/s);
  if (command.startsWith('rkv backup restore-keys')) return find(/^ {2}(keys: .*)/m);
  return output.trim();
}

function expectAsShown({ command, shown }: Step, output: string): void {
  const expected = stablePart(command, shown);
  expect([null, []], `the page lacks the output of ${command}`).not.toContainEqual(expected);
  expect(stablePart(command, output), `${command}\n${output}`).toEqual(expected);
}

/** Plays the part of the reader, on a cluster whose ports start at `basePort`. */
class Reader {
  readonly #sandbox: Sandbox;
  readonly #basePort: number;
  /** The benchmark in the second terminal. */
  #bench?: { readonly command: string; readonly result: Promise<RunResult> };
  /** Presses Ctrl-C in the second terminal while the archiver runs there. */
  #stopArchiver?: () => Promise<void>;
  /** The leader of shard 1 before the benchmark. */
  #leader?: string;
  /** The ID of the last point before the flush. */
  #point = '';

  constructor(sandbox: Sandbox, basePort: number) {
    this.#sandbox = sandbox;
    this.#basePort = basePort;
  }

  async follow(step: Step): Promise<void> {
    const { command } = step;
    if (command.startsWith('rkv cluster up')) return this.#startCluster(step);
    if (command.startsWith('rkv bench')) return this.#startBench(step);
    if (command.startsWith('rkv cluster kill')) return this.#killLeader(step);
    if (command.startsWith('rkv backup follow')) return this.#startArchiver(step);
    if (command.endsWith('flushall')) await this.#waitForNewPoint();
    if (command.startsWith('rkv cluster down')) await this.#stopArchiver!();
    if (/^rkv (shard|backup) list/.test(command)) return this.#listUntilAsShown(step);
    expectAsShown(step, await this.#run(command));
  }

  /** Runs a command with this run's leader and point. Returns its output with the page's ports. */
  async #run(command: string): Promise<string> {
    const offset = this.#basePort - PAGE_BASE_PORT;
    const [program, ...args] = command
      .replace(/(?<=cluster restart )\d/, `${this.#leader}`)
      .replace(/(?<=--at )\w+/, this.#point)
      .split(' ');
    if (program !== 'rkv')
      return (await execa(program!, args, { cwd: this.#sandbox.path() })).stdout;
    // `-o table` selects the output that a terminal gets by default.
    const isTable = args[0] === 'cluster' || command === 'rkv shard list';
    const result = await this.#sandbox.rkv(isTable ? [...args, '-o', 'table'] : args);
    expect(result.code, `${command}\n${result.stderr}`).toBe(0);
    if (args[0] !== 'cluster') return result.stdout;
    const ownPorts = new RegExp(`\\b${this.#basePort / 100}\\d\\d\\b`, 'g');
    return result.stdout.replace(ownPorts, (port) => `${Number(port) - offset}`);
  }

  async #startCluster(step: Step): Promise<void> {
    const output = await this.#run(`${step.command} --base-port ${this.#basePort}`);
    // The sandbox stops only the clusters that it knows.
    await this.#sandbox.cluster('default');
    expectAsShown(step, output);
  }

  /** Returns once the load has begun. */
  async #startBench({ command }: Step): Promise<void> {
    const countKeys = () => this.#run('rkv exec dbsize');
    const before = await countKeys();
    const args = command.replace(/--duration \w+/, '--duration 8s').split(' ');
    this.#bench = { command, result: this.#sandbox.rkv([...args.slice(1), '-o', 'table']) };
    await waitFor('the first writes', async () => (await countKeys()) !== before);
  }

  async #killLeader(step: Step): Promise<void> {
    expectAsShown(step, await this.#run(step.command));
    const { command, result } = this.#bench!;
    const { code, stdout, stderr } = await result;
    expect(code, stdout + stderr).toBe(0);
    expectAsShown({ command, shown: SHOWN_REPORT }, stdout);
  }

  /** Repeats a listing, because key counts and the archive follow the data with a delay. */
  async #listUntilAsShown(step: Step): Promise<void> {
    await waitFor(`the page's output of ${step.command}`, async () => {
      const output = await this.#run(step.command);
      expectAsShown(step, output);
      this.#leader ??= /^\d$/.exec(columns(output, 'LEADER')[0]![0]!)![0];
      this.#point = /--at (\w+)/.exec(output)?.[1] ?? '';
      return true;
    });
  }

  async #startArchiver(step: Step): Promise<void> {
    const archiver = this.#sandbox.start([...step.command.split(' ').slice(1), '--interval', '1s']);
    const closed = once(archiver, 'close');
    let log = '';
    archiver.stderr!.on('data', (chunk) => {
      log += chunk;
    });
    this.#stopArchiver = async () => {
      archiver.kill('SIGINT');
      await closed;
      expect(log).toContain('stopped; the last point is');
    };
    await waitFor('the full backup', () => {
      expectAsShown(step, log);
      return true;
    });
  }

  /**
   * A flush waits only 2 s for the archiver to mark a point. On an overloaded machine, the point
   * before the flush could therefore lack the last write, unless an earlier point already has it.
   */
  async #waitForNewPoint(): Promise<void> {
    const writtenAt = Date.now();
    await waitFor('a point after the last write', async () => {
      const { chains } = await this.#sandbox.json<Listing>(['backup', 'list', ARCHIVE]);
      return Date.parse(chains[0]!.last.time) > writtenAt;
    });
  }
}

const sandbox = useSandbox('each');

it('prints what the tutorial shows', async () => {
  const basePort = await reserveBasePort();
  onTestFinished(() => releaseBasePort(basePort));
  const reader = new Reader(sandbox, basePort);
  for (const step of STEPS) await reader.follow(step);
  expect(STEPS.at(-1)?.command).toBe(`rm -r ${ARCHIVE}`);
});
