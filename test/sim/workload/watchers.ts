/** Simulated watchers. They stall, disconnect after arbitrary messages, and resume on random nodes. */

import type { WatchMessage, WatchRequest, WatchSource } from '../../../src/api/watch.js';
import { RkvError } from '../../../src/common/errors.js';
import type { Cluster } from '../cluster.js';
import type { Watches, WatchLog } from '../invariants/watches.js';
import { nodeOptions } from '../plan.js';
import type { Process } from '../world/process.js';
import type { Rng } from '../world/rng.js';
import { FLUSHED_DATABASE } from './hashes.js';
import { latin1 } from './operation.js';

const prefix = (text: string, database = 0): WatchRequest => ({
  database,
  key: latin1(text),
  isPrefix: true,
});

const REQUESTS: readonly WatchRequest[] = [
  prefix(''),
  prefix('', FLUSHED_DATABASE),
  prefix('r'),
  prefix('t'),
  prefix('w'),
  { ...prefix('r1'), isPrefix: false },
];
/** One watcher starts before each of these times. */
const START_BY_MS = [2_000, 25_000];
/** A seed that is focused on commits has one watcher, of the keys that it writes. */
const COMMIT_REQUESTS = [prefix(''), prefix('w')];
const RECONNECT_MS = 500;

export class WatchWorkload {
  /** Once set, watchers neither stall nor disconnect on purpose. */
  isHealing = false;
  readonly #cluster: Cluster;
  readonly #watches: Watches;
  readonly #rng: Rng;

  constructor(cluster: Cluster, watches: Watches, rng: Rng) {
    this.#cluster = cluster;
    this.#watches = watches;
    this.#rng = rng;
  }

  start(): void {
    for (const ms of START_BY_MS.slice(0, this.#cluster.plan.focus === 'commits' ? 1 : undefined))
      this.#cluster.timeline.after(this.#rng.below(ms), null, 'watcher', () => this.#addWatcher());
  }

  #addWatcher(): void {
    const { timeline, nodes, plan } = this.#cluster;
    const requests = plan.focus === 'commits' ? COMMIT_REQUESTS : REQUESTS;
    const request = { ...this.#rng.pick(requests), initial: this.#rng.below(2) === 0 };
    const log: WatchLog = {
      request,
      requestedAt: this.#watches.sequence,
      establishedAt: null,
      isCanceled: false,
      messages: [],
    };
    this.#watches.logs.push(log);
    let connectedTo: Process | null = null;
    const reconnect = (): void => {
      if (log.isCanceled) {
        if (!this.isHealing) this.#addWatcher();
        return;
      }
      timeline.after(RECONNECT_MS, null, 'watcher', reconnect);
      if (connectedTo?.alive) return;
      const node = this.#rng.pick(nodes);
      const { process, watch } = node.running ?? {};
      if (!node.serving || !process || !watch) return;
      connectedTo = process;
      process.receive('request', async () => {
        await this.#consume(log, watch, process).catch((error: unknown) =>
          this.#onError(log, error),
        );
        if (connectedTo === process) connectedTo = null;
      });
    };
    reconnect();
  }

  async #consume(log: WatchLog, source: WatchSource, process: Process): Promise<void> {
    const request = { ...log.request, resumeToken: log.messages.at(-1)?.token };
    for await (const message of source.watch(request, new AbortController().signal)) {
      if (!process.alive) return;
      this.#record(log, message);
      if (this.isHealing) continue;
      if (this.#rng.below(log.establishedAt === null ? 30 : 100) === 0) {
        this.#cluster.coverage.hitKind(
          'watch',
          log.establishedAt === null ? 'disconnect during the initial state' : 'disconnect',
        );
        return;
      }
      if (this.#rng.below(20) === 0)
        await new Promise<void>((resolve) =>
          process.schedule(this.#rng.below(400), 'watcher', resolve),
        );
    }
  }

  #record(log: WatchLog, message: WatchMessage): void {
    this.#cluster.coverage.hitKind('watch', message.type);
    log.messages.push(message);
    if (message.type === (log.request.initial ? 'synced' : 'created'))
      log.establishedAt ??= this.#watches.sequence;
  }

  #onError(log: WatchLog, error: unknown): void {
    if (error instanceof RkvError && error.retryable) return;
    const { plan, coverage } = this.#cluster;
    const { logTime, name } = this.#watches;
    const code = error instanceof RkvError ? error.code : 'INTERNAL';
    const mayCompact =
      'watchHistoryBytes' in plan.options ||
      logTime.max - logTime.min > nodeOptions(plan, 1).watchRetentionMs;
    log.isCanceled = true;
    if (mayCompact && (code === 'WATCH_LAGGED' || code === 'WATCH_TOKEN_EXPIRED'))
      coverage.hitKind('watch', code);
    else this.#cluster.fail(name, `a watcher failed: ${(error as Error).stack}`);
  }
}
