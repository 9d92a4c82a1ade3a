/**
 * Cluster settings: values of dynamic options that the metadata group replicates. See
 * docs/internals/sharding.md#cluster-settings.
 */

import type { Setting, SettingChange, SettingList } from '../api/status.js';
import { RkvError } from '../common/errors.js';
import type { Logger } from '../common/logging/logger.js';
import type { LiveOptions, SettingValues } from '../config/live-options.js';
import type { ClusterContext } from './context.js';
import { type ClusterMetadata, mayVote, settingsVersion } from './metadata/cluster-metadata.js';
import { readLatestMetadata } from './metadata/linearizable-read.js';
import { fanOut } from './peers/fan-out.js';
import type { Messenger, RemoteCall } from './peers/messenger.js';

interface Deps {
  readonly cluster: ClusterContext;
  readonly messenger: Messenger;
  readonly liveOptions: LiveOptions;
  readonly auditLogger: Logger;
  readonly store: { flush(): Promise<void> };
}

/** With a timeout, the node first applies and persists every committed change. */
type ReportRequest = { readonly syncTimeoutMs?: number };
type Report = Omit<SettingList, 'unreachable'>;

const notConfirmed = (cause?: unknown): RkvError =>
  new RkvError('OUTCOME_UNKNOWN', 'the change was not confirmed', {
    cause,
    hint: 'rkv config get',
  });

/** The balancer silently ignores a zone that cannot lead, so a typo would go unnoticed. */
function checkLeaderZone({ nodes }: ClusterMetadata, zone: string): void {
  const eligible = nodes.filter((node) => mayVote(node) && node.lifecycle !== 'draining');
  const zones = [...new Set(eligible.flatMap(({ labels }) => labels.zone ?? []))].sort();
  if (zones.includes(zone)) return;
  const known =
    zones.length === 0 ? 'none has a zone label' : `their zones are ${zones.join(', ')}`;
  throw new RkvError('USAGE', `leaderZone: no voting node is in zone '${zone}'; ${known}`);
}

export class ClusterSettings {
  readonly liveOptions: LiveOptions;
  readonly #deps: Deps;
  readonly #reportOf: RemoteCall<ReportRequest, Report>;
  #stored: SettingValues = new Map();
  #version = 0;
  /** Every reachable node has applied this version. */
  #syncedVersion = 0;

  constructor(deps: Deps) {
    this.#deps = deps;
    this.liveOptions = deps.liveOptions;
    const call = deps.messenger.define('settings', 'json', (request: ReportRequest) =>
      this.#report(request),
    );
    this.#reportOf = (...args) => call(...args).catch(() => undefined);
    deps.cluster.meta.watch((metadata) => this.#load(metadata));
  }

  /** Needs no quorum. */
  list(timeoutMs: number): Promise<SettingList> {
    return this.#collect({}, timeoutMs);
  }

  /**
   * Applies all changes or none, and lists those settings once every reachable node uses them.
   *
   * @throws {RkvError} `USAGE`, `NO_LEADER`, `CONFLICT` or `OUTCOME_UNKNOWN`.
   */
  async change(user: string, change: SettingChange, timeoutMs: number): Promise<SettingList> {
    const entries = Object.entries(change.values);
    const values = new Map(entries.map(([name, value]) => [name, value?.toString() ?? null]));
    await this.#catchUp(timeoutMs);
    const reply = await this.#propose(user, values, change.ifVersion ?? this.#version, timeoutMs);
    if (!reply.ok) throw new RkvError(reply.code, reply.message);
    const list = await this.#collect({ syncTimeoutMs: timeoutMs / 2 }, timeoutMs);
    return { ...list, settings: list.settings.filter(({ name }) => values.has(name)) };
  }

  /** Like `change`, but writes nothing if the values are set. Some clients call it on every connect. */
  async ensure(user: string, values: SettingValues): Promise<void> {
    const { node, options } = this.#deps.cluster;
    const timeoutMs = options.requestTimeoutMs;
    await this.#catchUp(timeoutMs);
    const version = this.#version;
    if ([...values].some(([name, value]) => this.#stored.get(name) !== value)) {
      const reply = await this.#propose(user, values, version, timeoutMs);
      // A single value that lost a race counts as set, and then overwritten by the winner.
      if (!reply.ok && values.size > 1) throw new RkvError(reply.code, reply.message);
    } else if (version === this.#syncedVersion) return;
    // Any node may evaluate the client's next write, and followers learn of commits lazily.
    const { unreachable } = await this.#collect({ syncTimeoutMs: timeoutMs / 2 }, timeoutMs);
    if (unreachable.includes(node)) throw notConfirmed();
    this.#syncedVersion = version;
  }

  async #propose(user: string, values: SettingValues, ifVersion: number, timeoutMs: number) {
    const { cluster, auditLogger } = this.#deps;
    this.liveOptions.validate(values);
    const zone = values.get('leaderZone');
    if (zone) checkLeaderZone(cluster.meta.metadata, zone);
    const entry = { audit: true, user, settings: Object.fromEntries(values) };
    const audit = (outcome: string) => auditLogger.info({ ...entry, outcome }, 'settings change');
    const command = { op: 'change-settings', ifVersion, values: [...values] } as const;
    const reply = await cluster.metaClient.propose(command, timeoutMs).catch((cause) => {
      audit('unknown');
      throw notConfirmed(cause);
    });
    audit(reply.ok ? 'applied' : 'conflict');
    return reply;
  }

  async #catchUp(timeoutMs: number): Promise<void> {
    this.#load(await readLatestMetadata(this.#deps.cluster, timeoutMs));
  }

  #load({ settings = [] }: ClusterMetadata): void {
    // The local replica may be behind a copy that was read from the leader.
    if (settingsVersion(settings) <= this.#version) return;
    this.#version = settingsVersion(settings);
    this.#stored = new Map(settings.map(({ name, value }) => [name, value]));
    this.liveOptions.apply(this.#stored);
    const { logger } = this.#deps.cluster;
    logger.info({ settings: Object.fromEntries(this.#stored) }, 'using cluster settings');
    for (const [setting, reason] of this.liveOptions.ignored)
      logger.warn({ setting, reason }, 'ignoring a cluster setting');
  }

  async #report({ syncTimeoutMs }: ReportRequest): Promise<Report> {
    const { node } = this.#deps.cluster;
    if (syncTimeoutMs !== undefined) {
      await this.#catchUp(syncTimeoutMs);
      // After a crash, a node without a quorum cannot tell that its last log entries are committed.
      await this.#deps.store.flush();
    }
    return {
      version: this.#version,
      settings: this.liveOptions.describe().map((setting) => ({ ...setting, nodes: [node] })),
      ignored: [...this.liveOptions.ignored].map(([name, reason]) => ({ node, name, reason })),
    };
  }

  async #collect(request: ReportRequest, timeoutMs: number): Promise<SettingList> {
    const { cluster } = this.#deps;
    const { responses, unreachable } = await fanOut(cluster, this.#reportOf, request, timeoutMs);
    const merged = new Map<string, Setting>();
    for (const { nodes, ...setting } of responses.flatMap(({ settings }) => settings)) {
      const key = JSON.stringify(setting);
      merged.set(key, { ...setting, nodes: [...(merged.get(key)?.nodes ?? []), ...nodes] });
    }
    return {
      version: Math.max(this.#version, ...responses.map(({ version }) => version)),
      settings: [...merged.keys()].sort().map((key) => merged.get(key)!),
      ignored: responses.flatMap(({ ignored }) => ignored),
      unreachable,
    };
  }
}
