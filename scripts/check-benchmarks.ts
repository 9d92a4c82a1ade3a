/** `npm run check benchmarks`: one round of every scenario. */
import { listBenchmarks } from './release/checks.js';
import { runResumable } from './release/command.js';

runResumable('benchmarks', listBenchmarks);
