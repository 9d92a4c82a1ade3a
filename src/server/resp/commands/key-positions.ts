/** Keys of the commands that have one, behind the name, and what is done with its value. */
import type { KeyPositions } from './row.js';

export const ONE_KEY = { first: 1, last: 1, step: 1 } as const;

/** The answer tells the value, or is made from it. */
export const READ: KeyPositions = { ...ONE_KEY, flags: ['RO', 'ACCESS'] };
/** The answer tells of the key, its kind or its size, and nothing of the value. */
export const LOOK: KeyPositions = { ...ONE_KEY, flags: ['RO'] };
/** The value changes, and the answer tells nothing of it. */
export const UPDATE: KeyPositions = { ...ONE_KEY, flags: ['RW', 'UPDATE'] };
export const READ_AND_UPDATE: KeyPositions = { ...ONE_KEY, flags: ['RW', 'ACCESS', 'UPDATE'] };
/** What the value was does not matter. */
export const OVERWRITE: KeyPositions = { ...ONE_KEY, flags: ['OW', 'UPDATE'] };
