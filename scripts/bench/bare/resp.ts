/** The subset of RESP that redis-benchmark needs for SET and GET. */
import type { Socket } from 'node:net';
import { readMessages } from './sockets.js';

export interface Store {
  set(key: string, value: Buffer, request: Buffer, done: () => void): void;
  get(key: string, done: (value: Buffer | undefined) => void): void;
}

const LINE_FEED = 10;
const DIGIT_ZERO = 48;

/** Parses a `*N` or `$N` line. Returns null if it is incomplete. */
function parseLength(bytes: Buffer, offset: number): { value: number; end: number } | null {
  const lineFeed = bytes.indexOf(LINE_FEED, offset);
  if (lineFeed < 0) return null;
  let value = 0;
  for (let i = offset + 1; i < lineFeed - 1; i++) value = value * 10 + bytes[i]! - DIGIT_ZERO;
  return { value, end: lineFeed + 1 };
}

function parseRequest(bytes: Buffer, offset: number): { args: Buffer[]; end: number } | null {
  const count = parseLength(bytes, offset);
  if (count === null) return null;
  const args: Buffer[] = [];
  let { end } = count;
  while (args.length < count.value) {
    const size = parseLength(bytes, end);
    if (size === null) return null;
    end = size.end + size.value + 2;
    if (end > bytes.length) return null;
    args.push(bytes.subarray(size.end, end - 2));
  }
  return { args, end };
}

export function serveResp(socket: Socket, store: Store): void {
  /** In request order. `text` is null until the request completes. */
  const replies: { text: string | null }[] = [];
  let flushScheduled = false;
  const flush = () => {
    flushScheduled = false;
    let text = '';
    while (replies[0]?.text) text += replies.shift()!.text;
    if (text !== '') socket.write(text, 'latin1');
  };
  const execute = ([name, key, value]: Buffer[], request: Buffer) => {
    const slot: { text: string | null } = { text: null };
    replies.push(slot);
    const reply = (text: string) => {
      slot.text = text;
      if (!flushScheduled) setImmediate(flush);
      flushScheduled = true;
    };
    const command = name!.toString('latin1').toUpperCase();
    if (command === 'SET') {
      store.set(key!.toString('latin1'), value!, request, () => reply('+OK\r\n'));
    } else if (command === 'GET') {
      store.get(key!.toString('latin1'), (found) => {
        reply(found ? `$${found.length}\r\n${found.toString('latin1')}\r\n` : '$-1\r\n');
      });
    } else {
      reply('*0\r\n');
    }
  };
  readMessages(socket, (bytes, offset) => {
    const request = parseRequest(bytes, offset);
    if (request === null) return 0;
    execute(request.args, bytes.subarray(offset, request.end));
    return request.end - offset;
  });
}
