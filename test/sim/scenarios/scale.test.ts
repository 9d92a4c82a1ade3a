/**
 * Many shards moving across many nodes. Exposes excessive per-shard, per-node or per-pair costs.
 */
import { expect, it } from 'vitest';
import { groupId, shardId } from '../../../src/common/ids.js';
import { SlotsOwnedOnce } from '../invariants/slots-owned-once.js';
import { command } from './caller.js';
import { BUSY_MACHINE_MS, Stage } from './stage.js';

const NODES = 9;
const SHARDS = 200;
const REPLICAS = 3;
const ROUNDS = 3;
const MOVES_A_ROUND = 8;
const KEYS = Array.from({ length: 40 }, (_, i) => `key ${i}`);

/** Moves several shards and splits one. */
function disturb({ cluster }: Stage): void {
  const { chance, wishes, nodes } = cluster;
  for (let i = 0; i < MOVES_A_ROUND; i++) {
    const left = nodes.map(({ id }) => id);
    const places = Array.from({ length: REPLICAS }, () => {
      const node = chance.pick(left);
      left.splice(left.indexOf(node), 1);
      return { node, role: 'voter' as const };
    });
    wishes.set(groupId(1 + chance.below(SHARDS)), places);
  }
  const ranges = nodes.flatMap(({ running }) =>
    [...(running?.host?.replicas.values() ?? [])].filter(
      ({ isLeader, group }) => isLeader && group > 0,
    ),
  );
  const uncut = ranges.filter(
    ({ group, descriptor: { range } }) =>
      range.last > range.first && wishes.cutOf(group) === null && group <= SHARDS,
  );
  const { group, descriptor } = chance.pick(uncut);
  wishes.cut(group, descriptor.range.last, shardId(cluster.groups));
}

it(
  'nine nodes serve 200 shards through moves, splits and power cuts',
  async () => {
    const stage = await Stage.open({
      nodes: NODES,
      replicas: REPLICAS,
      options: { shards: SHARDS, tickMs: 100 },
    });
    const { cluster } = stage;
    for (const key of KEYS) await stage.set(key, `of ${key}`);
    for (let round = 1; round <= ROUNDS; round++) {
      disturb(stage);
      stage.cutPower(round);
      await stage.pass(1_000);
      for (const key of KEYS.slice(0, 5)) await stage.set(key, `${round} of ${key}`);
      await stage.start(round);
    }
    const hosts = () => cluster.nodes.map(({ running }) => running?.host ?? null);
    await stage.until(
      'every shard has its desired placement',
      () => cluster.wishes.missing(hosts()) === null,
    );
    await stage.rest();
    for (const [i, key] of KEYS.entries()) {
      expect(await stage.get(key)).toBe(i < 5 ? `${ROUNDS} of ${key}` : `of ${key}`);
    }
    expect(await stage.ask(command('dbsize'))).toBe(String(KEYS.length));
    new SlotsOwnedOnce().mustCover(
      hosts().flatMap((host) =>
        [...(host?.replicas.values() ?? [])]
          .filter(({ group }) => group > 0)
          .map(({ descriptor }) => descriptor.range),
      ),
    );
  },
  3 * BUSY_MACHINE_MS,
);
