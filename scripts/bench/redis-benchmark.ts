/** Runs workloads with redis-benchmark. */
import assert from 'node:assert/strict';
import { execa } from 'execa';
import { cpuTimeMs } from '../lib/process.js';
import type { RespServer } from './resp-servers.js';
import type { Sample } from './scenario.js';

interface RespWorkload {
  readonly workload: string;
  /** Space-separated. They override the defaults of 256-byte values and 100,000 keys. */
  readonly flags: string;
  readonly requests: number;
}

type Target = Pick<RespServer, 'port' | 'pids'>;

async function runWorkload(
  { port, pids }: Target,
  { workload, flags, requests }: RespWorkload,
): Promise<Sample> {
  const cpuBefore = cpuTimeMs(pids);
  const { stdout } =
    await execa`redis-benchmark -p ${port} -d 256 -r 100000 -n ${requests} --csv ${flags.split(' ')}`;
  const [header = [], values = []] = stdout
    .replaceAll('"', '')
    .split('\n')
    .slice(-2)
    .map((line) => line.split(','));
  const column = (name: string) => {
    const value = Number(values[header.indexOf(name)]);
    assert(Number.isFinite(value), `redis-benchmark did not report ${name}: ${stdout}`);
    return value;
  };
  const metrics = {
    'ops/s': column('rps'),
    'p50 ms': column('p50_latency_ms'),
    'p99 ms': column('p99_latency_ms'),
    'server CPU µs/op': ((cpuTimeMs(pids) - cpuBefore) * 1000) / requests,
  };
  return { workload, metrics };
}

/** Runs the workloads in order, and lets the server settle after each. */
export async function* redisBenchmark(
  target: Target & Partial<Pick<RespServer, 'settle'>>,
  quick: boolean,
  workloads: readonly RespWorkload[],
): AsyncGenerator<Sample> {
  for (const workload of workloads) {
    const requests = quick ? workload.requests / 50 : workload.requests;
    const sample = await runWorkload(target, { ...workload, requests });
    await target.settle?.();
    yield sample;
  }
}
