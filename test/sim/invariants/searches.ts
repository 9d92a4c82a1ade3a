/**
 * Every query agrees with a full scan. It is checked twice:
 *
 * - A shard's answer must be exactly that of one instant between its request and its response.
 * - In the client's reply, each key must be as it was at some time during the query. This covers what
 *   the router does: it must ask every shard, in a linearizable way, about the current definition.
 *
 * aggregations.ts has the check of FT.AGGREGATE and FT.TAGVALS.
 */

import type { ByteKey } from '../../../src/common/bytes.js';
import {
  type IndexOperation,
  isIndexOperation,
  type OperationOf,
  type OperationResults,
} from '../../../src/kv/operation.js';
import type { ReadResult } from '../../../src/kv/source/shard-source.js';
import type { StateMachine } from '../../../src/kv/state-machine.js';
import type { GroupId, NodeId } from '../../../src/shard/ids.js';
import { BUCKETS } from '../../../src/shard/slot.js';
import type { Plain } from '../../redis/support/resp-client.js';
import type { Cluster } from '../cluster.js';
import type { Applied } from '../node/observer.js';
import type { Aggregation } from '../search/aggregations.js';
import { definitionsOf, type Instant, KeyHistories } from '../search/history.js';
import {
  ADDED,
  type Answer,
  contentOf,
  type Document,
  documentOf,
  expiriesOf,
  HAS_ADDED,
  type Index,
  indexOf,
  isMatch,
  type Search,
  searchAll,
  shardAnswerProblem,
} from '../search/model.js';
import { toText } from '../workload/operation.js';
import { aggregationProblem, type Part } from './aggregations.js';
import { assertInvariant, type Invariant } from './invariant.js';

/** How far cluster time may be from the true time. No clock is faulty in a run with searches. */
const CLOCK_ERROR_MS = 100;
const NO_INDEX = /no such index|unknown index|index not found/i;
const TRANSIENT = /^-(TRYAGAIN|CLUSTERDOWN|LOADING|BUSY|OOM) /;

/** A position in the history, and the true time. */
interface Moment {
  readonly position: number;
  readonly time: number;
}

type IndexRead = OperationOf<'search'> | OperationOf<'index-info'>;

const argumentsText = (args: readonly (Search['args'][number] | Uint8Array)[]): string =>
  args.map((arg) => toText(typeof arg === 'object' ? arg : Buffer.from(String(arg)))).join(' ');

/** Tells the rounds of an aggregation from those of others. FT.TAGVALS has no ID. */
const aggregationId = (args: Search['args']): string | undefined =>
  /PARAMS 4 id (\d+)/.exec(argumentsText(args))?.[1];

export const isTransient = (reply: Plain | undefined): boolean =>
  isError(reply) && TRANSIENT.test(reply);

export const isError = (reply: Plain | undefined): reply is string =>
  typeof reply === 'string' && reply.startsWith('-');

const missingIndexProblem = (reply: Plain): string | null =>
  isError(reply) && NO_INDEX.test(reply) ? null : `the index does not exist, but it is ${reply}`;

/** Parses the RESP2 reply of FT.SEARCH. */
export function answerOf(index: Index, { hasContent }: Search, reply: Plain): Answer {
  const [total, ...rest] = reply as readonly Plain[];
  const hits = rest.flatMap((key, i) => {
    if (typeof key !== 'string') return [];
    return { key, content: hasContent ? contentOf(index, rest[i + 1] as string[]) : '' };
  });
  return { total: total as number, hits };
}

/** Returns a number from the RESP2 reply of FT.INFO. */
export function infoNumber(reply: Plain, name: string): number {
  const items = reply as readonly Plain[];
  return Number(items[items.indexOf(`+${name}`) + 1]);
}

export class Searches implements Invariant {
  readonly name = 'searches equal a full scan';
  checks = 0;
  readonly history = new KeyHistories();
  readonly #cluster: () => Cluster;
  /** By `argumentsText`. */
  readonly #searches = new Map<string, Search>();
  /** The aggregations that wait for a reply. */
  readonly #running = new Set<{ readonly id: string | undefined; readonly parts: Part[] }>();
  /** The checks of shards' answers, which must wait until the transactions have been resolved. */
  readonly #deferred: (() => void)[] = [];

  constructor(cluster: () => Cluster) {
    this.#cluster = cluster;
  }

  onApplied(node: NodeId, group: GroupId, applied: Applied): void {
    this.history.onApplied(node, group, applied);
  }

  onOpened(node: NodeId, group: GroupId, machine: StateMachine): void {
    const read = machine.read.bind(machine);
    machine.read = (work, time) => {
      if (!isIndexOperation(work) || work.kind === 'index-keys') return read(work, time);
      const first = machine.state.descriptor.applied.index;
      const hadLocks = machine.locks.all().length > 0;
      const onResult = (result: ReadResult): ReadResult => {
        const instants = this.history.instants(
          group,
          first,
          machine.state.descriptor.applied.index,
        );
        const { coverage, timeline } = this.#cluster();
        const answer = result.kind === 'completed' ? result.result : { outcome: result.kind };
        const { outcome } = answer as OperationResults[IndexRead['kind']];
        coverage.hitKind(work.kind, outcome);
        if (outcome !== 'ok') return result;
        if (hadLocks) coverage.hit('search: among locks');
        if (instants.length > 1) coverage.hit('search: during writes');
        const where = `at ${timeline.now} ms, node ${node}, group ${group}, from entry ${first}`;
        if (work.kind === 'search' || work.kind === 'index-info')
          this.#deferred.push(() => this.#checkShard(where, work, instants, answer));
        else this.#addPart(work, instants);
        return result;
      };
      const result = read(work, time);
      return result instanceof Promise ? result.then(onResult) : onResult(result);
    };
  }

  #addPart(work: IndexOperation, instants: readonly Instant[]): void {
    const id = 'args' in work ? (aggregationId(work.args) ?? 'of a search or cursor') : undefined;
    for (const running of this.#running)
      if (running.id === id) running.parts.push({ work, instants });
  }

  /** Checks the shards' answers so far. Call when no transaction is unresolved. */
  check(): void {
    for (const check of this.#deferred.splice(0)) check();
  }

  #checkShard(where: string, work: IndexRead, instants: readonly Instant[], answer: unknown): void {
    this.checks++;
    const problems = instants.map((instant) =>
      work.kind === 'search'
        ? this.#searchProblem(work, instant, answer as OperationResults['search'])
        : this.#infoProblem(work, instant, answer as OperationResults['index-info']),
    );
    assertInvariant(this.name, problems.includes(null), () => {
      const query = work.kind === 'search' ? JSON.stringify(argumentsText(work.args)) : 'FT.INFO';
      return `${where}, ${work.index.name} ${query}: ${[...new Set(problems)].join('; later, ')}`;
    });
  }

  #searchProblem(
    work: OperationOf<'search'>,
    instant: Instant,
    answer: OperationResults['search'],
  ): string | null {
    const search = this.#searches.get(argumentsText(work.args));
    if (answer.outcome !== 'ok' || search === undefined) return 'no client has sent this query';
    const index = indexOf(work.index.args);
    const matches = new Map<ByteKey, Document>();
    for (const value of this.#scan(work, instant)) {
      const document = documentOf(index, value, instant.logTime);
      if (isMatch(search, document)) matches.set(value.key, document);
    }
    const hits = answer.value.hits.map(({ key, fields }) => ({
      key,
      content: contentOf(index, fields.map(toText)),
    }));
    return shardAnswerProblem(search, matches, work.window, { total: answer.value.total, hits });
  }

  /** Like DBSIZE, FT.INFO counts expired keys until they are purged. */
  #infoProblem(
    work: OperationOf<'index-info'>,
    instant: Instant,
    answer: OperationResults['index-info'],
  ): string | null {
    if (answer.outcome !== 'ok') return null;
    const index = indexOf(work.index.args);
    const all = this.#scan(work, instant).flatMap((value) => documentOf(index, value, 0) ?? []);
    const failures = all.filter(({ bad }) => bad !== undefined).length;
    const expected = `${all.length - failures} documents and ${failures} failures`;
    const actual = `${answer.value.documents} documents and ${answer.value.failures} failures`;
    return actual === expected ? null : `${actual} instead of ${expected}`;
  }

  #scan({ buckets }: IndexRead, { position, range }: Instant) {
    const first = Math.max(buckets.first, range.first);
    const last = Math.min(buckets.last, range.last);
    return this.history.snapshot({ position, range: { first, last } });
  }

  /** Call when a client sends FT.SEARCH, or FT.INFO with null. Pass its reply to the result. */
  begin(name: string, search: Search | null): (reply: Plain) => void {
    if (search !== null) this.#searches.set(argumentsText(search.args), search);
    const start = this.#now();
    return (reply) => {
      const { coverage, timeline } = this.#cluster();
      if (isTransient(reply)) return coverage.hit('query: unavailable');
      coverage.hit(isError(reply) ? 'query: no such index' : 'query: answered');
      this.checks++;
      const end = this.#now();
      const problems = this.history.entries(name, start.position, end.position).map((entry) => {
        if (entry === undefined) return missingIndexProblem(reply);
        const { definition, serving } = entry;
        if (search?.filter === HAS_ADDED && !definition.args.map(toText).includes(ADDED))
          return isError(reply) && /unknown field/i.test(reply) ? null : 'the field does not exist';
        if (isError(reply)) return reply;
        if (serving !== null) coverage.hit('query: during FT.ALTER');
        if (search?.filter === HAS_ADDED) coverage.hit('query: an added field');
        if (definition.name !== name) coverage.hit('query: through an alias');
        const index = indexOf(definition.args);
        if (index.isFiltered) coverage.hit('query: an index with FILTER');
        return search === null
          ? this.#infoReplyProblem(index, reply, start, end)
          : this.#replyProblem(index, search, answerOf(index, search, reply), start, end);
      });
      assertInvariant(this.name, problems.includes(null), () => {
        const query = search === null ? 'FT.INFO' : JSON.stringify(argumentsText(search.args));
        return `the reply at ${timeline.now} ms to ${name} ${query}: ${[...new Set(problems)].join('; or ')}`;
      });
    };
  }

  /** Like `begin`. Call the result with undefined if there is no reply. */
  beginAggregation(name: string, aggregation: Aggregation): (reply: Plain | undefined) => void {
    const running = { id: aggregationId(aggregation.args), parts: [] };
    this.#running.add(running);
    const { position, time } = this.#now();
    const start = { position, time: time - CLOCK_ERROR_MS };
    return (reply) => {
      this.#running.delete(running);
      if (reply === undefined || isTransient(reply)) return;
      const { history } = this;
      const entries = history.entries(name, position, history.position);
      const query = `${aggregation.command} ${name} ${JSON.stringify(argumentsText(aggregation.args))}`;
      const where = `the reply at ${this.#cluster().timeline.now} ms to ${query}`;
      this.#deferred.push(() => {
        this.checks++;
        const problems = entries.flatMap((entry) => {
          if (entry === undefined) return missingIndexProblem(reply);
          if (isError(reply)) return reply;
          return definitionsOf(entry).map((definition) =>
            aggregationProblem(history, definition, aggregation, reply, running.parts, start),
          );
        });
        assertInvariant(
          this.name,
          problems.includes(null),
          () => `${where}: ${[...new Set(problems)].join('; or ')}`,
        );
      });
    };
  }

  /** Call when a client sends FT.DROPINDEX with DD. Call the result if it succeeds. */
  beginDeletion(name: string): () => void {
    const { history } = this;
    const definition = history.entries(name)[0]?.definition;
    const start = history.position;
    return () => {
      if (definition === undefined) return;
      const { coverage, timeline } = this.#cluster();
      coverage.hit('command: DD');
      const end = { position: history.position, range: { first: 0, last: BUCKETS - 1 } };
      const where = `the drop of ${name} with DD at ${timeline.now} ms`;
      this.#deferred.push(() => {
        for (const value of history.snapshot(end)) {
          const [before] = history.values(value.key, start, start);
          if (before?.elements !== value.elements || expiriesOf(before).length > 0) continue;
          const document = documentOf(indexOf(definition.args), value, 0);
          assertInvariant(
            this.name,
            !isMatch(searchAll(), document),
            () => `${where} left ${value.key}`,
          );
        }
      });
    };
  }

  #now(): Moment {
    const { timeline, nodes } = this.#cluster();
    const time = timeline.now + nodes[0]!.hardwareClock.wallOffset;
    return { position: this.history.position, time };
  }

  #replyProblem(
    index: Index,
    search: Search,
    { total, hits }: Answer,
    start: Moment,
    end: Moment,
  ): string | null {
    const [earliest, latest] = [start.time - CLOCK_ERROR_MS, end.time + CLOCK_ERROR_MS];
    const returned = new Map(hits.map(({ key, content }) => [key, content]));
    if (returned.size < hits.length) return 'a key is returned twice';
    const { k, offset, limit, rank, hasContent } = search;
    const ranks = new Map<ByteKey, number>();
    let [least, most] = [0, 0];
    for (const key of new Set([...this.history.names(), ...returned.keys()])) {
      const states = this.history.values(key, start.position, end.position).flatMap((value) => {
        const expiries = expiriesOf(value).filter((time) => time > earliest && time <= latest);
        return [earliest, ...expiries].map((time) => documentOf(index, value, time));
      });
      const matches = states.filter((document) => isMatch(search, document));
      if (matches.length > 0) most++;
      if (matches.length === states.length) least++;
      const content = returned.get(key);
      if (content === undefined) {
        if (rank === null && limit >= total && matches.length === states.length)
          return `it lacks ${key}`;
        continue;
      }
      const match = matches.find((document) => !hasContent || document.content === content);
      if (match === undefined) return `${key} is stale or does not match: ${content}`;
      if (rank !== null) ranks.set(key, rank(match));
    }
    if (total < Math.min(least, k) || total > Math.min(most, k))
      return `the total is ${total}, but ${least} to ${most} documents match`;
    if (hits.length !== Math.max(0, Math.min(limit, total - offset)))
      return `it has ${hits.length} hits for a total of ${total}`;
    const order = hits.map(({ key }) => ranks.get(key) ?? 0);
    return order.every((each, i) => i === 0 || order[i - 1]! <= each)
      ? null
      : `the order is ${order}`;
  }

  /** While an index fills, `num_docs` may be too high, but never too low. */
  #infoReplyProblem(index: Index, reply: Plain, start: Moment, end: Moment): string | null {
    let [least, most] = [0, 0];
    for (const key of this.history.names()) {
      const isCounted = this.history.values(key, start.position, end.position).map((value) => {
        const document = documentOf(index, value, 0);
        return document !== null && document.bad === undefined;
      });
      if (isCounted.includes(true)) most++;
      if (!isCounted.includes(false)) least++;
    }
    const count = infoNumber(reply, 'num_docs');
    const isExact = infoNumber(reply, 'indexing') === 0;
    const isRight = count >= least && (count <= most || !isExact);
    return isRight ? null : `num_docs is ${count}, but there are ${least} to ${most} documents`;
  }
}
