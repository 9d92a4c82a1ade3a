/** Runs unmodified libraries that need FT.SEARCH. Each program starts by deleting all data. */
import { execa } from 'execa';
import { beforeAll, describe, expect, it } from 'vitest';
import { installSubproject } from '../../scripts/lib/subproject.js';
import { type LocalNode, useSandbox } from './support.js';

const LIBRARIES = ['langgraph-store', 'redis-om', '@langchain/redis'];

/** The parts of Vitest's JSON report that are used here. */
interface Report {
  readonly numPassedTests: number;
  readonly testResults: readonly {
    readonly assertionResults: readonly {
      readonly fullName: string;
      readonly status: string;
      readonly failureMessages: readonly string[];
    }[];
  }[];
}

const sandbox = useSandbox('all');
let cwd: string;

beforeAll(async () => {
  cwd = await installSubproject('test/applications/search');
});

describe('four shards on three nodes', () => testLibraries('3', '4'));
describe('one shard', { tags: ['nightly'] }, () => testLibraries('1', '1'));

function testLibraries(nodes: string, shards: string): void {
  let addresses: LocalNode['addresses'];

  beforeAll(async () => {
    const cluster = await sandbox.up(['-n', nodes, '--shards', shards]);
    addresses = cluster.nodes.at(-1)!.addresses;
  });

  // The program makes its own assertions, and execa rejects with its output if one fails.
  const run = (library: string, mode: 'standalone' | 'cluster', cancelSignal: AbortSignal) => {
    const url = `redis://${mode === 'cluster' ? addresses.redisCluster : addresses.redis}`;
    return execa({ cwd, cancelSignal })`${process.execPath} libraries.js ${library} ${mode} ${url}`;
  };

  it.for([...LIBRARIES, 'langgraph-shallow-saver'])('runs %s', async (library, { signal }) => {
    await run(library, 'standalone', signal);
  });

  // The checkpointers call KEYS, which the cluster client of node-redis 4 lacks.
  it.for(LIBRARIES)(
    'runs %s with a cluster client',
    { tags: ['nightly'] },
    async (library, { signal }) => {
      await run(library, 'cluster', signal);
    },
  );

  it("passes LangGraph's validation of its checkpointer", { tags: ['nightly'] }, async ({
    signal,
  }) => {
    const { stdout, stderr } = await execa({
      cwd,
      env: { REDIS_URL: `redis://${addresses.redis}` },
      cancelSignal: signal,
      reject: false,
    })`${process.execPath} node_modules/vitest/vitest.mjs run --reporter=json`;
    expect(stdout, stderr).toMatch(/^\{/);
    const report = JSON.parse(stdout) as Report;
    const failures = report.testResults
      .flatMap((file) => file.assertionResults)
      .filter(({ status }) => status !== 'passed')
      .map(({ fullName, failureMessages }) => `${fullName}: ${failureMessages}`);
    expect(failures).toEqual([]);
    expect(report.numPassedTests).toBe(718);
  });
}
