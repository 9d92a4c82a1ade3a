/** Converts between byte strings and the text that the API, URLs and forms use for them. */

export type Bytes = Uint8Array<ArrayBuffer>;

const UTF8 = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });
const hex = (byte: number): string => byte.toString(16).padStart(2, '0');

export const fromText = (text: string): Bytes => Uint8Array.from(new TextEncoder().encode(text));
export const fromBase64 = (text: string): Bytes =>
  Uint8Array.from(atob(text), (char) => char.charCodeAt(0));
export const toHex = (bytes: Bytes): string => Array.from(bytes, hex).join(' ');
export const percentEncode = (bytes: Bytes): string =>
  Array.from(bytes, (byte) => `%${hex(byte)}`).join('');

/** Ignores whitespace, and throws on anything but pairs of digits. */
export function fromHex(text: string): Bytes {
  const digits = text.replace(/\s/g, '');
  if (digits.length % 2 !== 0 || /[^0-9a-f]/i.test(digits)) {
    throw new Error('the value must consist of pairs of hexadecimal digits');
  }
  return Uint8Array.from(digits.match(/../g) ?? [], (pair) => Number.parseInt(pair, 16));
}

/** Returns null unless the bytes survive a text area, which for example drops carriage returns. */
export function toText(bytes: Bytes): string | null {
  try {
    const text = UTF8.decode(bytes);
    return /[^\P{Cc}\t\n]/u.test(text) ? null : text;
  } catch {
    return null;
  }
}

/** Returns the text, with `\xNN` escapes if it is binary. */
export function toDisplay(bytes: Bytes): string {
  if (bytes.length === 0) return '(empty)';
  const escapeByte = (byte: number) =>
    byte >= 0x20 && byte < 0x7f ? String.fromCharCode(byte) : `\\x${hex(byte)}`;
  return toText(bytes) ?? Array.from(bytes, escapeByte).join('');
}
