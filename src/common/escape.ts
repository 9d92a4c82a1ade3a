/** Makes users' text safe to show on a terminal, where it could move the cursor or reorder a line. */
import { isUtf8 } from 'node:buffer';
import { asBuffer } from './bytes.js';

/**
 * C0 and C1 controls, line separators, and invisible format characters, which include the
 * bidirectional controls. The two joiners stay, because emoji and Persian text need them.
 */
const UNSAFE = /(?![\u200c\u200d])[\p{Cc}\p{Cf}\p{Zl}\p{Zp}]/gu;

export interface EscapeOptions {
  /** Keeps line feeds and tabs, for text that is not one field of a line. */
  readonly keepLayout?: boolean;
  /** Also escapes backslashes, so that different inputs never look alike. */
  readonly backslashes?: boolean;
}

const toHex = (bytes: Buffer): string => bytes.toString('hex').replace(/../g, '\\x$&');

/** Writes the UTF-8 bytes of each unsafe character as `\xNN`. */
export function escapeText(text: string, { keepLayout, backslashes }: EscapeOptions = {}): string {
  return (backslashes ? text.replaceAll('\\', '\\x5c') : text).replace(UNSAFE, (char) =>
    keepLayout && (char === '\n' || char === '\t') ? char : toHex(Buffer.from(char)),
  );
}

/** Like `escapeText`. If the bytes are not UTF-8, all that are not ASCII appear as `\xNN` too. */
export function escapeBytes(bytes: Uint8Array, options: EscapeOptions = {}): string {
  const buffer = asBuffer(bytes);
  if (isUtf8(buffer)) return escapeText(buffer.toString(), options);
  return buffer
    .toString('latin1')
    .replace(/([\x80-\xff]+)|[^\x80-\xff]+/g, (run, high) =>
      high === undefined ? escapeText(run, options) : toHex(Buffer.from(run, 'latin1')),
    );
}

/** Writes the unsafe characters that `JSON.stringify` leaves as `\uNNNN`. The value stays the same. */
export const escapeJson = (json: string): string =>
  json.replace(UNSAFE, (char) =>
    char === '\n'
      ? char
      : char.replace(/./gs, (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`),
  );
