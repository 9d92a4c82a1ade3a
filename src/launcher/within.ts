import { RkvError } from '../common/errors.js';

/** Awaits `work`, rejecting with `NOT_READY` at `deadline` (a `performance.now()` time). */
export async function withDeadline<T>(
  work: Promise<T>,
  deadline: number,
  describeTimeout: () => string,
): Promise<T> {
  let timer: NodeJS.Timeout | undefined;
  const timeout = new Promise<never>((_, reject) => {
    timer = setTimeout(
      () => reject(new RkvError('NOT_READY', describeTimeout())),
      Math.max(0, deadline - performance.now()),
    );
  });
  try {
    return await Promise.race([work, timeout]);
  } finally {
    clearTimeout(timer);
  }
}
