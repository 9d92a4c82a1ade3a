/** Times every command that touches data, on three sizes, beside Kvrocks and Redis. */
import assert from 'node:assert/strict';
import { connect } from 'node:net';
import { type RespServer, startKvrocks, startRedis, startRkv } from '../resp-servers.js';
import type { BenchContext, Sample, Scenario } from '../scenario.js';
import { RUN_ORDER, sizedName, sizesOf } from '../sizes.js';
import { CASES, STEP_CASES, STEP_SCALES } from './catalog.js';
import { Dataset } from './dataset.js';
import { reportCommands, stepName } from './report.js';
import { CaseRunner, Refusal } from './runner.js';

interface Pass {
  readonly label: string;
  readonly size: number;
  readonly names: readonly string[];
}

/** The datasets to load, each with the cases to run on it. */
function passesOf({ seed, sizes, cases }: BenchContext, isPeer: boolean): Pass[] {
  const elements = sizesOf(seed);
  const select = (table: object) => Object.keys(table).filter((name) => cases.test(name));
  const compared = RUN_ORDER.filter((label) => sizes.includes(label)).map((label) => ({
    label,
    size: elements[label],
    names: select(CASES),
  }));
  const steps = (sizes.includes('step') && !isPeer ? STEP_SCALES : []).map((scale) => ({
    label: stepName(scale),
    size: Math.round(scale * elements.large),
    names: select(STEP_CASES),
  }));
  return [...compared, ...steps].filter(({ names }) => names.length > 0);
}

/** @param peer - The name of a reference system, which may lack commands. */
const measureOn = (start: (context: BenchContext) => Promise<RespServer>, peer?: string) =>
  async function* (context: BenchContext): AsyncGenerator<Sample> {
    const passes = passesOf(context, peer !== undefined);
    assert(peer !== undefined || passes.length > 0, '--cases matches no case.');
    const server = await start(context);
    const socket = connect({ host: '127.0.0.1', port: server.port, noDelay: true });
    context.scope.defer(() => socket.destroy());
    const runner = new CaseRunner(socket, server.pids);
    await runner.warmUp();
    for (const { label, size, names } of passes) {
      const data = new Dataset(context.seed, size);
      await runner.clear();
      await server.settle();
      for (const name of names) {
        const each = CASES[name]!(data);
        const workload = sizedName(name, label);
        for (let repeat = 0; repeat < context.repeats; repeat++) {
          try {
            await runner.load(each, data);
            if (peer !== undefined && each.lackedBy?.includes(peer))
              throw new Refusal('it does other work');
            const { ms, replyDigest } = await runner.measure(each);
            yield { workload, metrics: { ms }, replyDigest };
          } catch (error) {
            if (!(error instanceof Refusal)) throw error;
            if (!error.message.includes('unknown command'))
              console.error(`${peer ?? 'rkv'} refused ${workload}: ${error.message}`);
            yield { workload, metrics: {}, hasFailed: peer === undefined };
          }
        }
      }
    }
  };

export const COMMAND_SCENARIO: Scenario = {
  name: 'commands',
  description: 'every command that touches data, on three sizes',
  requires: ['redis-cli'],
  // Each case is repeated within the round.
  defaultRounds: 1,
  run: measureOn(startRkv),
  references: [
    { name: 'Kvrocks', program: 'kvrocks', run: measureOn(startKvrocks, 'Kvrocks') },
    { name: 'Redis', program: 'redis-server', run: measureOn(startRedis, 'Redis') },
  ],
  report: reportCommands,
};
