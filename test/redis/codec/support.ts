/** Helpers for feeding the request parser in chunks. */
import { type RequestLimits, RequestParser } from '../../../src/redis/codec/request-parser.js';

export interface Outcome {
  /** Arguments as latin1 strings. */
  readonly commands: string[][];
  readonly error: string | null;
}

/** Drains all complete commands. */
export function parseAll(parser: RequestParser): string[][] {
  const commands: string[][] = [];
  while (parser.next()) {
    const { command } = parser;
    commands.push(Array.from({ length: command.argc }, (_, i) => command.latin1(i)));
  }
  return commands;
}

export function parseChunks(
  chunks: readonly Uint8Array[],
  limits = DEFAULT_REQUEST_LIMITS,
): Outcome {
  const parser = new RequestParser(limits);
  const commands: string[][] = [];
  for (const chunk of chunks) {
    parser.push(chunk);
    commands.push(...parseAll(parser));
  }
  return { commands, error: parser.error };
}

/** Splits at the given offsets, modulo the length. */
export function splitAt(bytes: Buffer, cuts: readonly number[]): Buffer[] {
  const offsets = cuts.map((cut) => cut % (bytes.length + 1)).sort((a, b) => a - b);
  const chunks: Buffer[] = [];
  let from = 0;
  for (const offset of [...offsets, bytes.length]) {
    if (offset > from) chunks.push(bytes.subarray(from, offset));
    from = offset;
  }
  return chunks;
}

/** Splits into separately allocated chunks of `size` bytes, as a socket would. */
export function splitEvery(bytes: Uint8Array, size: number): Buffer[] {
  const chunks: Buffer[] = [];
  for (let at = 0; at < bytes.length; at += size) {
    chunks.push(Buffer.from(bytes.subarray(at, at + size)));
  }
  return chunks;
}

/** Proxies a buffer and reports how many bytes each access reads. */
export function countReads(bytes: Buffer, onRead: (count: number) => void): Buffer {
  return new Proxy(bytes, {
    get(target, property) {
      if (typeof property === 'string' && /^\d+$/.test(property)) {
        onRead(1);
        return target[Number(property)];
      }
      if (property === 'indexOf') {
        return (wanted: number, from: number) => {
          const found = target.indexOf(wanted, from);
          onRead((found < 0 ? target.length : found + 1) - from);
          return found;
        };
      }
      const member: unknown = Reflect.get(target, property, target);
      return typeof member === 'function' ? member.bind(target) : member;
    },
  });
}

export const DEFAULT_REQUEST_LIMITS: RequestLimits = {
  maxInlineBytes: 64 * 1024,
  maxArguments: 1024 * 1024,
  maxBulkBytes: 64 * 1024 * 1024,
  maxRequestBytes: 128 * 1024 * 1024,
};
