/**
 * A request needs its own node, a quorum of its shards, and earlier writes to its keys. While anything
 * else is slow or missing, it must succeed with its normal latency. All times are simulated milliseconds.
 *
 * @see Huang et al. 2017, "Gray Failure: The Achilles' Heel of Cloud-Scale Systems"
 */
import { assertInvariant, type Invariant } from './invariant.js';

export interface Probe {
  readonly node: number;
  readonly kind: string;
  readonly sentAt: number;
  latencyMs: number;
  /** Null once the expected reply has arrived. */
  error: string | null;
}

const MAX_MEDIAN_RATIO = 2;
/** Half of the smallest injected delay, so that a single wait for the faulty node is a violation. */
const MAX_LATENCY_MS = 50;

/** Returns the node with the highest median latency for a kind of probe. */
function slowestNode(probes: readonly Probe[], kind: string) {
  const ofKind = probes.filter((probe) => probe.kind === kind);
  const medians = [...new Set(ofKind.map(({ node }) => node))].map((node) => {
    const latencies = ofKind.flatMap((probe) => (probe.node === node ? [probe.latencyMs] : []));
    return { node, medianMs: latencies.sort((a, b) => a - b)[latencies.length >> 1]! };
  });
  return medians.sort((a, b) => b.medianMs - a.medianMs)[0];
}

export class NormalLatency implements Invariant {
  readonly name = 'normal latency';
  checks = 0;

  /**
   * @param normal - The probes from before the fault.
   * @param unaffected - The probes during the fault that did not need the faulty part.
   */
  check(normal: readonly Probe[], unaffected: readonly Probe[]): void {
    const all = [...normal, ...unaffected];
    this.checks += all.length;
    const bad = all.filter(({ error, latencyMs }) => error !== null || latencyMs > MAX_LATENCY_MS);
    assertInvariant(this.name, bad.length === 0, () => {
      const { kind, node, sentAt, error, latencyMs } = bad[0]!;
      const outcome = error ?? `took ${latencyMs.toFixed(1)} ms`;
      const total = `${bad.length} of ${all.length} probes failed or were slow`;
      return `${kind} on node ${node} at ${sentAt.toFixed(0)} ms: ${outcome} (${total})`;
    });
    for (const kind of new Set(all.map((probe) => probe.kind))) {
      // Leaders may move, so a node that used to answer locally is compared with those that did not.
      const before = slowestNode(normal, kind);
      const during = slowestNode(unaffected, kind);
      assertInvariant(
        this.name,
        !!before && !!during,
        () => `${kind} was probed in one phase only`,
      );
      assertInvariant(
        this.name,
        during.medianMs <= MAX_MEDIAN_RATIO * before.medianMs,
        () =>
          `the median of ${kind} on node ${during.node} is ${during.medianMs.toFixed(1)} ms, and normally ${before.medianMs.toFixed(1)} ms`,
      );
    }
  }
}
