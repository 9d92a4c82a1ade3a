/** `npm run check benchmarks`: one round of every case in docs/benchmarks.md. */
import { listBenchmarks } from './release/checks.js';
import { runResumable } from './release/command.js';

runResumable('benchmarks', listBenchmarks);
