import { describe, expect, it } from 'vitest';
import { nodeOf } from '../../../src/cluster/metadata/catalogue.js';
import { applyMeta } from '../../../src/cluster/metadata/commands.js';
import { newCatalogue, nodeFacts, taken } from './support.js';

const { id: _, ...newcomer } = nodeFacts(0, 'disk-new');
const join = { op: 'join-node', id: null, node: newcomer } as const;

describe('a node that joins', () => {
  it('gets the next number, and the same one however often it asks', () => {
    const first = applyMeta(newCatalogue(), join);
    expect(first.reply).toEqual({ ok: true, changed: true, node: 4 });
    expect(nodeOf(first.catalogue, 4)).toEqual({ ...newcomer, id: 4, duty: 'serving' });
    const again = applyMeta(first.catalogue, join);
    expect(again.reply).toEqual({ ok: true, changed: false, node: 4 });
    expect(again.catalogue).toBe(first.catalogue);
  });

  it('may choose a free number, which later ones step over', () => {
    const chosen = applyMeta(newCatalogue(), { ...join, id: 7 });
    expect(chosen.reply).toMatchObject({ node: 7 });
    const next = { ...join, node: { ...newcomer, diskId: 'another' } };
    expect(applyMeta(chosen.catalogue, next).reply).toMatchObject({ node: 8 });
  });

  it('gets the lowest number that no node has had when the last one is taken', () => {
    const chosen = applyMeta(newCatalogue(), { ...join, id: 65_535 }).catalogue;
    const next = { ...join, node: { ...newcomer, diskId: 'another' } };
    const removed = { ...chosen, removedNodes: [4] };
    expect(applyMeta(removed, next).reply).toMatchObject({ node: 5 });
    const removedNodes = Array.from({ length: 65_531 }, (_, i) => i + 4);
    expect(applyMeta({ ...chosen, removedNodes }, next).reply).toEqual({
      ok: false,
      code: 'CONFLICT',
      message: 'this cluster has no node id left',
    });
  });

  it('is refused a number that is taken or was removed, or two numbers for one disk', () => {
    expect(applyMeta(newCatalogue(), { ...join, id: 2 }).reply).toMatchObject({
      code: 'WRONG_IDENTITY',
    });
    const removed = taken(newCatalogue(), join, { op: 'remove-node', node: 4 });
    expect(applyMeta(removed, { ...join, id: 4 }).reply).toMatchObject({ code: 'CONFLICT' });
    expect(applyMeta(removed, join).reply).toMatchObject({ node: 5 });
    expect(applyMeta(taken(newCatalogue(), join), { ...join, id: 5 }).reply).toMatchObject({
      code: 'WRONG_IDENTITY',
    });
  });

  it('must speak the version of the cluster', () => {
    const raised = { ...newCatalogue(), clusterVersion: 3 };
    expect(applyMeta(raised, join).reply).toMatchObject({ code: 'CONFLICT' });
  });
});

describe('a node that leaves', () => {
  it('is not there, is the last one, or holds replicas: refused', () => {
    const refusal = (catalogue: ReturnType<typeof newCatalogue>, node: number) =>
      applyMeta(catalogue, { op: 'remove-node', node }).reply;
    expect(refusal(newCatalogue(), 9)).toMatchObject({ code: 'NOT_FOUND' });
    expect(refusal(newCatalogue(1), 1)).toMatchObject({ code: 'CONFLICT' });
    expect(refusal(newCatalogue(), 2)).toMatchObject({
      code: 'CONFLICT',
      message: 'node 2 holds replicas of shards 1, 2, 3, 4',
    });
  });

  it('is gone for good, and removing it again changes nothing', () => {
    const gone = taken(newCatalogue(), join, { op: 'remove-node', node: 4 });
    expect(nodeOf(gone, 4)).toBeUndefined();
    expect(applyMeta(gone, { op: 'remove-node', node: 4 }).reply).toEqual({
      ok: true,
      changed: false,
    });
    expect(
      applyMeta(gone, { op: 'register-node', node: nodeFacts(4, 'disk-new') }).reply,
    ).toMatchObject({ code: 'NOT_FOUND' });
  });
});
