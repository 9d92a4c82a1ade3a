/**
 * Encodes keys and values for the shell. UTF-8 passes through unchanged; binary data is hex on
 * input (`--hex`) and base64 in JSON output.
 */

import { asBuffer } from '../common/bytes.js';
import { RkvError } from '../common/errors.js';
import { escapeBytes } from '../common/escape.js';

/** Decodes a command-line argument as UTF-8 or hex. Throws `USAGE` if it is malformed. */
export function parseBytesArg(arg: string, hex: boolean, label: string): Buffer {
  if (!hex) {
    // Node replaces invalid UTF-8 in argv with U+FFFD, so the original bytes are lost.
    if (!arg.includes('\ufffd')) return Buffer.from(arg, 'utf8');
    throw new RkvError('USAGE', `${label} '${arg}' is not valid UTF-8 or contains U+FFFD`, {
      hint: '--hex',
    });
  }
  if (arg.length % 2 !== 0 || !/^[0-9a-fA-F]*$/.test(arg)) {
    throw new RkvError(
      'USAGE',
      `${label} '${arg}' is not valid hex: expected pairs of 0-9 and a-f`,
    );
  }
  return Buffer.from(arg, 'hex');
}

/** How plain-text output shows keys and values. */
export type ByteStyle = 'exact' | 'escaped' | 'hex';

/**
 * Encodes a key or value for plain-text output.
 *
 * @param keepLayout - Whether line feeds and tabs stay, because the value is printed alone.
 */
export function printable(bytes: Uint8Array, style: ByteStyle, keepLayout = false): Buffer {
  if (style === 'exact') return asBuffer(bytes);
  return Buffer.from(
    style === 'hex' ? asBuffer(bytes).toString('hex') : escapeBytes(bytes, { keepLayout }),
  );
}
