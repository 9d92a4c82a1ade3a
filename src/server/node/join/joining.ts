/**
 * The new node's side of a join. It tries every resolved address of every seed, with backoff, until
 * it is admitted or times out. A crash at any step is safe: the identity is persisted before use
 * (data-dir.ts), and the same disk always gets the same node ID.
 */
import { type Clock, sleep } from '../../../common/clock.js';
import { ERRORS, RkvError, toRkvError } from '../../../common/errors.js';
import type { Logger } from '../../../common/logging/logger.js';
import { type JoinAnswer, type JoinQuestion, type Membership, parseAnswer } from './words.js';

/** Network access for a node that has no identity yet. */
export interface Strangers {
  /** Resolves `host:port` to addresses. Returns none if the lookup fails or times out. */
  recordsOf(address: string, timeoutMs: number): Promise<readonly string[]>;
  /** Sends one pre-join RPC to a peer port. */
  knock(address: string, question: unknown, timeoutMs: number): Promise<unknown>;
}

export interface Search {
  readonly strangers: Strangers;
  readonly clock: Clock;
  readonly logger: Logger;
  readonly random: (bound: number) => number;
  /** Peer addresses of the seeds, as `host:port`. */
  readonly addresses: readonly string[];
  readonly timeoutMs: number;
}

const KNOCK_MS = 3_000;
const FIRST_WAIT_MS = 100;
const MAX_WAIT_MS = 3_000;
/** The check only guards against misconfiguration, so it must not delay startup for long. */
const CHECK_MS = 1_000;

/** @throws {RkvError} The cluster's non-retryable rejection, or `NOT_READY` on timeout. */
export async function join(search: Search, question: JoinQuestion): Promise<Membership> {
  const { clock, logger, timeoutMs } = search;
  const deadline = clock.monotonic() + timeoutMs;
  for (let wait = FIRST_WAIT_MS; ; wait = Math.min(2 * wait, MAX_WAIT_MS)) {
    const reasons: string[] = [];
    for await (const { record, answer } of asked(search, question, deadline)) {
      if (typeof answer === 'string') reasons.push(answer);
      else if (answer.kind === 'member') return answer.member;
      else if (answer.kind === 'refused' && !ERRORS[answer.code].retryable) {
        throw new RkvError(answer.code, `${record} rejected the join request: ${answer.message}`);
      } else if (answer.kind === 'refused') reasons.push(`${record}: ${answer.message}`);
    }
    const pause = wait / 2 + search.random(wait);
    if (clock.monotonic() + pause >= deadline) throw nobody(timeoutMs, reasons);
    logger.info({ reasons }, 'could not join the cluster yet; retrying');
    await sleep(clock, pause);
  }
}

const nobody = (timeoutMs: number, reasons: readonly string[]): RkvError =>
  new RkvError(
    'NOT_READY',
    `could not join a cluster within ${timeoutMs} ms: ${reasons.join('; ')}`,
    {
      hint: '--join takes peer addresses of running nodes: see `peer` in rkv status -o json',
    },
  );

/**
 * Checks that the seeds belong to the data directory's cluster. Unreachable seeds are ignored,
 * because the whole cluster may be starting.
 *
 * @throws {RkvError} `WRONG_IDENTITY` if every seed that responds is in a different cluster.
 */
export async function mustBeOfCluster(search: Search, clusterId: string): Promise<void> {
  const deadline = search.clock.monotonic() + CHECK_MS;
  let other: string | null = null;
  for await (const { record, answer } of asked(search, { ask: 'cluster' }, deadline)) {
    if (typeof answer === 'string' || answer.kind !== 'cluster') continue;
    const { cluster } = answer;
    if (cluster.clusterId === clusterId) return;
    other ??= `${record} belongs to cluster ${cluster.clusterId} ('${cluster.clusterName}')`;
  }
  if (other === null) return;
  const message = `the data directory belongs to cluster ${clusterId}, but ${other}`;
  throw new RkvError('WRONG_IDENTITY', message, {
    hint: 'join with a new data directory, or leave out --join',
  });
}

/** Calls each resolved address once, in order. A string response describes a failure. */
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
        (given) => parseAnswer(given) ?? `${record} does not use the rkv join protocol`,
        (thrown: unknown) => toRkvError(thrown).message,
      );
      yield { record, answer };
    }
  }
}
