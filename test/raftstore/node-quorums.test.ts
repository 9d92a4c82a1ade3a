import { expect, it } from 'vitest';
import { NodeQuorums } from '../../src/raftstore/node-quorums.js';
import type { Replica } from '../../src/raftstore/replica/replica.js';
import { META_GROUP, nodeId } from '../../src/shard/ids.js';

/** Each digit is a node. */
const nodes = (digits: string) => [...digits].map((digit) => nodeId(Number(digit)));
const ALL = nodes('123456789');

it.each([
  ['a majority of the nodes', '56789', '', ['123'], true, false],
  ['the metadata group and one shard', '123', '', ['123', '789'], true, true],
  ['only the metadata group', '123', '', ['789'], false, true],
  ['every shard', '78', '', ['678', '789'], true, true],
  ['only one shard', '78', '', ['123', '789'], false, false],
  ['the only replica', '7', '', ['7'], false, true],
  ['half of a joint configuration', '123', '23456', ['123', '789'], false, false],
  ['both halves of a joint configuration', '234', '23456', ['123', '789'], true, true],
  ['no known shard', '12', '', [], false, false],
])('judges nodes that include %s', (_, live, outgoing, shards, canServe, canCommit) => {
  const members = ALL.map((node) => ({
    node,
    role: node <= 5 ? 'voter' : 'learner',
    outgoing: nodes(outgoing).includes(node) ? 'voter' : null,
  }));
  const replicas = new Map([[META_GROUP, { descriptor: { members } } as unknown as Replica]]);
  const quorums = new NodeQuorums(ALL, new Set(), shards.map(nodes), replicas);
  const isLive = (node: number) => live.includes(`${node}`);
  expect(quorums.canServe(isLive)).toBe(canServe);
  expect(quorums.canCommit(isLive)).toBe(canCommit);
});
