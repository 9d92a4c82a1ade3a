import { describe, expect, it } from 'vitest';
import { findNode } from '../../../src/cluster/metadata/cluster-metadata.js';
import { applyMetaCommand } from '../../../src/cluster/metadata/commands.js';
import { applyAll, newMetadata, nodeInfo } from './support.js';

const { id: _, ...newNode } = nodeInfo(0, 'disk-new');
const join = { op: 'join-node', id: null, node: newNode } as const;

describe('a node that joins', () => {
  it('gets the next ID, and the same one on every retry', () => {
    const first = applyMetaCommand(newMetadata(), join);
    expect(first.reply).toEqual({ ok: true, changed: true, node: 4 });
    expect(findNode(first.metadata, 4)).toEqual({ ...newNode, id: 4, lifecycle: 'serving' });
    const again = applyMetaCommand(first.metadata, join);
    expect(again.reply).toEqual({ ok: true, changed: false, node: 4 });
    expect(again.metadata).toBe(first.metadata);
  });

  it('may choose a free ID, after which allocation continues', () => {
    const chosen = applyMetaCommand(newMetadata(), { ...join, id: 7 });
    expect(chosen.reply).toMatchObject({ node: 7 });
    const next = { ...join, node: { ...newNode, diskId: 'another' } };
    expect(applyMetaCommand(chosen.metadata, next).reply).toMatchObject({ node: 8 });
  });

  it('gets the lowest unused ID once the maximum is taken', () => {
    const chosen = applyMetaCommand(newMetadata(), { ...join, id: 65_535 }).metadata;
    const next = { ...join, node: { ...newNode, diskId: 'another' } };
    const removed = { ...chosen, removedNodes: [4] };
    expect(applyMetaCommand(removed, next).reply).toMatchObject({ node: 5 });
    const removedNodes = Array.from({ length: 65_531 }, (_, i) => i + 4);
    expect(applyMetaCommand({ ...chosen, removedNodes }, next).reply).toEqual({
      ok: false,
      code: 'CONFLICT',
      message: 'this cluster has used up all node IDs',
    });
  });

  it('cannot use a taken or removed ID, or a second ID for the same disk', () => {
    expect(applyMetaCommand(newMetadata(), { ...join, id: 2 }).reply).toMatchObject({
      code: 'WRONG_IDENTITY',
    });
    const removed = applyAll(newMetadata(), join, { op: 'remove-node', node: 4 });
    expect(applyMetaCommand(removed, { ...join, id: 4 }).reply).toMatchObject({ code: 'CONFLICT' });
    expect(applyMetaCommand(removed, join).reply).toMatchObject({ node: 5 });
    expect(applyMetaCommand(applyAll(newMetadata(), join), { ...join, id: 5 }).reply).toMatchObject(
      {
        code: 'WRONG_IDENTITY',
      },
    );
  });

  it('must support the cluster version', () => {
    const raised = { ...newMetadata(), clusterVersion: newMetadata().clusterVersion + 1 };
    expect(applyMetaCommand(raised, join).reply).toMatchObject({ code: 'CONFLICT' });
  });
});

describe('removing a node', () => {
  it('is rejected if it is unknown, is the last node, or holds replicas', () => {
    const remove = (metadata: ReturnType<typeof newMetadata>, node: number) =>
      applyMetaCommand(metadata, { op: 'remove-node', node }).reply;
    expect(remove(newMetadata(), 9)).toMatchObject({ code: 'NOT_FOUND' });
    expect(remove(newMetadata(1), 1)).toMatchObject({ code: 'CONFLICT' });
    expect(remove(newMetadata(), 2)).toMatchObject({
      code: 'CONFLICT',
      message: 'node 2 holds replicas of shards 1, 2, 3, 4; drain it first',
    });
  });

  it('is permanent and idempotent', () => {
    const removed = applyAll(newMetadata(), join, { op: 'remove-node', node: 4 });
    expect(findNode(removed, 4)).toBeUndefined();
    expect(applyMetaCommand(removed, { op: 'remove-node', node: 4 }).reply).toEqual({
      ok: true,
      changed: false,
    });
    expect(
      applyMetaCommand(removed, { op: 'register-node', node: nodeInfo(4, 'disk-new') }).reply,
    ).toMatchObject({ code: 'NOT_FOUND' });
  });
});

describe('a node with an ordinal', () => {
  const withDisk = (diskId: string) => ({
    ...join,
    node: { ...newNode, diskId, labels: { ordinal: '4' } },
  });
  const joined = () => applyAll(newMetadata(), withDisk('old'));
  const down = { op: 'report-unreachable', nodes: [4] } as const;
  const replace = { op: 'replace-disk', node: 4, diskId: 'old' } as const;
  const refused = { ok: false, code: 'NOT_READY' };

  it('does not share it with a concurrent join', () => {
    expect(applyMetaCommand(joined(), withDisk('new')).reply).toMatchObject(refused);
  });

  it('is not replaced while it is reachable or drained', () => {
    expect(applyMetaCommand(joined(), replace).reply).toMatchObject(refused);
    const plan = { kind: 'drain', args: { node: 4 } } as const;
    const drained = applyAll(joined(), down, { op: 'start-job', request: 'drain', plan });
    expect(applyMetaCommand(drained, replace).reply).toMatchObject(refused);
  });

  it('is replaced only on request while it is cordoned', () => {
    const cordoned = applyAll(joined(), down, { op: 'cordon-node', node: 4, ifCordoned: [] });
    expect(applyMetaCommand(cordoned, replace).reply).toMatchObject(refused);
    expect(applyAll(cordoned, { op: 'uncordon-node', node: 4 }, replace).jobs).toHaveLength(1);
    const plan = { kind: 'replace', args: { node: 4 } } as const;
    const lost = applyAll(cordoned, { op: 'start-job', request: 'replace', plan });
    const rejoined = applyAll(lost, { ...withDisk('new'), id: 4 });
    expect(rejoined).toMatchObject({ jobs: [{ state: 'done' }], cordonedNodes: [4] });
  });

  it('is replaced once if the command is repeated or delayed', () => {
    const lost = applyAll(joined(), down, replace, replace);
    expect(lost.jobs).toHaveLength(1);
    const rejoined = applyAll(lost, { ...withDisk('new'), id: 4 }, down);
    expect(applyMetaCommand(rejoined, replace).reply).toMatchObject(refused);
  });
});
