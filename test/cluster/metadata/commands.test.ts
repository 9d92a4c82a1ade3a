import { describe, expect, it } from 'vitest';
import { SUPPORTED_VERSIONS } from '../../../src/api/cluster-versions.js';
import { findNode, findShard } from '../../../src/cluster/metadata/cluster-metadata.js';
import { applyMetaCommand } from '../../../src/cluster/metadata/commands.js';
import { decodeMetadata, encodeMetadata } from '../../../src/cluster/metadata/metadata-state.js';
import { commonVersion, nextVersion } from '../../../src/cluster/metadata/nodes.js';
import { applyAll, newMetadata, nodeInfo } from './support.js';

describe('node records', () => {
  it('a node registers once and may change its address', () => {
    const first = applyMetaCommand(newMetadata(), {
      op: 'register-node',
      node: nodeInfo(1, 'disk-a'),
    });
    expect(first.reply).toEqual({ ok: true, changed: true });
    const again = applyMetaCommand(first.metadata, {
      op: 'register-node',
      node: nodeInfo(1, 'disk-a'),
    });
    expect(again.reply).toEqual({ ok: true, changed: false });
    expect(again.metadata).toBe(first.metadata);
    const addresses = { ...nodeInfo(1, 'disk-a').addresses, grpc: 'b:9' };
    const moved = applyMetaCommand(first.metadata, {
      op: 'register-node',
      node: { ...nodeInfo(1, 'disk-a'), addresses },
    });
    expect(findNode(moved.metadata, 1)?.addresses.grpc).toBe('b:9');
  });

  it('a different disk for a known node ID is rejected', () => {
    const { metadata } = applyMetaCommand(newMetadata(), {
      op: 'register-node',
      node: nodeInfo(2, 'disk-a'),
    });
    const wiped = applyMetaCommand(metadata, { op: 'register-node', node: nodeInfo(2, 'disk-b') });
    expect(wiped.reply).toMatchObject({ ok: false, code: 'WRONG_IDENTITY' });
    expect(wiped.metadata).toBe(metadata);
  });

  it('an unknown node is rejected', () => {
    const unknown = applyMetaCommand(newMetadata(), {
      op: 'register-node',
      node: nodeInfo(9, 'disk'),
    });
    expect(unknown.reply).toMatchObject({ ok: false, code: 'NOT_FOUND' });
  });
});

describe('shard records', () => {
  it('the higher epoch wins, a stale report is ignored, and the preferred leader is kept', () => {
    const withPreference = applyMetaCommand(newMetadata(), {
      op: 'set-preferred-leader',
      shard: 2,
      preference: { node: 3, by: 'operator' },
    }).metadata;
    const {
      preferredLeader: _,
      desired,
      pendingSplit,
      ...known
    } = findShard(withPreference, 2) ?? expect.fail('shard 2');
    const newer = { ...known, membersEpoch: 5 };
    const reported = applyMetaCommand(withPreference, { op: 'report-shard', shard: newer });
    expect(findShard(reported.metadata, 2)).toEqual({
      ...newer,
      preferredLeader: { node: 3, by: 'operator' },
      desired,
      pendingSplit,
    });
    const late = applyMetaCommand(reported.metadata, { op: 'report-shard', shard: known });
    expect(late.reply).toEqual({ ok: true, changed: false });
  });

  it('the preferred leader must be a voter', () => {
    expect(
      applyMetaCommand(newMetadata(), {
        op: 'set-preferred-leader',
        shard: 1,
        preference: { node: 9, by: 'operator' },
      }).reply,
    ).toMatchObject({
      code: 'CONFLICT',
    });
    expect(
      applyMetaCommand(newMetadata(), {
        op: 'set-preferred-leader',
        shard: 77,
        preference: { node: 1, by: 'operator' },
      }).reply,
    ).toMatchObject({
      code: 'NOT_FOUND',
    });
  });
});

describe('the cluster version', () => {
  it('is raised only when every node supports it', () => {
    const next = SUPPORTED_VERSIONS.max + 1;
    const op = 'register-node' as const;
    const oneUpgraded = applyMetaCommand(newMetadata(), {
      op: 'register-node',
      node: nodeInfo(1, 'a', next),
    }).metadata;
    expect(
      applyMetaCommand(oneUpgraded, { op: 'raise-version', version: next }).reply,
    ).toMatchObject({
      code: 'CONFLICT',
    });
    const all = [2, 3].reduce(
      (metadata, id) =>
        applyMetaCommand(metadata, { op: 'register-node', node: nodeInfo(id, `d${id}`, next) })
          .metadata,
      oneUpgraded,
    );
    expect([nextVersion(oneUpgraded), commonVersion(oneUpgraded)]).toEqual([
      null,
      oneUpgraded.clusterVersion,
    ]);
    // The data directories do not record the version yet, so an older build could open them.
    expect([nextVersion(all), commonVersion(all)]).toEqual([null, next]);
    const marked = [1, 2, 3].map((id) => nodeInfo(id, id === 1 ? 'a' : `d${id}`, next, next));
    const two = applyAll(all, ...marked.slice(1).map((node) => ({ op, node })));
    const ready = applyAll(all, ...marked.map((node) => ({ op, node })));
    expect([nextVersion(two), nextVersion(ready)]).toEqual([null, next]);
    const raised = applyMetaCommand(all, { op: 'raise-version', version: next });
    expect(nextVersion(raised.metadata)).toBeNull();
    expect(raised.metadata.clusterVersion).toBe(next);
    const old = applyMetaCommand(raised.metadata, {
      op: 'register-node',
      node: nodeInfo(3, 'd3', 1),
    });
    expect(old.reply).toMatchObject({ ok: false, code: 'CONFLICT' });
  });
});

describe('the metadata encoding', () => {
  it('round-trips and rejects other formats', () => {
    const metadata = newMetadata();
    expect(decodeMetadata(encodeMetadata(metadata))).toEqual(metadata);
    const other = encodeMetadata({ ...metadata, formatVersion: 99 });
    expect(() => decodeMetadata(other)).toThrow(/format 99/);
  });
});

it('the first of concurrent proposals becomes the UID', () => {
  const first = applyMetaCommand(newMetadata(), { op: 'set-uid', uid: 'a' }).metadata;
  expect([newMetadata().uid, first.uid]).toEqual([undefined, 'a']);
  expect(applyMetaCommand(first, { op: 'set-uid', uid: 'b' }).metadata).toBe(first);
});

describe('the time of the last backup', () => {
  const DAY_MS = 24 * 3_600_000;
  const afterRecording = (...times: number[]) =>
    times.reduce(
      (metadata, at) => applyMetaCommand(metadata, { op: 'record-backup', at }).metadata,
      newMetadata(),
    ).lastBackupAt;

  it('is not moved back by a command that arrives late', () => {
    expect(afterRecording(DAY_MS, DAY_MS + 5000, DAY_MS)).toBe(DAY_MS + 5000);
  });

  it('recovers from a clock that was far ahead', () => {
    expect(afterRecording(365 * DAY_MS, DAY_MS)).toBe(DAY_MS);
  });
});
