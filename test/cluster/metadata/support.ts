/** A young cluster's catalogue, and commands applied to it. */
import { expect } from 'vitest';
import type { Catalogue, NodeFacts, ShardRecord } from '../../../src/cluster/metadata/catalogue.js';
import { shardOf } from '../../../src/cluster/metadata/catalogue.js';
import { applyMeta, type MetaCommand } from '../../../src/cluster/metadata/commands.js';
import { nodeId } from '../../../src/common/ids.js';
import { initialGroups } from '../../../src/common/shard/bootstrap.js';
import { initialCatalogue } from '../../../src/server/node/first-groups.js';
import { SPOKEN } from '../../../src/server/node/versions.js';

export function newCatalogue(nodes = 3, shards = 4, factor = 3): Catalogue {
  const ids = Array.from({ length: nodes }, (_, i) => nodeId(i + 1));
  const peers = new Map(ids.map((id) => [id, `127.0.0.1:70${id}3`]));
  const plans = initialGroups(ids, shards, factor);
  return { ...initialCatalogue('test', peers, plans, factor), clusterVersion: SPOKEN.max };
}

export const nodeFacts = (
  id: number,
  disk: string,
  max = SPOKEN.max,
  min = 1,
): NodeFacts & { diskId: string } => ({
  id,
  diskId: disk,
  addresses: { grpc: 'a:1', redis: null, http: null, peer: 'a:3', redisCluster: null },
  labels: { zone: 'z' },
  release: '1.0.0',
  versions: { min, max },
});

/** Applies commands that must be taken. */
export const taken = (catalogue: Catalogue, ...commands: MetaCommand[]): Catalogue =>
  commands.reduce((now, command) => {
    const { catalogue: next, reply } = applyMeta(now, command);
    expect(reply).toMatchObject({ ok: true });
    return next;
  }, catalogue);

export const theShard = (catalogue: Catalogue, id: number): ShardRecord =>
  shardOf(catalogue, id) ?? expect.fail(`shard ${id}`);
