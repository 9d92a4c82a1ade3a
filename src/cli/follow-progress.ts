/** Shows the progress of `rkv migrate follow` on stderr. */
import type { FollowStatus } from '../tools/migrate/follow.js';
import { CLEAR_LINE, drawStatusLine, printJsonToStderr, printToStderr } from './output.js';
import { formatDuration, formatSize } from './status-view.js';
import { count } from './transfer.js';

const INTERVAL_MS = 1000;
/** Rates are averaged over this many intervals. */
const WINDOW_SAMPLES = 10;
/** How often a log repeats the same phase or warning. */
const REPEAT_MS = 30_000;

type Sample = FollowStatus & { readonly at: number };

function measure(first: Sample, last: Sample) {
  const { phase, keys, commands, lagBytes, lagMs, remainingBytes } = last;
  const elapsedMs = last.at - first.at || Infinity;
  const bytesPerSecond = Math.round((1000 * (last.doneBytes - first.doneBytes)) / elapsedMs);
  const gainPerMs = (first.remainingBytes - remainingBytes) / elapsedMs;
  const estimate =
    gainPerMs > 0 && gainPerMs < Infinity ? Math.round(remainingBytes / gainPerMs) : null;
  const isCaughtUp = phase === 'following' && lagMs < INTERVAL_MS;
  return {
    phase,
    keys,
    commands,
    bytesPerSecond,
    lagBytes,
    lagMs,
    etaMs: isCaughtUp ? 0 : estimate,
  };
}

function describe(progress: ReturnType<typeof measure>): string {
  const { phase, keys, commands, bytesPerSecond, lagBytes, lagMs, etaMs } = progress;
  if (phase === 'connecting')
    return `connecting: waiting for the source${lagBytes > 0 ? `, ${formatSize(lagBytes)} not yet applied` : ''}`;
  const lag = lagMs < 1000 ? `${lagMs}ms` : formatDuration(lagMs);
  const parts = [
    phase === 'copying' && count(keys, 'key'),
    phase === 'following' && count(commands, 'command'),
    bytesPerSecond > 0 && `${formatSize(bytesPerSecond)}/s`,
    phase !== 'receiving' && `lag ${formatSize(lagBytes)} (${lag})`,
    etaMs && `${formatDuration(Math.max(etaMs, 1000))} left`,
    phase === 'following' && etaMs === 0 && 'caught up',
  ];
  return `${phase}: ${parts.filter(Boolean).join(', ') || 'waiting for the snapshot'}`;
}

/** Writes JSON lines, a status line on a terminal, or otherwise occasional log lines. */
export class FollowProgress {
  readonly #isJson: boolean;
  readonly #printedAt = new Map<string, number>();
  #samples: Sample[] = [];

  constructor(isJson: boolean) {
    this.#isJson = isJson;
  }

  readonly warn = (message: string): void => {
    if (!this.#isDue(message)) return;
    if (this.#isJson) printJsonToStderr({ warning: { code: null, message } });
    else printToStderr(`warning: ${message}`);
  };

  async showDuring<T>(work: Promise<T>, status: () => FollowStatus): Promise<T> {
    const timer = setInterval(
      () => this.#show({ ...status(), at: performance.now() }),
      INTERVAL_MS,
    );
    return work.finally(() => {
      clearInterval(timer);
      if (process.stderr.isTTY) process.stderr.write(CLEAR_LINE);
    });
  }

  #show(sample: Sample): void {
    const earlier = this.#samples.filter(({ phase }) => phase === sample.phase);
    this.#samples = [...earlier, sample].slice(-WINDOW_SAMPLES);
    const progress = measure(earlier[0] ?? sample, sample);
    if (this.#isJson) printJsonToStderr(progress);
    else if (process.stderr.isTTY) drawStatusLine(describe(progress));
    else if (this.#isDue(`${sample.phase} ${progress.etaMs === 0}`))
      printToStderr(describe(progress));
  }

  /** Whether to print the topic, which then counts as printed. */
  #isDue(topic: string): boolean {
    const now = performance.now();
    for (const [key, at] of this.#printedAt) if (now - at >= REPEAT_MS) this.#printedAt.delete(key);
    if (this.#printedAt.has(topic)) return false;
    this.#printedAt.set(topic, now);
    return true;
  }
}
