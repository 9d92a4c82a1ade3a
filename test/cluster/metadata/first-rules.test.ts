/**
 * A cluster that is not raised yet: a build that knows nothing of later rules applies the same
 * commands, and its catalogue must come to the same.
 */
import { expect, it } from 'vitest';
import { SECOND_RULES } from '../../../src/cluster/metadata/cluster-metadata.js';
import { applyMeta } from '../../../src/cluster/metadata/commands.js';
import { successorOf } from '../../../src/cluster/metadata/places.js';
import { newMetadata, nodeFacts, taken, theShard } from './support.js';

/** What each of the two versions makes of it. */
const both = <T>(ask: (clusterVersion: number) => T): readonly [first: T, second: T] => [
  ask(SECOND_RULES - 1),
  ask(SECOND_RULES),
];

it('makes a new shard on fewer nodes than shards have replicas', () => {
  const plan = { kind: 'create', args: { first: 200, last: 215, nodes: [2] } } as const;
  const command = { op: 'start-job', request: 'new', plan } as const;
  const made = both((clusterVersion) => {
    return applyMeta({ ...newMetadata(3), clusterVersion }, command).reply.ok;
  });
  expect(made).toEqual([true, false]);
});

it('chooses nodes without asking for room on their disks', () => {
  const node = { ...nodeFacts(2, 'd2'), nearlyFull: true } as const;
  const chosen = both((clusterVersion) => {
    const full = taken({ ...newMetadata(3, 1, 1), clusterVersion }, { op: 'register-node', node });
    return successorOf(full, theShard(full, 1), 1)?.id;
  });
  expect(chosen).toEqual([2, 3]);
});

it('leaves its name to what it had begun for a node that is lost', () => {
  const names = both((clusterVersion) => {
    let now = { ...newMetadata(1, 1), clusterVersion };
    for (const id of [2, 3]) {
      const node = nodeFacts(id, `d${id}`);
      now = taken(now, { op: 'join-node', id, node }, { op: 'register-node', node });
    }
    const plan = { kind: 'replace', args: { node: 3 } } as const;
    const lost = taken(now, { op: 'start-job', request: 'lost', plan });
    return lost.jobs.find(({ state }) => state === 'failed')?.request;
  });
  expect(names[1]).toBe(`${names[0]}#1`);
});
