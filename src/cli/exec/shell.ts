/** The interactive prompt of `rkv shell`. */
import { createInterface, type Interface } from 'node:readline';
import { styleText } from 'node:util';
import type { Reply } from '../../api/reply.js';
import { toRkvError } from '../../common/errors.js';
import { printToStderr, writeText } from '../output.js';
import { errorObject } from '../report-error.js';
import { complete, helpFor, hintFor } from './completion.js';
import { HISTORY_LINES, isWorthSaving, loadHistory, saveLine } from './history.js';
import { isConnectionCommand } from './lookup.js';
import type { Session, Step } from './session.js';

const CLEAR_TO_END = '\x1b[K';
const MAY_HAVE_RUN = '(canceled; if that came too late, the command still takes effect)';

export interface ShellOptions {
  readonly session: Session;
  readonly historyFile: string;
  readonly print: (step: Step, reply: Reply) => Promise<void>;
}

export async function runShell(options: ShellOptions): Promise<void> {
  await new Shell(options, await loadHistory(options.historyFile)).run();
}

class Shell {
  readonly #options: ShellOptions;
  readonly #readline: Interface;
  /** Lines that were pasted or typed while a command ran. */
  readonly #lines: string[] = [];
  #onInput: () => void = () => undefined;
  #isClosed = false;
  #canSave = true;
  /** Set while a command runs. */
  #running: AbortController | null = null;
  #hasHint = false;

  constructor(options: ShellOptions, history: string[]) {
    this.#options = options;
    this.#readline = createInterface({
      input: process.stdin,
      output: process.stdout,
      completer: complete,
      history,
      historySize: HISTORY_LINES,
    });
    this.#readline.on('line', (line) => {
      this.#lines.push(line);
      this.#onInput();
    });
    this.#readline.on('close', () => {
      this.#isClosed = true;
      this.#onInput();
    });
    this.#readline.on('SIGINT', () => this.#cancel());
    // The arrow keys recall a mistyped command, but not AUTH or ACL SETUSER.
    this.#readline.on('history', (lines) => {
      if (isConnectionCommand(/\S+/.exec(lines[0] ?? '')?.[0] ?? '') && !isWorthSaving(lines[0]!))
        lines.shift();
    });
    process.stdin.prependListener('keypress', () => this.#eraseHint());
    process.stdin.on('keypress', () => this.#drawHint());
  }

  async run(): Promise<void> {
    const { session } = this.#options;
    try {
      while (!session.hasQuit) {
        const line = await this.#nextLine();
        if (line === undefined) break;
        this.#running = new AbortController();
        await Promise.all([this.#save(line), this.#runLine(line, this.#running.signal)]);
        this.#running = null;
      }
    } finally {
      this.#readline.close();
    }
    if (session.isInMulti) printToStderr('the open transaction was not run');
  }

  /** Returns undefined after Ctrl-D. */
  async #nextLine(): Promise<string | undefined> {
    if (this.#lines.length === 0 && !this.#isClosed) {
      const { database, isInMulti } = this.#options.session;
      this.#readline.setPrompt(
        `rkv${database === 0 ? '' : `[${database}]`}${isInMulti ? '(multi)' : ''}> `,
      );
      this.#readline.prompt(true);
      await new Promise<void>((resolve) => {
        this.#onInput = resolve;
      });
      if (this.#lines.length === 0) await writeText('\n');
    }
    return this.#lines.shift();
  }

  async #runLine(line: string, signal: AbortSignal): Promise<void> {
    const { session, print } = this.#options;
    const [first, ...words] = line.trim().split(/\s+/);
    if (first?.toLowerCase() === 'help') return writeText(`${helpFor(words)}\n`);
    const step = session.parse(line);
    if (step === null) return;
    try {
      const reply = await session.run(step, { signal });
      if (!session.hasQuit) await print(step, reply);
    } catch (thrown) {
      const { code, message, hint } = errorObject(toRkvError(thrown)).error;
      if (code === 'CANCELLED') printToStderr('(canceled)');
      else if (code === 'OUTCOME_UNKNOWN' && signal.aborted) printToStderr(MAY_HAVE_RUN);
      else printToStderr(`(error) ${message}${hint === null ? '' : ` (try: ${hint})`}`);
    }
  }

  async #save(line: string): Promise<void> {
    if (!this.#canSave || !isWorthSaving(line)) return;
    await saveLine(this.#options.historyFile, line).catch((error: Error) => {
      this.#canSave = false;
      printToStderr(`warning: the history cannot be saved: ${error.message}`);
    });
  }

  /** Ctrl-C cancels the running command, the lines that wait for it, and what is being typed. */
  #cancel(): void {
    this.#lines.length = 0;
    this.#running?.abort();
    this.#readline.write(null, { ctrl: true, name: 'e' });
    this.#readline.write(null, { ctrl: true, name: 'u' });
  }

  /** Readline does not know of the hint, so it must stay within the row, to the right of the cursor. */
  #drawHint(): void {
    const { line, cursor } = this.#readline;
    if (this.#running !== null || this.#isClosed || cursor < line.length) return;
    const room = process.stdout.columns - this.#readline.getCursorPos().cols - 1;
    const hint = hintFor(line).slice(0, Math.max(0, room));
    if (hint === '' || process.env.TERM === 'dumb') return;
    process.stdout.write(`${styleText('dim', hint)}\x1b[${hint.length}D`);
    this.#hasHint = true;
  }

  #eraseHint(): void {
    if (this.#hasHint) process.stdout.write(CLEAR_TO_END);
    this.#hasHint = false;
  }
}
