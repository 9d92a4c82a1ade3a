/** A Redis client for the search workload and scenarios. It reports every query to `Searches`. */

import type { ReadMode } from '../../../src/api/request.js';
import type { Router } from '../../../src/cluster/router/types.js';
import type { RespServerOptions } from '../../../src/redis/types.js';
import { type Argument, encodeCommand } from '../../redis/support/encode-command.js';
import { type Plain, plain } from '../../redis/support/resp-client.js';
import type { Cluster } from '../cluster.js';
import { isError, isTransient, type Searches } from '../invariants/searches.js';
import { openRedisPort, type RedisPort } from '../node/redis-port.js';
import type { SimNode } from '../node/sim-node.js';
import type { Aggregation } from './aggregations.js';
import { type Filter, type Search, searchAll } from './model.js';

export type Command = readonly Argument[];

/** Longer than a request's deadline. */
const TIMEOUT_MS = 12_000;
const POLL_MS = 200;
const MAX_CURSOR_FAILURES = 3;
const CURSOR_GONE = /^-(Cursor not found|ERR the cursor has lost rows)/;

export class SearchClient {
  readonly #cluster: Cluster;
  readonly #searches: Searches;
  /** By process and read mode. */
  readonly #ports = new WeakMap<RespServerOptions, Map<string | undefined, RedisPort>>();

  constructor(cluster: Cluster, searches: Searches) {
    this.#cluster = cluster;
    this.#searches = searches;
  }

  /**
   * Sends a pipeline over a new connection.
   *
   * @param read - Replaces the read mode, since Redis clients cannot ask for a follower read.
   * @returns The replies, or null if the node is down, dies or does not answer in time.
   */
  send(node: SimNode, commands: readonly Command[], read?: ReadMode): Promise<Plain[] | null> {
    const { timeline } = this.#cluster;
    const { process, resp } = node.running ?? {};
    if (!node.serving || !process || !resp) return Promise.resolve(null);
    const connect = this.#portOf(resp, read);
    return new Promise((resolve) => {
      const replies: Plain[] = [];
      const deadline = timeline.now + TIMEOUT_MS;
      const poll = (): void => {
        if (replies.length === commands.length) return;
        if (!process.alive || timeline.now > deadline) resolve(null);
        else timeline.after(POLL_MS, null, 'search client', poll);
      };
      const connection = connect(
        (reply) => {
          if (!process.alive || replies.push(plain(reply)) < commands.length) return;
          process.defer(() => connection.onClose());
          timeline.after(0, null, 'search client', () => resolve(replies));
        },
        (written) => process.defer(written),
      );
      const bytes = Buffer.concat(commands.map(encodeCommand));
      process.schedule(0, 'request', () => connection.onData(bytes));
      poll();
    });
  }

  #portOf(options: RespServerOptions, read: ReadMode | undefined): RedisPort {
    const ports = this.#ports.get(options) ?? new Map<string | undefined, RedisPort>();
    this.#ports.set(options, ports);
    const router: Router =
      read === undefined
        ? options.router
        : { execute: (routed, done) => options.router.execute({ ...routed, read }, done) };
    const port = ports.get(read?.kind) ?? openRedisPort({ ...options, router });
    ports.set(read?.kind, port);
    return port;
  }

  /** Runs FT.SEARCH, or FT.INFO if `search` is null. Returns undefined if there is no reply. */
  async query(
    node: SimNode,
    name: string,
    search: Search | null,
    read?: ReadMode,
  ): Promise<Plain | undefined> {
    const onReply = this.#searches.begin(name, search);
    const command = search === null ? ['FT.INFO', name] : ['FT.SEARCH', name, ...search.args];
    const [reply] = (await this.send(node, [command], read)) ?? [];
    if (reply !== undefined) this.#cluster.guard(() => onReply(reply));
    return reply;
  }

  async aggregate(
    node: SimNode,
    name: string,
    aggregation: Aggregation,
    read?: ReadMode,
  ): Promise<void> {
    const onReply = this.#searches.beginAggregation(name, aggregation);
    const [reply] =
      (await this.send(node, [[aggregation.command, name, ...aggregation.args]], read)) ?? [];
    onReply(reply);
  }

  /**
   * Reads all matches through a cursor, and reports them like the reply of a search. It repeats a read
   * after a retryable error, which must therefore have skipped no row.
   *
   * @param nextNode - Picks the node for each command.
   */
  async readCursor(
    nextNode: () => SimNode,
    name: string,
    filter: Filter,
    count: number,
  ): Promise<void> {
    const onReply = this.#searches.begin(name, searchAll(filter));
    const load = ['LOAD', 1, '@__key', 'LOAD', '*'];
    let command: Command = [
      'FT.AGGREGATE',
      name,
      filter.text,
      ...load,
      'DIALECT',
      2,
      'WITHCURSOR',
      'COUNT',
      count,
    ];
    const hits: Plain[] = [];
    for (let failures = 0; failures < MAX_CURSOR_FAILURES;) {
      const [reply] = (await this.send(nextNode(), [command])) ?? [];
      if (isTransient(reply)) {
        failures++;
        continue;
      }
      // A cursor ends with its node or its index.
      if (reply === undefined || (isError(reply) && CURSOR_GONE.test(reply))) return;
      if (isError(reply)) return this.#cluster.guard(() => onReply(reply));
      const [[, ...rows], id] = reply as [string[][], number];
      for (const [, key, ...fields] of rows) hits.push(key!, fields);
      if (id === 0) {
        this.#cluster.coverage.hit(`query: cursor ${failures > 0 ? 'retried' : 'read'}`);
        return this.#cluster.guard(() => onReply([hits.length / 2, ...hits]));
      }
      command = ['FT.CURSOR', 'READ', name, id];
    }
  }
}
