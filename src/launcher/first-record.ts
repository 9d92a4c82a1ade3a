import { randomUUID } from 'node:crypto';
import type { ClusterPlan } from './plan.js';
import { type ClusterRecord, RECORD_FORMAT } from './record.js';

/** Builds the cluster record for a plan, before any node has started. */
export function initialRecord(plan: ClusterPlan): ClusterRecord {
  return {
    format: RECORD_FORMAT,
    name: plan.name,
    clusterId: plan.clusterId ?? randomUUID(),
    createdAt: plan.createdAt ?? new Date().toISOString(),
    options: plan.options,
    nodes: plan.nodes.map((node, index) => ({
      ...node,
      ports: (plan.ports.kind === 'fixed' ? plan.ports.ports[index] : null) ?? null,
      addresses: null,
      process: null,
    })),
    bootstrapped: plan.bootstrapped,
    state: 'starting',
    supervisor: null,
    control: null,
    readyFile: plan.readyFile,
    ...(plan.proxied ? { proxied: true } : {}),
  };
}
