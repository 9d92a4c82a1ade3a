/**
 * Limits concurrent store reads, so that scans cannot starve WAL syncs and flushes of thread pool
 * threads. Excess reads wait in FIFO order; callers must bound the queue.
 */
export interface ReadSlots {
  run<T>(read: () => Promise<T>): Promise<T>;
}

export function createReadSlots(slots: number): ReadSlots {
  if (!(slots >= 1)) throw new RangeError(`read slots must be at least 1, not ${slots}`);
  const waiting: (() => void)[] = [];
  let free = slots;

  const release = (): void => {
    const next = waiting.shift();
    if (next) next();
    else free++;
  };

  return {
    async run(read) {
      if (free > 0) free--;
      else await new Promise<void>((resolve) => waiting.push(resolve));
      try {
        return await read();
      } finally {
        release();
      }
    },
  };
}
