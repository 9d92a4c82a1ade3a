/** Records and parses a node's file system calls. Times are Unix milliseconds. */
import { execFile } from 'node:child_process';
import { readFile } from 'node:fs/promises';
import { promisify } from 'node:util';
import { skipUnlessCi } from '../support/dependencies.js';

const run = promisify(execFile);
const CALLS = 'openat,pwrite64,write,fdatasync,fsync,ftruncate,rename,unlink';

export interface SystemCall {
  readonly call: string;
  /** The affected file; for a rename, the new name. */
  readonly path: string;
  /** The arguments and result as printed by strace. */
  readonly text: string;
  readonly began: number;
  readonly ended: number;
  /** True if the descriptor was opened with O_SYNC or O_DSYNC. */
  readonly synced: boolean;
}

/** Returns null if strace works here. */
export function straceUnavailableReason(): Promise<string | null> {
  return run('strace', ['-f', '-o', '/dev/null', 'true']).then(
    () => null,
    (error: Error) => skipUnlessCi(`strace cannot trace here: ${error.message.split('\n')[0]}`),
  );
}

/** The command prefix that traces a program into `file`. */
export const straceCommand = (file: string): readonly string[] => [
  ...['strace', '-f', '-ttt', '-T', '-y', '-s', '512', '-e', `trace=${CALLS}`],
  ...['-e', 'signal=none', '-o', file],
];

/** Disables io_uring, which strace cannot see, and the respawn wrapper. */
export const TRACED_ENV = { UV_USE_IO_URING: '0', UV_THREADPOOL_SIZE: '16' };

/** Returns the PID of the traced node. */
export async function tracedPid(tracer: number): Promise<number> {
  const children = await readFile(`/proc/${tracer}/task/${tracer}/children`, 'utf8');
  return Number(children.trim().split(' ')[0]);
}

const COMPLETE = /^(\d+) +([\d.]+) (\w+)\((.*) <([\d.]+)>$/s;
const UNFINISHED = /^(\d+) +([\d.]+) (\w+)\((.*) <unfinished \.\.\.>$/s;
const RESUMED = /^(\d+) +[\d.]+ <\.\.\. (\w+) resumed>(.*) <([\d.]+)>$/s;

function pathOf(call: string, text: string): string {
  const names = [...text.matchAll(/"([^"]*)"/g)].map(([, name]) => name ?? '');
  if (call === 'rename') return names[1] ?? '';
  if (call === 'unlink') return names[0] ?? '';
  if (call === 'openat') return names[0] ?? '';
  return /^\d+<([^>]*)>/.exec(text)?.[1] ?? '';
}

/** Returns the successful calls in completion order. */
export async function parseTrace(file: string): Promise<readonly SystemCall[]> {
  const open = new Map<string, { readonly at: number; readonly text: string }>();
  const ended: Omit<SystemCall, 'synced'>[] = [];
  const add = (call: string, text: string, at: number, took: number): void => {
    const began = at * 1000;
    ended.push({ call, path: pathOf(call, text), text, began, ended: began + took * 1000 });
  };
  for (const line of (await readFile(file, 'latin1')).split('\n')) {
    const [, pid = '', at = '', call = '', text = '', took] = COMPLETE.exec(line) ?? [];
    if (took !== undefined) add(call, text, Number(at), Number(took));
    const begun = UNFINISHED.exec(line);
    if (begun !== null) {
      open.set(begun[1] ?? '', { at: Number(begun[2]), text: begun[4] ?? '' });
    }
    const resumed = RESUMED.exec(line);
    const before = open.get(resumed?.[1] ?? pid);
    if (resumed === null || before === undefined) continue;
    open.delete(resumed[1] ?? '');
    add(resumed[2] ?? '', before.text + resumed[3], before.at, Number(resumed[4]));
  }
  ended.sort((a, b) => a.ended - b.ended);
  return withSyncs(ended.filter(({ text }) => !/= -1 E/.test(text)));
}

function withSyncs(calls: readonly Omit<SystemCall, 'synced'>[]): readonly SystemCall[] {
  const synced = new Map<string, boolean>();
  return calls.map((syscall) => {
    const opened = syscall.call === 'openat' ? /= (\d+)</.exec(syscall.text)?.[1] : undefined;
    if (opened !== undefined) synced.set(opened, /O_D?SYNC/.test(syscall.text));
    const [descriptor = ''] = /^\d+/.exec(syscall.text) ?? [];
    return { ...syscall, synced: synced.get(descriptor) === true };
  });
}

/** Returns when a write became durable, or null if it was never synced. */
export function durableAt(calls: readonly SystemCall[], write: SystemCall): number | null {
  if (write.synced) return write.ended;
  const sync = calls.find(
    ({ call, path, began }) =>
      path === write.path && began >= write.ended && /^f(data)?sync$/.test(call),
  );
  return sync?.ended ?? null;
}
