/**
 * The Windows system calls that Node.js lacks, made through Koffi. Call these only on Windows.
 * Offsets and sizes are those of the 64-bit ABI.
 */
import { createRequire } from 'node:module';
import { resolve, toNamespacedPath } from 'node:path';

interface Koffi {
  load(library: string): { func(prototype: string): (...args: unknown[]) => number };
}

function bindFunctions() {
  // The `koffi` package would add an install script and a binary on every other platform too.
  const koffi: Koffi = createRequire(import.meta.url)(`@koromix/koffi-win32-${process.arch}`);
  const kernel = koffi.load('kernel32.dll');
  const security = koffi.load('advapi32.dll');
  const nt = koffi.load('ntdll.dll');
  return {
    lastError: kernel.func('uint GetLastError()'),
    close: kernel.func('int CloseHandle(intptr_t)'),
    free: kernel.func('intptr_t LocalFree(intptr_t)'),
    querySystem: nt.func('uint NtQuerySystemInformation(int, void *, uint, void *)'),
    openProcess: kernel.func('intptr_t OpenProcess(uint, int, uint)'),
    terminate: kernel.func('int TerminateProcess(intptr_t, uint)'),
    createJob: kernel.func('intptr_t CreateJobObjectW(void *, void *)'),
    assignToJob: kernel.func('int AssignProcessToJobObject(intptr_t, intptr_t)'),
    isInJob: kernel.func('int IsProcessInJob(intptr_t, intptr_t, _Out_ int *)'),
    configureJob: kernel.func('int SetInformationJobObject(intptr_t, int, void *, uint)'),
    queryJob: kernel.func('int QueryInformationJobObject(intptr_t, int, void *, uint, void *)'),
    queryToken: security.func('int GetTokenInformation(intptr_t, int, void *, uint, _Out_ uint *)'),
    parseDescriptor: security.func(
      'int ConvertStringSecurityDescriptorToSecurityDescriptorW(str16, uint, _Out_ intptr_t *, void *)',
    ),
    setFileSecurity: security.func('int SetFileSecurityW(str16, uint, intptr_t)'),
  };
}

let functions: ReturnType<typeof bindFunctions> | undefined;
function api() {
  functions ??= bindFunctions();
  return functions;
}

function check(result: number, action: string): number {
  if (result === 0) throw new Error(`cannot ${action}: Windows error ${api().lastError()}`);
  return result;
}

const SYSTEM_PROCESS_INFORMATION = { class: 5, createTimeAt: 32, pidAt: 80 };
const STATUS_INFO_LENGTH_MISMATCH = 0xc000_0004;
/** A FILETIME counts units of 100 ns from this time. */
const FILETIME_EPOCH_MS = Date.UTC(1601, 0);

/** Returns a chain of SYSTEM_PROCESS_INFORMATION entries, or null on failure. */
function readProcessTable(bytes = 1024 * 1024): Buffer | null {
  const table = Buffer.alloc(bytes);
  const status = api().querySystem(SYSTEM_PROCESS_INFORMATION.class, table, bytes, null);
  if (status === STATUS_INFO_LENGTH_MISMATCH) return readProcessTable(2 * bytes);
  return status === 0 ? table : null;
}

/**
 * When a process started, in milliseconds since the epoch, or null if unknown. Unlike
 * `GetProcessTimes`, this also covers services, which often have a recorded PID after a reboot.
 */
export function readCreationTime(pid: number): number | null {
  const { createTimeAt, pidAt } = SYSTEM_PROCESS_INFORMATION;
  for (let entry = readProcessTable(); entry !== null;) {
    if (entry.readUInt32LE(pidAt) === pid)
      return FILETIME_EPOCH_MS + Number(entry.readBigUInt64LE(createTimeAt) / 10_000n);
    const next = entry.readUInt32LE();
    entry = next === 0 ? null : entry.subarray(next);
  }
  return null;
}

const CURRENT_PROCESS_TOKEN = -4;
const TOKEN_USER = { class: 1, bytes: 84, sidAt: 16 };
const SDDL_REVISION = 1;
const DACL_SECURITY_INFORMATION = 4;

/** @see MS-DTYP, section 2.4.2 */
function currentUserSid(): string {
  const user = Buffer.alloc(TOKEN_USER.bytes);
  const result = api().queryToken(CURRENT_PROCESS_TOKEN, TOKEN_USER.class, user, user.length, [0]);
  check(result, 'identify the user');
  const sid = user.subarray(TOKEN_USER.sidAt);
  const parts = Array.from({ length: sid.readUInt8(1) }, (_, i) => sid.readUInt32LE(8 + 4 * i));
  return ['S', sid.readUInt8(0), sid.readUIntBE(2, 6), ...parts].join('-');
}

/**
 * Limits a directory, and what is later created in it, to this user, the system and administrators.
 * Returns false if the user may not change its access control list.
 */
export function restrictToUser(dir: string): boolean {
  const grants = [currentUserSid(), 'SY', 'BA'].map((sid) => `(A;OICI;FA;;;${sid})`).join('');
  const descriptor = [0];
  check(api().parseDescriptor(`D:P${grants}`, SDDL_REVISION, descriptor, null), 'build an ACL');
  const path = toNamespacedPath(resolve(dir));
  const result = api().setFileSecurity(path, DACL_SECURITY_INFORMATION, descriptor[0]);
  api().free(descriptor[0]);
  return result !== 0;
}

const CURRENT_PROCESS = -1;
const JOB_PROCESS_LIST = { class: 3, bytes: 65_536, countAt: 4, pidsAt: 8 };
const JOB_LIMITS = { class: 9, bytes: 144, flagsAt: 16 };
const KILL_ON_JOB_CLOSE = 0x2000;
const PROCESS_TERMINATE = 0x1;
const PROCESS_QUERY_INFORMATION = 0x400;

/**
 * Holds every process that this one starts from now on, and their descendants. Windows kills them
 * when this process ends. libuv's own job object lets grandchildren escape.
 */
export class JobObject {
  readonly #handle = check(api().createJob(null, null), 'create a job object');

  constructor() {
    this.#setLimits(KILL_ON_JOB_CLOSE);
    // A child that is assigned after its start may already have children of its own.
    check(api().assignToJob(this.#handle, CURRENT_PROCESS), 'join a job object');
  }

  /** The IDs of the job's processes, except this one. */
  members(): number[] {
    const { bytes, countAt, pidsAt } = JOB_PROCESS_LIST;
    const list = Buffer.alloc(bytes);
    check(api().queryJob(this.#handle, JOB_PROCESS_LIST.class, list, bytes, null), 'list a job');
    const length = list.readUInt32LE(countAt);
    const pids = Array.from({ length }, (_, i) => list.readUInt32LE(pidsAt + 8 * i));
    return pids.filter((pid) => pid !== process.pid);
  }

  killMembers(): void {
    for (const pid of this.members()) {
      const member = api().openProcess(PROCESS_TERMINATE | PROCESS_QUERY_INFORMATION, 0, pid);
      if (member === 0) continue;
      // The PID may have been reused since it was listed.
      const isMember = [0];
      if (api().isInJob(member, this.#handle, isMember) && isMember[0]) api().terminate(member, 1);
      api().close(member);
    }
  }

  /** Lets the remaining members outlive this process. */
  release(): void {
    this.#setLimits(0);
  }

  #setLimits(flags: number): void {
    const limits = Buffer.alloc(JOB_LIMITS.bytes);
    limits.writeUInt32LE(flags, JOB_LIMITS.flagsAt);
    const result = api().configureJob(this.#handle, JOB_LIMITS.class, limits, limits.length);
    check(result, 'configure a job object');
  }
}
