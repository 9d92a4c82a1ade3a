/** The lines that `rkv shell` remembers between runs. */
import { appendFile, mkdir, writeFile } from 'node:fs/promises';
import { dirname } from 'node:path';
import { readText } from '../../common/user-file.js';
import { redact } from '../redact.js';
import { isKnownCommand } from './completion.js';

export const HISTORY_LINES = 1000;
const MAX_LINE_LENGTH = 4096;
const FILE_LIMIT = { of: 'the history', maxBytes: 64 * 1024 * 1024 };
const PRIVATE = { mode: 0o600 };

/**
 * No data command takes a password. So keeping only those leaves out AUTH and ACL SETUSER, also if they
 * are mistyped, and a password that was pasted on its own. A leading space hides a line, as in Bash.
 */
export const isWorthSaving = (line: string): boolean =>
  line.length <= MAX_LINE_LENGTH &&
  !line.startsWith(' ') &&
  isKnownCommand(line) &&
  redact(line) === line;

/** Returns the newest line first. The shell works without a history, so this never fails. */
export async function loadHistory(path: string): Promise<string[]> {
  try {
    const lines = (await readText(path, FILE_LIMIT)).split(/\r?\n/).filter(Boolean);
    const kept = lines.slice(-HISTORY_LINES);
    if (lines.length > 2 * HISTORY_LINES) await writeFile(path, `${kept.join('\n')}\n`, PRIVATE);
    return kept.reverse();
  } catch {
    return [];
  }
}

/** Appends, so that several shells can share the file. */
export async function saveLine(path: string, line: string): Promise<void> {
  await mkdir(dirname(path), { recursive: true, mode: 0o700 });
  await appendFile(path, `${line}\n`, PRIVATE);
}
