/** Converts between byte strings and the text that the API, URLs and forms use for them. */

export type Bytes = Uint8Array<ArrayBuffer>;

const UTF8 = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });
const hex = (byte: number): string => byte.toString(16).padStart(2, '0');

export const fromText = (text: string): Bytes => Uint8Array.from(new TextEncoder().encode(text));
export function fromLatin1(text: string): Bytes {
  const bytes = new Uint8Array(text.length);
  for (let i = 0; i < text.length; i++) bytes[i] = text.charCodeAt(i);
  return bytes;
}
export const toLatin1 = (bytes: Bytes): string =>
  Array.from(bytes, (byte) => String.fromCharCode(byte)).join('');
export const fromBase64 = (text: string): Bytes => fromLatin1(atob(text));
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

/** Keeps the characters that read well in an address. */
export const toAddress = (bytes: Bytes): string =>
  toLatin1(bytes).replace(/[^\w:.@-]/g, (char) => `%${hex(char.charCodeAt(0))}`);

/** Unlike `decodeURIComponent`, accepts any bytes. */
export const fromAddress = (text: string): Bytes =>
  fromLatin1(
    toLatin1(fromText(text)).replace(/%([0-9a-f]{2})/gi, (_, digits: string) =>
      String.fromCharCode(Number.parseInt(digits, 16)),
    ),
  );

function decode(bytes: Bytes): string | null {
  try {
    return UTF8.decode(bytes);
  } catch {
    return null;
  }
}

/** Returns null unless the bytes survive a text area, which for example drops carriage returns. */
export function toText(bytes: Bytes): string | null {
  const text = decode(bytes);
  return text === null || /[^\P{Cc}\t\n]/u.test(text) ? null : text;
}

const escapeAll = (bytes: Bytes): string => Array.from(bytes, (byte) => `\\x${hex(byte)}`).join('');

/** Shows invisible characters as `\xNN`. If the bytes are not UTF-8, also all that are not ASCII. */
export function toDisplay(bytes: Bytes): string {
  if (bytes.length === 0) return '(empty)';
  return (
    decode(bytes)?.replace(/(?![\t\n\u200c\u200d])[\p{Cc}\p{Cf}]/gu, (char) =>
      escapeAll(fromText(char)),
    ) ?? toLatin1(bytes).replace(/[^ -~]+/g, (run) => escapeAll(fromLatin1(run)))
  );
}
