import type { Program } from './child.js';
import type { ClusterPlan } from './plan.js';
import type { fetchNextNodeId, Probe } from './probe.js';

export type Progress =
  | { readonly kind: 'starting'; readonly nodes: number }
  | { readonly kind: 'node-up'; readonly node: number; readonly up: number; readonly total: number }
  | { readonly kind: 'probing'; readonly shards: number }
  | { readonly kind: 'port-conflict'; readonly message: string };

export interface SupervisorSettings {
  readonly plan: ClusterPlan;
  readonly program: Program;
  readonly probe?: Probe;
  /** Fetches the ID for a new node. Tests replace it. */
  readonly nextNode?: typeof fetchNextNodeId;
  readonly onProgress?: (progress: Progress) => void;
}
