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
}

async function checkHealth(client: Client, status: ClusterStatus): Promise<Verdict> {
  const reason = describeHealthProblem(status);
  if (leaderlessShards(status).length > 0 || status.cluster.health === 'unavailable') {
    return { health: 'unavailable', reason };
  }
  const probeFailure = await client.admin.probe().then(() => null, describeProbeFailure);
  if (probeFailure === null) return { health: status.cluster.health, reason };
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
    'unavailable. A cluster that follows Redis counts as available, although it is read-only.';
  static override examples = [
    '<%= config.bin %> health || <%= config.bin %> status',
    '<%= config.bin %> health --wait 5m && systemctl restart rkv',
  ];

  static override flags = {
    wait: durationFlag({
      description: 'Wait this long for all nodes to be up and caught up; exit with 5 otherwise',
    }),
  };

  async run(): Promise<void> {
    const { wait } = this.flags;
    const { health, reason, isCaughtUp } = await (wait === undefined
      ? this.withClient(async (client) => checkHealth(client, await client.admin.status()))
      : this.#waitUntilHealthy(wait));
    if (wait === undefined ? health === 'unavailable' : !isCaughtUp) this.setExitCode(5);
    await this.print(
      { health, reason },
      { text: () => (reason === null ? health : `${health}: ${reason}`) },
    );
  }

  /** Returns the first verdict with all nodes caught up, or the last verdict before the timeout. */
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
      if (verdict.isCaughtUp || systemClock.monotonic() >= deadline) return verdict;
      await sleep(systemClock, POLL_MS);
    }
  }
}
