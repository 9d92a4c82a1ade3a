/** Runs the cases of the `commands` scenario on one server. */
import { createHash } from 'node:crypto';
import type { Socket } from 'node:net';
import type { Plain } from '../../../test/redis/support/resp-client.js';
import { waitUntilIdle } from '../../lib/process.js';
import { settledMedian } from '../compare.js';
import { isError } from '../resp-client.js';
import type { CommandCase } from './case.js';
import { CALLS, type Command, type Dataset, times, VALUES } from './dataset.js';
import { type TimedReplies, timePipeline } from './timing.js';

/** A case is repeated until it has run this often, or for this long with its untimed commands. */
const MAX_RUNS = 10;
const ENOUGH_MS = 50;
/** A first run includes compiling the handler, so the first few runs get more time. */
const FIRST_RUNS = { count: 3, enoughMs: 300 };
/** After a pipeline of this duration, followers and flushes would disturb the next one. */
const BUSY_MS = 20;
const WARM_UP_CALLS = 500;

/** The server answered with an error. */
export class Refusal extends Error {}

type Args = readonly string[];

const toArgs = (command: Command): Args =>
  typeof command === 'string' ? command.split(' ') : command;

const leaves = (reply: Plain): Plain[] =>
  Array.isArray(reply) ? ((reply as unknown[]).flat(Number.POSITIVE_INFINITY) as Plain[]) : [reply];

/** Servers print fractions with different numbers of digits, and some mark a string as a status. */
function normalize(leaf: Plain): string {
  const text = String(leaf).replace(/^\+/, '');
  return /^-?\d+\.\d+(e[+-]?\d+)?$/.test(text) ? String(Number(Number(text).toFixed(4))) : text;
}

/** The beginning and a hash of what every system must agree on. */
function digest(replies: Plain[], { agreement }: CommandCase): string {
  if (agreement === 'success') return 'success';
  const items = leaves(replies).map(normalize);
  if (agreement === 'count') return `${items.length} items`;
  const text = (agreement === 'unordered' ? items.sort() : items).join(' ');
  return `${text.slice(0, 40)} #${createHash('sha1').update(text).digest('hex').slice(0, 12)}`;
}

export class CaseRunner {
  readonly #socket: Socket;
  readonly #pids: readonly number[];
  /** The names in `VALUES` that the server has. */
  readonly #loaded = new Set<string>();

  constructor(socket: Socket, pids: readonly number[]) {
    this.#socket = socket;
    this.#pids = pids;
  }

  /** Lets Node.js compile the path of a request, and start the thread for long scripts. */
  async warmUp(): Promise<void> {
    for (let i = 0; i < WARM_UP_CALLS; i++) {
      await this.#send([`SET @work ${i}`]);
      for (const length of [1, 1, 1, CALLS]) await this.#send(times(length, () => 'GET @work'));
    }
    await this.#send([['EVAL', 'for i = 1, 1e7 do end', '0']]);
  }

  /** Deletes all values, to make room for another dataset. */
  async clear(): Promise<void> {
    await this.#send(['FLUSHALL']);
    this.#loaded.clear();
  }

  /** Creates the values that the case uses, unless an earlier case has. */
  async load(each: CommandCase, data: Dataset): Promise<void> {
    const { commands, before = [], needs, dumpOf } = each;
    const text = [...commands, ...before, `@${needs}`, dumpOf].flat().join(' ');
    for (const [, name] of text.matchAll(/@(\w+)/g)) {
      if (this.#loaded.has(name!) || !(name! in VALUES)) continue;
      await this.#send(VALUES[name!]!(data));
      this.#loaded.add(name!);
    }
  }

  /**
   * Returns the time of a run, and what its replies must agree on.
   *
   * @throws {Refusal} If the server answers any of the case's commands with an error.
   */
  async measure(each: CommandCase): Promise<{ ms: number; replyDigest: string }> {
    const commands = await this.#withPayload(each);
    const durations: number[] = [];
    let replyDigest = '';
    const start = performance.now();
    const enoughMs = () => (durations.length < FIRST_RUNS.count ? FIRST_RUNS.enoughMs : ENOUGH_MS);
    do {
      const { ms, replies } = await this.#run(each, commands);
      replyDigest ||= digest(each.agreement === 'success' ? [] : replies(), each);
      durations.push(ms);
    } while (durations.length < MAX_RUNS && performance.now() - start < enoughMs());
    return { ms: settledMedian(durations), replyDigest };
  }

  async #withPayload({ commands, dumpOf }: CommandCase): Promise<Args[]> {
    const parsed = commands.map(toArgs);
    if (dumpOf === undefined) return parsed;
    const [payload] = (await this.#send([['DUMP', dumpOf]])).replies();
    return parsed.map((args) => args.map((arg) => (arg === 'PAYLOAD' ? String(payload) : arg)));
  }

  async #run({ before = [], after = [] }: CommandCase, commands: readonly Args[]) {
    if (before.length > 0) await this.#send(before);
    try {
      const isScan = commands[0]!.includes('CURSOR');
      const timed = await (isScan ? this.#scan(commands[0]!) : this.#send(commands));
      await this.#send([...after, 'DEL @work']);
      return timed;
    } catch (error) {
      // `after` would undo what has not happened, unless `before` has left something too.
      const cleanup = [...(before.length > 0 ? after : []), 'DEL @work'];
      if (error instanceof Refusal) await timePipeline(this.#socket, cleanup.map(toArgs));
      throw error;
    }
  }

  /** Follows the cursor to the end, and adds up the times. */
  async #scan(command: Args): Promise<Omit<TimedReplies, 'hasError'>> {
    const pages: Plain[] = [];
    let total = 0;
    let cursor = '0';
    do {
      const args = command.map((arg) => (arg === 'CURSOR' ? cursor : arg));
      const { ms, replies } = await this.#send([args]);
      const [next, page] = replies()[0] as [string, Plain];
      total += ms;
      pages.push(page);
      cursor = next;
    } while (cursor !== '0');
    return { ms: total, replies: () => pages };
  }

  async #send(commands: readonly Command[]): Promise<TimedReplies> {
    const timed = await timePipeline(this.#socket, commands.map(toArgs));
    if (timed.hasError) {
      const error = leaves(timed.replies()).find(isError);
      throw new Refusal(`${toArgs(commands[0]!)[0]}: ${String(error).slice(1, 120)}`);
    }
    if (timed.ms > BUSY_MS) await waitUntilIdle(this.#pids, BUSY_MS);
    return timed;
  }
}
