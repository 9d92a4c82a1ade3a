/** A self-updating status line for long transfers. It is drawn on stderr, and only on a terminal. */

const REDRAW_INTERVAL_MS = 100;
const CLEAR_LINE = '\r\x1b[K';

export interface TransferProgress {
  readonly keys: number;
  readonly bytes: number;
  /** From 0 to 1. Omit it if the total is unknown. */
  readonly fraction?: number | undefined;
}

type Terminal = Pick<NodeJS.WriteStream, 'isTTY' | 'columns' | 'write'>;

function describe({ keys, bytes, fraction }: TransferProgress, elapsedMs: number): string {
  const count = (value: number): string => Math.round(value).toLocaleString('en-US');
  const parts = [`${count(keys)} keys`, `${(bytes / 2 ** 20).toFixed(1)} MiB`];
  if (elapsedMs >= 1000) parts.push(`${count((1000 * keys) / elapsedMs)} keys/s`);
  if (fraction !== undefined) parts.unshift(`${Math.floor(100 * Math.min(fraction, 1))}%`);
  return parts.join(', ');
}

/** Prints a line to stderr without mixing it with the status line. */
export function printAboveProgress(line: string): void {
  process.stderr.write(`${process.stderr.isTTY ? CLEAR_LINE : ''}${line}\n`);
}

/**
 * Runs `work` while showing the totals that it reports, and erases the line afterwards. Reporting
 * is cheap enough to do for every key.
 */
export async function withTransferProgress<T>(
  label: string,
  work: (report: (progress: TransferProgress) => void) => Promise<T>,
  terminal: Terminal = process.stderr,
): Promise<T> {
  if (!terminal.isTTY) return work(() => undefined);
  const startedAt = performance.now();
  let nextDrawAt = startedAt;
  try {
    return await work((progress) => {
      const now = performance.now();
      if (now < nextDrawAt) return;
      nextDrawAt = now + REDRAW_INTERVAL_MS;
      const line = `${label}: ${describe(progress, now - startedAt)}`;
      // A wrapped line could not be erased.
      terminal.write(CLEAR_LINE + line.slice(0, (terminal.columns || 80) - 1));
    });
  } finally {
    terminal.write(CLEAR_LINE);
  }
}
