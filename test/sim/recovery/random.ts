/** One random recovery: splits, merges, moves and faults under writes, then any set of survivors. */
import assert from 'node:assert/strict';
import { RkvError } from '../../../src/common/errors.js';
import { effectiveReplicationFactor } from '../../../src/shard/bootstrap.js';
import { areAdjacent } from '../../../src/shard/merge.js';
import type { RecoveryPlan } from '../../../src/tools/recover/plan.js';
import { proposeMetaCommand, requestJob, requestMerge } from '../jobs.js';
import type { SimNode } from '../node/sim-node.js';
import { command } from '../scenarios/client.js';
import type { Scenario } from '../scenarios/scenario.js';
import { Rng } from '../world/rng.js';
import { apply, BUGS, injectBug, openCluster, plan, replicasOf } from './harness.js';
import { Workload } from './workload.js';

/** Throws if a condition is violated. Returns labels for what the run covered. */
export async function runRandomRecovery(
  seed: number,
  echo: ((line: string) => void) | null = null,
): Promise<string[]> {
  const rng = new Rng(seed);
  const workload = new Workload();
  const scenario = await openCluster({
    seed,
    nodes: rng.pick([3, 4, 5, 5, 6]),
    spreadLeaders: rng.permille(300),
    watcher: workload.watcher,
    options: {
      shards: 1 + rng.below(3),
      flushAgeMs: rng.pick([20, 300, 5_000]),
      logBytesPerGroup: rng.pick([128, 2_048, 1 << 20]),
      pageBytes: 1_024,
    },
  });
  scenario.cluster.trace.echo = echo;
  const run = new Run(scenario, rng, workload);
  const fixBug = run.bug === null ? () => undefined : injectBug(scenario, run.bug);
  try {
    await run.makeHistory();
    if (rng.permille(300)) fixBug();
    await run.recover(fixBug);
    return run.covered;
  } finally {
    fixBug();
  }
}

class Run {
  readonly covered: string[] = [];
  readonly bug: (typeof BUGS)[number] | null;
  readonly #scenario: Scenario;
  readonly #rng: Rng;
  readonly #workload: Workload;
  readonly #isolated = new Set<number>();
  /** The nodes that missed the end of the history. */
  #stale: number[] = [];
  /** The nodes that shards were moved to. With a stale node, they cover a range only in part. */
  readonly #moveTargets: number[] = [];

  constructor(scenario: Scenario, rng: Rng, workload: Workload) {
    this.#scenario = scenario;
    this.#rng = rng;
    this.#workload = workload;
    this.bug = rng.permille(250) ? rng.pick(BUGS) : null;
  }

  async makeHistory(): Promise<void> {
    const [scenario, rng] = [this.#scenario, this.#rng];
    const { cluster } = scenario;
    for (let steps = 2 + rng.below(14); steps > 0; steps--) {
      if (rng.permille(this.#faulty.length === 0 ? 500 : 200)) {
        this.#toggleFault();
        // Otherwise most of a short history would pass without a leader.
        if (rng.permille(700)) {
          this.#startJob();
          await scenario.advance(2_500);
        }
      }
      this.#startJob();
      if (this.bug !== null && steps === 2) {
        scenario.send(command('mset', '{p}before', 'x', '{p}poison', 'x', '{p}after', 'x'));
        proposeMetaCommand(cluster, {
          op: 'change-settings',
          ifVersion: 0,
          values: [['logLevel', 'info']],
        });
      }
      for (let i = 0; i < 4; i++) await this.#writeFor(rng.between(0, rng.pick([20, 300])));
    }
    // The nodes die at about the same time, right after some step of a job.
    this.#startJob();
    const epochs = () =>
      replicasOf(scenario)
        .map(({ descriptor }) => descriptor.rangeEpoch + descriptor.membersEpoch)
        .join();
    for (let changes = rng.below(7); changes > 0; changes--) {
      const before = epochs();
      this.#workload.write(scenario, rng);
      await cluster.run(cluster.timeline.now + 150, () => epochs() !== before);
    }
    this.#stale = this.#faulty;
    const spreadMs = rng.pick([0, 10, 100]);
    while (cluster.nodes.some(({ up }) => up)) {
      this.#kill(rng.pick(cluster.nodes.filter(({ up }) => up)));
      await this.#writeFor(rng.between(0, spreadMs));
    }
    for (const id of this.#isolated) scenario.reconnect(id);
    for (const event of [
      'applied: split',
      'applied: merge',
      'members: joint',
      'logged: replica halted',
    ])
      if (cluster.coverage.get(event) > 0) this.covered.push(event);
  }

  get #faulty(): number[] {
    return this.#scenario.cluster.nodes.flatMap(({ id, up }) =>
      up && !this.#isolated.has(id) ? [] : id,
    );
  }

  #writeFor(ms: number): Promise<void> {
    this.#workload.write(this.#scenario, this.#rng);
    return this.#scenario.advance(ms);
  }

  #kill(node: SimNode): void {
    this.#workload.recordCopies(node);
    node.kill('disaster', this.#rng.permille(500));
  }

  /** Keeps a majority of the nodes working, so that the history goes on. */
  #toggleFault(): void {
    const { nodes } = this.#scenario.cluster;
    const node = this.#rng.pick(nodes);

    if (this.#isolated.delete(node.id)) this.#scenario.reconnect(node.id);
    else if (!node.up) node.start();
    else if (2 * (this.#faulty.length + 1) >= nodes.length) return;
    else if (this.#rng.permille(600)) this.#kill(node);
    else {
      this.#isolated.add(node.id);
      // The delay lets a leader learn of the next job, and log an entry that never commits.
      this.#scenario.cluster.timeline.after(this.#rng.below(20), null, 'partition', () => {
        if (this.#isolated.has(node.id) && node.up) this.#scenario.isolate(node.id);
      });
    }
  }

  #startJob(): void {
    const [{ cluster }, rng] = [this.#scenario, this.#rng];
    const shards = replicasOf(this.#scenario).flatMap(({ group, isLeader, descriptor }) =>
      isLeader && group !== 0 ? descriptor : [],
    );
    if (shards.length === 0) return;
    const { shard, range, members } = rng.pick(shards);
    const neighbors = shards.filter((other) => areAdjacent(other.range, range));
    const spare = cluster.nodes.filter(
      ({ id, up }) => up && !members.some(({ node }) => node === id),
    );
    const kind = rng.pick(['split', 'merge', 'move', 'move']);
    if (kind === 'move' && spare.length > 0) {
      const to = rng.pick(spare).id;
      const from = members.find(({ node }) => this.#faulty.includes(node)) ?? rng.pick(members);
      this.#moveTargets.push(to);
      requestJob(cluster, { kind, args: { shard, from: from.node, to } });
    } else if (kind === 'merge' && neighbors.length > 0)
      requestMerge(cluster, shard, rng.pick(neighbors).shard);
    else if (range.last > range.first)
      requestJob(cluster, {
        kind: 'split',
        args: { shard, at: range.last - rng.below(range.last - range.first), into: 2 },
      });
  }

  async recover(fixBug: () => void): Promise<void> {
    const [scenario, rng] = [this.#scenario, this.#rng];
    const ids = scenario.cluster.nodes.map(({ id }) => id);
    const [certain, odds] = [
      rng.pick(ids),
      rng.pick([0, 150, 300, this.bug === null ? 500 : 1_000]),
    ];
    const target = rng.permille(500) ? this.#moveTargets.at(-1) : undefined;
    const survivors =
      target !== undefined && this.#stale.length > 0
        ? [...new Set([target, ...this.#stale])]
        : ids.filter((id) => id === certain || rng.permille(this.#stale.includes(id) ? 700 : odds));
    const lost = ids.filter((id) => !survivors.includes(id));
    const recovery = await plan(scenario, survivors, rng.permille(400)).catch((error: unknown) => {
      if (error instanceof RkvError && error.message.startsWith('No recovery is needed'))
        return null;
      throw error;
    });
    scenario.cluster.timeline.log(`plan for ${survivors}: ${JSON.stringify(recovery)}`);
    if (recovery === null) this.covered.push('not needed');
    else await this.#apply(recovery, survivors);
    // Without a recovery, unfinished jobs go on and could hit the bug.
    if (recovery === null) fixBug();
    for (const node of scenario.cluster.nodes) node.mayHalt = false;
    await scenario.start(...survivors);
    if (recovery !== null && lost.length > 0 && rng.permille(300))
      await this.#bringBack(rng.pick(lost));
    await this.#workload.check(scenario, survivors, recovery);
    assert.equal(
      await scenario.get('{p}before'),
      await scenario.get('{p}after'),
      'an entry is half applied',
    );
    if (recovery !== null) await this.#checkReplicas(recovery);
  }

  async #apply(recovery: RecoveryPlan, survivors: readonly number[]): Promise<void> {
    const [scenario, rng] = [this.#scenario, this.#rng];
    this.covered.push('recovered', ...recovery.shards.map(({ fate }) => fate));
    if (recovery.shards.some(({ id, source }) => source !== null && id !== source.shard))
      this.covered.push('part of a stale copy');
    if (recovery.failures.length > 0) this.covered.push('entries given up');
    if (recovery.inDoubt.length > 0) this.covered.push('unfinished transaction');
    for (const { reason } of recovery.failures) assert.match(reason, /injected bug|is quarantined/);
    for (let crashes = rng.below(3); crashes > 0; crashes--) {
      const from = rng.pick(['open', 'change', 'change'] as const);
      const crash = {
        node: rng.pick(survivors),
        from,
        effects: 1 + rng.below(from === 'open' ? 40 : 10),
        isPowerCut: rng.permille(500),
      };
      if (!(await apply(scenario, recovery, crash))) this.covered.push('interrupted');
    }
    await apply(scenario, recovery);
  }

  async #bringBack(id: number): Promise<void> {
    const node = this.#scenario.node(id);
    node.expectedFatalErrors.add('WRONG_IDENTITY');
    node.start();
    await this.#scenario.until('the lost node is rejected', () => !node.up);
  }

  /** Every shard gets its replicas back, they agree, and no store has garbage or a dangling page. */
  async #checkReplicas({ survivors, shards }: RecoveryPlan): Promise<void> {
    const scenario = this.#scenario;
    const findProblem = (): string | undefined => {
      if (scenario.leader(0) === null) return 'the metadata group has no leader';
      for (const { id } of shards) {
        const replicas = replicasOf(scenario).filter(
          ({ group, unavailable }) => group === id && !unavailable,
        );
        if (replicas.length < effectiveReplicationFactor(survivors.length, 3))
          return `shard ${id} lacks replicas`;
        if (new Set(replicas.map(({ stateMachine }) => stateMachine?.state.digest())).size > 1)
          return `the replicas of shard ${id} differ`;
      }
      return survivors.flatMap(({ node }) => scenario.node(node).auditStore().problem ?? [])[0];
    };
    for (let polls = 0; findProblem() !== undefined; polls++) {
      if (polls === 60) assert.fail(findProblem());
      await scenario.advance(300);
    }
    assert.equal(scenario.cluster.coverage.get('logged: replica quarantined'), 0);
  }
}
