/** Helpers that build cluster metadata and apply commands to it. */
import { expect } from 'vitest';
import { SUPPORTED_VERSIONS } from '../../../src/api/cluster-versions.js';
import { initialMetadata } from '../../../src/cluster/membership/initial-groups.js';
import {
  type ClusterMetadata,
  findShard,
  type NodeInfo,
  type ShardRecord,
} from '../../../src/cluster/metadata/cluster-metadata.js';
import { applyMetaCommand, type MetaCommand } from '../../../src/cluster/metadata/commands.js';
import { initialGroups } from '../../../src/shard/bootstrap.js';
import { nodeId } from '../../../src/shard/ids.js';

export function newMetadata(nodes = 3, shards = 4, factor = 3): ClusterMetadata {
  const ids = Array.from({ length: nodes }, (_, i) => nodeId(i + 1));
  const peers = new Map(ids.map((id) => [id, `127.0.0.1:70${id}3`]));
  const plans = initialGroups(ids, shards, factor);
  return {
    ...initialMetadata('test', peers, plans, factor),
    clusterVersion: SUPPORTED_VERSIONS.max,
  };
}

export const nodeInfo = (
  id: number,
  disk: string,
  max = SUPPORTED_VERSIONS.max,
  min = 1,
): NodeInfo & { diskId: string } => ({
  id,
  diskId: disk,
  addresses: {
    grpc: 'a:1',
    redis: null,
    http: null,
    peer: 'a:3',
    redisCluster: null,
    sentinel: null,
  },
  labels: { zone: 'z' },
  release: '1.0.0',
  versions: { min, max },
});

/** Applies the commands and asserts that each succeeds. */
export const applyAll = (metadata: ClusterMetadata, ...commands: MetaCommand[]): ClusterMetadata =>
  commands.reduce((current, command) => {
    const { metadata: next, reply } = applyMetaCommand(current, command);
    expect(reply).toMatchObject({ ok: true });
    return next;
  }, metadata);

export const getShard = (metadata: ClusterMetadata, id: number): ShardRecord =>
  findShard(metadata, id) ?? expect.fail(`shard ${id}`);
