/**
 * Injects each planned fault at its scheduled time; faults may overlap. A fault's nodes and links
 * are chosen only when it is injected, preserving quorum unless the plan allows losing it.
 */

import { setTimeout as sleep } from 'node:timers/promises';
import { linkSignals, sleepUnlessAborted } from '../../common/abort.js';
import type { Fault } from '../../launcher/fault-injector.js';
import type { Direction } from '../../launcher/proxies.js';
import { LINK_SHAPES, type PlannedFault } from './schedule.js';

/** How long a fault waits for its target node to restart, and how often it checks. */
const RESTART_WAIT_MS = 500;
const RESTART_POLL_MS = 10;

export interface FaultTarget {
  readonly nodes: readonly number[];
  /** Returns the last known leader of each shard. */
  leaders(): readonly number[];
  /** Resolves when the fault is over. */
  inject(fault: Fault): Promise<unknown>;
  /** Ends all faults. */
  heal(): Promise<unknown>;
}

/**
 * Injects faults until the duration elapses, `signal` aborts or an injection fails, then heals them.
 * Rejects if the supervisor fails to inject a fault or has exited.
 */
export async function injectFaults(
  cluster: FaultTarget,
  plan: readonly PlannedFault[],
  durationMs: number,
  signal: AbortSignal,
): Promise<void> {
  const stop = linkSignals(signal);
  const begin = performance.now();
  const sleepUntil = (ms: number) =>
    sleepUnlessAborted(begin + ms - performance.now(), stop.signal);
  /** The faults that currently disable a node, with that node. */
  const disabling = new Map<PlannedFault, number>();
  const isDead = (victim: number): boolean =>
    [...disabling].some(([{ spec }, node]) => node === victim && spec.kind === 'kill');
  const inject = async (planned: PlannedFault): Promise<void> => {
    // A fault is skipped if its node is slow to restart, or the waiting ones would all fire at once.
    const deadline = performance.now() + RESTART_WAIT_MS;
    for (; !stop.signal.aborted && performance.now() < deadline; await sleep(RESTART_POLL_MS)) {
      const victim = chooseVictim(planned, cluster, new Set(disabling.values()));
      if (isDead(victim)) continue;
      if (disablesNode(planned)) disabling.set(planned, victim);
      const fault = resolveFault(planned, victim, cluster.nodes);
      await cluster.inject(fault).finally(() => disabling.delete(planned));
      return;
    }
  };
  const injections: Promise<unknown>[] = [];
  for (const planned of plan) {
    await sleepUntil(planned.atMs);
    const injection = inject(planned);
    injection.catch(() => stop.abort());
    injections.push(injection);
  }
  await sleepUntil(durationMs);
  stop.abort();
  await cluster.heal();
  await Promise.allSettled(injections);
  await Promise.all(injections);
}

const cyclicAt = <T>(list: readonly T[], index: number): T => list[index % list.length] as T;

/** Whether the fault stops its node from taking part in a quorum. */
function disablesNode({ spec }: PlannedFault): boolean {
  if (spec.kind === 'partition') return spec.shape !== 'pair' && spec.shape !== 'one-way';
  if (spec.kind === 'slow-disk') return spec.delayMs === null;
  return spec.kind === 'kill' || spec.kind === 'pause';
}

/** Picks the target node. If disabling one more would break quorum, picks one of `disabled`. */
export function chooseVictim(
  planned: PlannedFault,
  cluster: Pick<FaultTarget, 'nodes' | 'leaders'>,
  disabled: ReadonlySet<number>,
): number {
  const { kind, index } = planned.target;
  const leaders = kind === 'leader' ? cluster.leaders() : [];
  const preferred = cyclicAt(leaders.length > 0 ? leaders : cluster.nodes, index);
  if (planned.mayBreakQuorum || !disablesNode(planned) || disabled.has(preferred)) return preferred;
  const faultTolerance = Math.floor((cluster.nodes.length - 1) / 2);
  return disabled.size < Math.max(1, faultTolerance) ? preferred : cyclicAt([...disabled], index);
}

export function resolveFault(
  { spec, peerIndex }: PlannedFault,
  victim: number,
  nodes: readonly number[],
): Fault {
  if (!('shape' in spec)) return { ...spec, node: victim };
  const { shape, ...fault } = spec;
  const peersOf = (node: number) => nodes.filter((peer) => peer !== node);
  const peer = cyclicAt(peersOf(victim), peerIndex);
  const links = nodes.flatMap((from) => peersOf(from).map((to) => ({ from, to })));
  return { ...fault, links: links.filter((link) => LINK_SHAPES[shape](link, victim, peer)) };
}

/** The nodes to name in reports: the target node, or both ends of a link. */
export function affectedNodes(fault: Fault): number[] {
  if ('node' in fault) return [fault.node];
  const counts = new Map<number, number>();
  for (const { from, to } of fault.links) {
    for (const node of [from, to]) counts.set(node, (counts.get(node) ?? 0) + 1);
  }
  const maxCount = Math.max(...counts.values());
  return [...counts].filter(([, count]) => count === maxCount).map(([node]) => node);
}

export function describeFault(fault: Fault): string {
  switch (fault.kind) {
    case 'kill':
      return `node ${fault.node} killed, down for ${fault.forMs} ms`;
    case 'pause':
      return `node ${fault.node} paused for ${fault.forMs} ms`;
    case 'partition':
      return `${fault.clog ? 'clogged' : 'cut'} for ${fault.forMs} ms: ${linkList(fault.links)}`;
    case 'delay':
      return `delayed by ${fault.delayMs} ms for ${fault.forMs} ms: ${linkList(fault.links)}`;
    case 'slow-disk': {
      const effect = fault.delayMs === null ? 'hangs' : `slowed by ${fault.delayMs} ms`;
      return `disk of node ${fault.node} ${effect} for ${fault.forMs} ms`;
    }
    case 'disk-error':
      return `disk of node ${fault.node} fails`;
    case 'clock':
      return `clock of node ${fault.node} off by ${fault.offsetMs} ms for ${fault.forMs} ms`;
  }
}

const linkList = (links: readonly Direction[]): string =>
  links.map(({ from, to }) => `${from}>${to}`).join(' ');
