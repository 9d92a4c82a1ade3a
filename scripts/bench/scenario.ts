import type { Scope } from '../lib/scope.js';
import type { Results, Sample } from './compare.js';

export interface BenchContext {
  /** Closed at the end of the round. */
  readonly scope: Scope;
  /** The built source tree to measure. */
  readonly root: string;
  /** Use tiny workloads, just enough to check that the scenario runs. */
  readonly quick: boolean;
  /** Overrides the number of keys in the `archive`, `cold`, `soak`, `endurance` and `search` scenarios. */
  readonly keys?: number | undefined;
  /** These three override the cluster size, container size and time per measurement in `cold` and `search`. */
  readonly nodeCount?: number | undefined;
  /** Also limits each node of `soak`, `endurance` and `aging`. */
  readonly memoryMib?: number | undefined;
  readonly seconds?: number | undefined;
  /** Selects workloads by name. Not every scenario supports this and `repeats`. */
  readonly cases: RegExp;
  /** Decides the sizes and contents of the values in `commands` and `interfaces`. */
  readonly seed: number;
  /** The sizes that those scenarios run: `small`, `medium`, `large`, and `step` for the cost per element. */
  readonly sizes: readonly string[];
  /** Whether the other systems are measured too. Only a scenario without `references` needs to ask. */
  readonly runsReferences: boolean;
  /** Measurements of each workload within a round, which share its servers, data and warm-up. */
  readonly repeats: number;
}

export type { Sample };

/** Runs one round. At each `yield` the driver switches to the next system under comparison. */
type Round = (context: BenchContext) => AsyncGenerator<Sample>;

interface Reference {
  readonly name: string;
  /** Must be on the PATH if this system runs, which with `--against` needs `--references`. */
  readonly program?: string;
  readonly run: Round;
}

/** One run of a scenario in `npm run check benchmarks`, which should take at most about 20 minutes. */
interface ReleasePart {
  /** Needed if the scenario has several parts. */
  readonly name?: string;
  /** Extra flags of `npm run bench`, in shell syntax. */
  readonly flags?: string;
  /** The expected duration, if it is longer. */
  readonly minutes?: number;
}

export interface Scenario {
  readonly name: string;
  readonly description: string;
  /** Programs that must be on the PATH. */
  readonly requires?: readonly string[];
  readonly run: Round;
  /** Other systems that run the same workloads. */
  readonly references?: readonly Reference[];
  readonly defaultRounds?: number;
  /** The runs of `npm run check benchmarks`. Defaults to one run without flags. */
  readonly releaseParts?: readonly ReleasePart[];
  /** The scenario's table in docs/benchmarks.md, which is printed before all results. */
  readonly summary?: (results: Results) => string;
  /** Replaces the standard Markdown table. */
  readonly report?: (results: Results, seed: number) => string;
}
