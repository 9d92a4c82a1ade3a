/** Writes that only ever lengthen a key, so that its length shows how recent a copy is. */
import assert from 'node:assert/strict';
import { isErrorReply } from '../../../src/api/reply.js';
import { RkvError } from '../../../src/common/errors.js';
import { contains } from '../../../src/shard/descriptor.js';
import { keyBucket, keySlot } from '../../../src/shard/slot.js';
import type { RecoveryPlan } from '../../../src/tools/recover/plan.js';
import type { Watcher } from '../node/observer.js';
import type { SimNode } from '../node/sim-node.js';
import { type Attempt, command } from '../scenarios/client.js';
import type { Scenario } from '../scenarios/scenario.js';
import type { Rng } from '../world/rng.js';

const STRINGS = Array.from({ length: 16 }, (_, i) => `string${i}`);
const LISTS = ['list0', 'list1', 'list2'];

export class Workload {
  readonly #writes: { keys: string[]; attempt: Attempt }[] = [];
  /** By node: the lengths of the strings that it had applied when it last stopped. */
  readonly #applied = new Map<number, [key: string, length: number][]>();
  readonly #revisions = new Map<string, number>();

  readonly watcher: Watcher = {
    onApplied: (_node, _group, { result: { payload } }) => {
      for (const { writes, revision } of payload?.kind === 'writes' ? payload.batches : [])
        for (const { key } of writes)
          this.#revisions.set(key, Math.max(revision, this.#revisions.get(key) ?? 0));
    },
  };

  get #keys(): string[] {
    return [...new Set(this.#writes.flatMap(({ keys }) => keys))];
  }

  write(scenario: Scenario, rng: Rng): void {
    const [string, list] = [rng.pick(STRINGS), rng.pick(LISTS)];
    const [a, b] = [`a${this.#writes.length}`, `b${this.#writes.length}`];
    const { keys, request } = rng.pick([
      { keys: [string], request: command('append', string, 'x') },
      { keys: [list], request: command('rpush', list, 'x'.repeat(900)) },
      { keys: [a, b], request: command('mset', a, 'x', b, 'x') },
    ]);
    this.#writes.push({ keys, attempt: scenario.send(request, rng.pick(scenario.cluster.nodes)) });
  }

  /** Call just before killing a node. */
  recordCopies(node: SimNode): void {
    const lengths: [string, number][] = [];
    const replicas = [...(node.running?.raftStore?.replicas.values() ?? [])];
    for (const key of this.#keys.filter((key) => !LISTS.includes(key))) {
      const ref = { bucket: keyBucket(Buffer.from(key)), database: 0, key };
      for (const { group, unavailable, descriptor, stateMachine } of replicas) {
        if (group === 0 || unavailable || !contains(descriptor.range, ref.bucket)) continue;
        lengths.push([key, stateMachine!.state.meta(ref)?.size ?? 0]);
      }
    }
    this.#applied.set(node.id, lengths);
  }

  /** @param plan - Null if no write may be lost. */
  async check(
    scenario: Scenario,
    survivors: readonly number[],
    plan: RecoveryPlan | null,
  ): Promise<void> {
    const isWhole = (key: string): boolean =>
      plan === null ||
      plan.shards.find(({ slots }) => keySlot(Buffer.from(key)) <= slots[1])?.fate === 'whole';
    const lengths = new Map<string, number>();
    for (const key of this.#keys) {
      const length = Number(
        await scenario.execute(command(LISTS.includes(key) ? 'llen' : 'strlen', key)),
      );
      const writes = this.#writes.filter(({ keys }) => keys.includes(key));
      const acknowledged = writes.filter(
        ({ attempt: { reply } }) =>
          reply !== undefined && !(reply instanceof RkvError) && !isErrorReply(reply),
      );
      assert(length <= writes.length, `a write to ${key} was applied twice`);
      assert(
        !isWhole(key) || length >= acknowledged.length,
        `${key} lost a write, but no loss was reported`,
      );
      lengths.set(key, length);
    }
    for (const { keys } of this.#writes.filter(({ keys }) => keys.every(isWhole)))
      assert.equal(lengths.get(keys[0]!), lengths.get(keys.at(-1)!), `${keys} are half written`);
    for (const node of survivors)
      for (const [key, length] of this.#applied.get(node) ?? [])
        assert(lengths.get(key)! >= length, `node ${node} had a newer copy of ${key}`);
    for (const key of STRINGS) {
      const before = this.#revisions.get(key) ?? 0;
      await scenario.execute(command('set', key, 'new'));
      assert(this.#revisions.get(key)! > before, `a revision of ${key} was reused`);
    }
  }
}
