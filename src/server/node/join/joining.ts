/**
 * The new node's side of joining: it asks everybody it was told of, every address of every name,
 * again and again until one lets it in or the time is up. What it was told is durable before it
 * acts on it (identity.ts), and the same disk is given the same id, so it may die at any step.
 */
import { type Clock, sleep } from '../../../common/clock.js';
import { ERRORS, RkvError, toRkvError } from '../../../common/errors.js';
import type { Logger } from '../../../common/logging/logger.js';
import { type JoinAnswer, type JoinQuestion, type Membership, parseAnswer } from './words.js';

/** How a node reaches doors before it has an identity. */
export interface Strangers {
  /** The addresses behind `host:port` now; none when the name is not known in time. */
  recordsOf(address: string, timeoutMs: number): Promise<readonly string[]>;
  /** One question at a peer door. */
  knock(address: string, question: unknown, timeoutMs: number): Promise<unknown>;
}

export interface Search {
  readonly strangers: Strangers;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly random: (bound: number) => number;
  /** Peer doors, as `host:port`. */
  readonly addresses: readonly string[];
  readonly timeoutMs: number;
}

const KNOCK_MS = 3_000;
const FIRST_WAIT_MS = 100;
const MAX_WAIT_MS = 3_000;
/** A start is not held up longer by a check that only guards against a mix-up. */
const CHECK_MS = 1_000;

/** Rejects with the cluster's refusal, or NOT_READY when nobody let it in within the time. */
export async function join(search: Search, question: JoinQuestion): Promise<Membership> {
  const { clock, logger, timeoutMs } = search;
  const deadline = clock.monotonic() + timeoutMs;
  for (let wait = FIRST_WAIT_MS; ; wait = Math.min(2 * wait, MAX_WAIT_MS)) {
    const reasons: string[] = [];
    for await (const { record, answer } of asked(search, question, deadline)) {
      if (typeof answer === 'string') reasons.push(answer);
      else if (answer.kind === 'member') return answer.member;
      else if (answer.kind === 'refused' && !ERRORS[answer.code].retryable) {
        throw new RkvError(answer.code, `${record} does not let this node in: ${answer.message}`);
      } else if (answer.kind === 'refused') reasons.push(`${record}: ${answer.message}`);
    }
    const pause = wait / 2 + search.random(wait);
    if (clock.monotonic() + pause >= deadline) throw nobody(timeoutMs, reasons);
    logger.info({ reasons }, 'no member of the cluster lets this node in yet');
    await sleep(clock, pause);
  }
}

const nobody = (timeoutMs: number, reasons: readonly string[]): RkvError =>
  new RkvError('NOT_READY', `joined no cluster within ${timeoutMs} ms: ${reasons.join('; ')}`, {
    hint: '--join takes peer doors of running nodes: `peer` in rkv status -o json',
  });

/**
 * For a directory that has an identity already: throws WRONG_IDENTITY when those who answer are all
 * of another cluster. Who does not answer says nothing: a whole cluster may be starting.
 */
export async function mustBeOfCluster(search: Search, clusterId: string): Promise<void> {
  const deadline = search.clock.monotonic() + CHECK_MS;
  let other: string | null = null;
  for await (const { record, answer } of asked(search, { ask: 'cluster' }, deadline)) {
    if (typeof answer === 'string' || answer.kind !== 'cluster') continue;
    const { cluster } = answer;
    if (cluster.clusterId === clusterId) return;
    other ??= `${record} is of cluster ${cluster.clusterId} ('${cluster.clusterName}')`;
  }
  if (other === null) return;
  const message = `the data directory belongs to cluster ${clusterId}, but ${other}`;
  throw new RkvError('WRONG_IDENTITY', message, {
    hint: 'join with a new data directory, or leave out --join',
  });
}

/** One round: every record of every name in turn; a text says why there is no answer. */
async function* asked(
  { strangers, addresses, clock }: Search,
  question: JoinQuestion,
  deadline: number,
): AsyncGenerator<{ readonly record: string; readonly answer: JoinAnswer | string }> {
  const left = (): number => Math.min(KNOCK_MS, deadline - clock.monotonic());
  for (const address of addresses) {
    if (left() <= 0) return;
    const records = await strangers.recordsOf(address, left());
    if (records.length === 0) yield { record: address, answer: `${address}: no such host` };
    for (const record of records) {
      if (left() <= 0) return;
      const answer = await strangers.knock(record, question, left()).then(
        (given) => parseAnswer(given) ?? `${record} speaks another protocol`,
        (thrown: unknown) => toRkvError(thrown).message,
      );
      yield { record, answer };
    }
  }
}
