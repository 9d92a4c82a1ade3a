/** Key positions and access flags of single-key commands. */
import type { KeyPositions } from './spec.js';

export const ONE_KEY = { first: 1, last: 1, step: 1 } as const;

/** The reply contains or is derived from the value. */
export const READ: KeyPositions = { ...ONE_KEY, flags: ['RO', 'ACCESS'] };
/** The reply reveals only metadata, such as existence, type or size. */
export const READ_METADATA: KeyPositions = { ...ONE_KEY, flags: ['RO'] };
/** Modifies the value without returning it. */
export const UPDATE: KeyPositions = { ...ONE_KEY, flags: ['RW', 'UPDATE'] };
export const READ_AND_UPDATE: KeyPositions = { ...ONE_KEY, flags: ['RW', 'ACCESS', 'UPDATE'] };
/** Replaces the value without reading it. */
export const OVERWRITE: KeyPositions = { ...ONE_KEY, flags: ['OW', 'UPDATE'] };
