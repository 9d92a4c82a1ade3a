import { Flags } from '@oclif/core';
import { type ClusterStatus, laggingNodes } from '../src/api/status.js';
import { ClientCommand, durationFlag } from '../src/cli/client-command.js';
import {
  appendLowDiskWarning,
  describeAvailabilityProblem,
  describeHalt,
  describeHealthProblem,
  describeProbeFailure,
  leaderlessShards,
} from '../src/cli/status-view.js';
import type { Client } from '../src/client/client.js';
import { sleep, systemClock } from '../src/common/clock.js';
import { RkvError } from '../src/common/errors.js';

const POLL_MS = 250;

interface Verdict {
  readonly health: ClusterStatus['cluster']['health'];
  readonly reason: string | null;
  /** Set by `--wait` if all nodes are up and caught up. A slow node must not block an upgrade. */
  readonly isCaughtUp?: true;
  /** Set if an index cannot answer queries. */
  readonly lacksIndex?: boolean;
}

/** The finding covers the indexes that the user may not list. */
const lacksIndex = ({ indexes = [], findings = [] }: ClusterStatus): boolean =>
  indexes.some(({ state }) => state !== 'ready') ||
  findings.some(({ kind }) => kind === 'index-unavailable');

async function checkHealth(client: Client, status: ClusterStatus): Promise<Verdict> {
  const reason = describeHealthProblem(status);
  if (leaderlessShards(status).length > 0 || status.cluster.health === 'unavailable') {
    return { health: 'unavailable', reason };
  }
  const probeFailure = await client.admin.probe().then(() => null, describeProbeFailure);
  if (probeFailure === null) {
    if (!lacksIndex(status)) return { health: status.cluster.health, reason };
    return { health: 'degraded', reason: reason ?? 'an index cannot answer', lacksIndex: true };
  }
  return {
    health: 'unavailable',
    reason: appendLowDiskWarning(describeHalt(status) ?? probeFailure, status),
  };
}

/** Rethrows errors that waiting cannot fix, such as a wrong password. */
const describeOutage = (thrown: unknown): string =>
  thrown instanceof RkvError && thrown.retryable ? thrown.message : describeProbeFailure(thrown);

export default class Health extends ClientCommand<typeof Health> {
  static override summary = 'Check that every shard serves reads and writes';
  static override description =
    'Sends a linearizable write and read to every shard. Exits with 5 if any shard is ' +
    'unavailable. A cluster that follows Redis counts as available, although it is read-only. ' +
    'An index that cannot answer makes it degraded, but changes the exit code only with --indexes.';
  static override examples = [
    '<%= config.bin %> health || <%= config.bin %> status',
    '<%= config.bin %> health --wait 5m && systemctl restart rkv',
    '<%= config.bin %> health --indexes --wait 30m',
  ];

  static override flags = {
    wait: durationFlag({
      description: 'Wait this long for all nodes to be up and caught up; exit with 5 otherwise',
    }),
    indexes: Flags.boolean({ description: 'Also require that every index answers queries' }),
  };

  async run(): Promise<void> {
    const { wait } = this.flags;
    const verdict = await (wait === undefined
      ? this.withClient(async (client) => checkHealth(client, await client.admin.status()))
      : this.#waitUntilHealthy(wait));
    const { health, reason } = verdict;
    if (!this.#passes(verdict)) this.setExitCode(5);
    await this.print(
      { health, reason },
      { text: () => (reason === null ? health : `${health}: ${reason}`) },
    );
  }

  /** Indexes count only on request: a rolling upgrade must go on while a full disk has paused one. */
  #passes(verdict: Verdict): boolean {
    if (this.flags.indexes && verdict.lacksIndex) return false;
    return this.flags.wait === undefined
      ? verdict.health !== 'unavailable'
      : verdict.isCaughtUp === true;
  }

  /** Returns the first verdict that passes, or the last verdict before the timeout. */
  async #waitUntilHealthy(timeoutMs: number): Promise<Verdict> {
    const deadline = systemClock.monotonic() + timeoutMs;
    let previous: ClusterStatus | null = null;
    const poll = async (client: Client): Promise<Verdict> => {
      const status = await client.admin.status();
      const lagging = [...laggingNodes(status, previous)].map((id) => `node ${id}`);
      previous = status;
      const verdict = await checkHealth(client, status);
      if (verdict.health === 'unavailable' || describeAvailabilityProblem(status) !== null)
        return verdict;
      if (lagging.length === 0) return { ...verdict, isCaughtUp: true };
      return { health: 'degraded', reason: `catching up: ${lagging.join(', ')}` };
    };
    for (;;) {
      const verdict = await this.withClient(poll).catch(
        (thrown): Verdict => ({ health: 'unavailable', reason: describeOutage(thrown) }),
      );
      if (this.#passes(verdict) || systemClock.monotonic() >= deadline) return verdict;
      await sleep(systemClock, POLL_MS);
    }
  }
}
