/**
 * Keyspace notifications: the `notify-keyspace-events` setting, as a bit mask with one bit per letter,
 * and the names of their channels.
 *
 * @see https://redis.io/docs/latest/develop/pubsub/keyspace-notifications/
 */
import { asBuffer } from '../common/bytes.js';

/** The event classes that `A` stands for. */
const ALL_CLASSES = 'g$lshzxetd';
/** In bit order. */
const LETTERS = `${ALL_CLASSES}nKEm`;

export const eventFlag = (letter: string): number => 1 << LETTERS.indexOf(letter);

/** Returns null if the text has an unknown letter. */
export function parseEventFlags(text: string): number | null {
  let flags = 0;
  for (const letter of text) {
    if (letter === 'A') flags |= (1 << ALL_CLASSES.length) - 1;
    else if (LETTERS.includes(letter)) flags |= eventFlag(letter);
    else return null;
  }
  return flags;
}

export const formatEventFlags = (flags: number): string =>
  [...LETTERS]
    .filter((letter) => flags & eventFlag(letter))
    .join('')
    .replace(ALL_CLASSES, 'A');

const UNDERSCORE = 0x5f;
const CHANNEL_PREFIX = /^__key(space|event)@\d+__:/;
const MAX_PREFIX_BYTES = 32;

/** Returns the key that a message on this channel names, or null if it is no keyspace notification. */
export function notifiedKey(channel: Uint8Array, payload: Uint8Array): Uint8Array | null {
  if (channel[0] !== UNDERSCORE) return null;
  const match = CHANNEL_PREFIX.exec(asBuffer(channel).toString('latin1', 0, MAX_PREFIX_BYTES));
  if (match === null) return null;
  return match[1] === 'space' ? channel.subarray(match[0].length) : payload;
}
