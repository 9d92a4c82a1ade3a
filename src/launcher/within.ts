import { RkvError } from '../common/errors.js';

/** Awaits `work`, rejecting with `NOT_READY` at `deadline` (a `performance.now()` time). */
export async function within<T>(work: Promise<T>, deadline: number, why: () => string): Promise<T> {
  let timer: NodeJS.Timeout | undefined;
  const late = new Promise<never>((_, reject) => {
    timer = setTimeout(
      () => reject(new RkvError('NOT_READY', why())),
      Math.max(0, deadline - performance.now()),
    );
  });
  try {
    return await Promise.race([work, late]);
  } finally {
    clearTimeout(timer);
  }
}
