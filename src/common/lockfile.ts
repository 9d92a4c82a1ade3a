/**
 * A lock file that becomes stale when its process dies (Node has no flock). It identifies the
 * holder by PID and start time, so PID reuse is detected.
 *
 * Acquisition is race-free:
 * 1. Write the new holder's identity to a temporary file.
 * 2. `link` it to the lock path, which fails if a lock exists.
 * 3. If the existing lock is stale, acquire `LOCK.break` with this same algorithm.
 * 4. Holding that, read the lock again and, if it is unchanged, replace it with `rename`.
 *
 * Only one process can therefore break a stale lock. A crash in between leaves a stale
 * `LOCK.break`, which is broken in the same way.
 */
import { randomUUID } from 'node:crypto';
import { readFileSync, readlinkSync } from 'node:fs';
import { link, readFile, rename, rm, writeFile } from 'node:fs/promises';
import { hostname } from 'node:os';

/** Distinguishes a process from a later one with the same PID. */
export interface ProcessMark {
  readonly pid: number;
  /** Start time in kernel ticks since boot, or null if unavailable. */
  readonly startTicks: number | null;
  /** The kernel's boot ID, or null if unavailable. */
  readonly machineBoot: string | null;
  /** Host name, if known. A PID is meaningless on another host. */
  readonly host?: string;
  /** Distinguishes containers on the same host. */
  readonly pidNamespace?: string;
}

/** `unseen`: the process belongs to another container or host, so its state is unknown. */
export type Life = 'alive' | 'gone' | 'unseen';

export interface LockHeld {
  /** Removes the lock if it is still ours. */
  release(): Promise<void>;
}

export type LockResult =
  | { readonly kind: 'held'; readonly lock: LockHeld }
  | { readonly kind: 'in-use'; readonly holder: ProcessMark };

/** Each crash while breaking a stale lock adds one `.break` level. */
const MAX_LEVELS = 4;
/** An attempt is retried only if another process released or replaced the lock during it. */
const MAX_ROUNDS = 100;

function readText(path: string): string | null {
  try {
    return readFileSync(path, 'latin1');
  } catch {
    return null;
  }
}

/** Reads a process's state and start time. Returns null if the process or /proc does not exist. */
function readStat(pid: number): { state: string; startTicks: number } | null {
  const text = readText(`/proc/${pid}/stat`);
  if (text === null) return null;
  // The parenthesized command name may itself contain parentheses and spaces.
  const fields = text.slice(text.lastIndexOf(')') + 2).split(' ');
  const startTicks = Number(fields[19]);
  return Number.isFinite(startTicks) ? { state: fields[0] ?? '', startTicks } : null;
}

const bootOfMachine = (): string | null =>
  readText('/proc/sys/kernel/random/boot_id')?.trim() ?? null;

function pidNamespace(): string | null {
  try {
    return readlinkSync('/proc/self/ns/pid');
  } catch {
    return null;
  }
}

/** Returns the identity of a running process. */
export function markOf(pid: number): ProcessMark {
  const startTicks = readStat(pid)?.startTicks ?? null;
  const namespace = pidNamespace();
  return {
    pid,
    startTicks,
    machineBoot: bootOfMachine(),
    host: hostname(),
    ...(namespace === null ? {} : { pidNamespace: namespace }),
  };
}

/** Whether the process would be visible to this one if it were running. */
function isFromHere({ machineBoot, host, pidNamespace: namespace }: ProcessMark): boolean {
  // A different boot ID with the same host name means this host has rebooted. Host names can
  // change, so they are used only in this case.
  if (machineBoot !== bootOfMachine()) return host === undefined || host === hostname();
  return namespace === undefined || namespace === (pidNamespace() ?? namespace);
}

export function lifeOf(mark: ProcessMark): Life {
  if (!isFromHere(mark)) return 'unseen';
  return runsHere(mark) ? 'alive' : 'gone';
}

/** Whether the process is known to be running. */
export const isAlive = (mark: ProcessMark): boolean => lifeOf(mark) === 'alive';

/** Without /proc, falls back to checking only the PID. */
function runsHere(mark: ProcessMark): boolean {
  const boot = bootOfMachine();
  if (boot !== null) {
    if (mark.machineBoot !== boot) return false;
    const stat = readStat(mark.pid);
    if (stat === null || stat.state === 'Z' || stat.state === 'X') return false;
    return mark.startTicks === null || stat.startTicks === mark.startTicks;
  }
  try {
    process.kill(mark.pid, 0);
    return true;
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'EPERM';
  }
}

export function parseMark(value: unknown): ProcessMark | null {
  if (typeof value !== 'object' || value === null) return null;
  const { pid, startTicks, machineBoot, ...rest } = value as Record<string, unknown>;
  if (!Number.isSafeInteger(pid) || (pid as number) < 1) return null;
  return {
    pid: pid as number,
    startTicks: typeof startTicks === 'number' ? startTicks : null,
    machineBoot: typeof machineBoot === 'string' ? machineBoot : null,
    ...(typeof rest.host === 'string' ? { host: rest.host } : {}),
    ...(typeof rest.pidNamespace === 'string' ? { pidNamespace: rest.pidNamespace } : {}),
  };
}

function parseHolder(text: string): ProcessMark | null {
  try {
    return parseMark(JSON.parse(text));
  } catch {
    return null;
  }
}

/** Decides whether the process named in a lock file still holds the lock. */
type IsHeld = (holder: ProcessMark) => boolean;

/** Returns the current holder of the lock at `path`, or null, without acquiring it. */
export async function lockHolder(
  path: string,
  isHeld: IsHeld = isAlive,
): Promise<ProcessMark | null> {
  const text = await readOrNull(path);
  const holder = text === null ? null : parseHolder(text);
  return holder !== null && isHeld(holder) ? holder : null;
}

/**
 * Acquires the lock at `path`, or returns its holder. Rejects on file system errors.
 *
 * By default a holder in another container or host counts as dead, so that a recreated container
 * starts unattended. The guarded resource therefore also needs a kernel lock.
 */
export async function takeLock(
  path: string,
  isHeld: IsHeld = isAlive,
  level = 0,
): Promise<LockResult> {
  const mine = `${JSON.stringify({ ...markOf(process.pid), nonce: randomUUID() })}\n`;
  const draft = `${path}.${hostname()}.${process.pid}.${randomUUID().slice(0, 8)}`;
  try {
    await writeFile(draft, mine, { mode: 0o600, flag: 'wx' });
    for (let round = 0; round < MAX_ROUNDS; round += 1) {
      const outcome = await tryLock({ path, draft, mine, isHeld, level });
      if (outcome !== null) return outcome;
    }
    throw new Error(
      `Cannot lock ${path}: other processes keep acquiring and releasing it. Stop them and ` +
        'retry.',
    );
  } finally {
    await rm(draft, { force: true });
  }
}

interface Attempt {
  readonly path: string;
  readonly draft: string;
  readonly mine: string;
  readonly isHeld: IsHeld;
  readonly level: number;
}

/** Returns null if the lock changed concurrently and the attempt should be retried. */
async function tryLock(attempt: Attempt): Promise<LockResult | null> {
  const { path, draft, mine, isHeld, level } = attempt;
  const done = await link(draft, path).then(
    () => true,
    (error: NodeJS.ErrnoException) => {
      if (error.code === 'EEXIST') return false;
      throw error;
    },
  );
  const held: LockResult = { kind: 'held', lock: { release: () => release(path, mine) } };
  if (done) return held;

  const theirs = await readOrNull(path);
  if (theirs === null) return null;
  // `link` only publishes complete files, so an unparsable lock has no live holder.
  const holder = parseHolder(theirs);
  if (holder !== null && isHeld(holder)) return { kind: 'in-use', holder };
  if (level >= MAX_LEVELS)
    throw new Error(
      `Cannot lock ${path}: too many crashed starts left stale lock files. Remove the file and ` +
        'retry.',
    );

  const right = await takeLock(`${path}.break`, isHeld, level + 1);
  if (right.kind === 'in-use') return right;
  try {
    if ((await readOrNull(path)) !== theirs) return null;
    await rename(draft, path);
    return held;
  } finally {
    await right.lock.release();
  }
}

const readOrNull = (path: string): Promise<string | null> =>
  readFile(path, 'utf8').catch((error: NodeJS.ErrnoException) => {
    if (error.code === 'ENOENT') return null;
    throw error;
  });

async function release(path: string, mine: string): Promise<void> {
  if ((await readOrNull(path)) === mine) await rm(path, { force: true });
}
