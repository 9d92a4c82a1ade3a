/** Time slicing for passes over blocks, whose reads may or may not be asynchronous. */

import { type Clock, yieldToEventLoop } from '../../../../common/clock.js';
import { TimeSlice } from '../../../../common/steps.js';

/** Awaited between blocks, so that a long pass shares the event loop. It may throw to end the pass. */
export type Checkpoint = () => Promise<void> | undefined;

/** Pauses whenever `sliceMs` have passed. */
export function timeSliced(
  clock: Clock,
  sliceMs: number,
  pause = () => yieldToEventLoop(clock),
): Checkpoint {
  const slice = new TimeSlice(clock, sliceMs);
  return () => (slice.isSpent ? pause().then(() => slice.restart()) : undefined);
}
