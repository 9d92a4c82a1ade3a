import { fork } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import type { Scope } from '../../lib/scope.js';
import { bundleProgram } from '../scenario.js';
import type { Ports } from './node.js';

/** Starts three bare nodes (see node.ts). Returns their PIDs and the RESP port of the first. */
export async function startBareCluster(scope: Scope): Promise<{ port: number; pids: number[] }> {
  const program = await bundleProgram(scope, join(import.meta.dirname, 'node.ts'));
  const nodes: (Ports & { pid: number })[] = [];
  while (nodes.length < 3) {
    const args = [scope.tempDir('bare'), ...nodes.map(({ peer }) => String(peer))];
    const child = scope.adopt(fork(program, args, { execArgv: [] }));
    const [ports] = await once(child, 'message', { signal: AbortSignal.timeout(60_000) });
    nodes.push({ ...(ports as Ports), pid: child.pid! });
  }
  return { port: nodes[0]!.resp, pids: nodes.map(({ pid }) => pid) };
}
