import { Args, Flags } from '@oclif/core';
import { parseBytesArg } from '../src/cli/bytes.js';
import { ClientCommand } from '../src/cli/client-command.js';
import { dataFlags, parseKeyArg } from '../src/cli/data-command.js';
import { runUntilSignal } from '../src/cli/exit.js';
import { writeStdout } from '../src/cli/output.js';
import { takeCommandLine } from '../src/cli/subprocess.js';
import { formatEvent, runForEvent, withValue } from '../src/cli/watch-output.js';
import type { Client } from '../src/client/client.js';
import type { WatchEvent, WatchOptions } from '../src/client/types.js';
import { withResumeToken } from '../src/common/errors.js';

export default class Watch extends ClientCommand<typeof Watch> {
  static override summary = 'Print the changes to a key or prefix as they happen';
  static override description =
    'Prints one event per line, and continues on another node if its own fails. A command after ' +
    '-- runs for one event at a time, with the event as JSON on stdin and in RKV_EVENT_TYPE, ' +
    'RKV_EVENT_KEY, RKV_EVENT_VALUE, RKV_EVENT_VALUE_TYPE, RKV_EVENT_REVISION and ' +
    'RKV_EVENT_TOKEN. If the command fails, the watch exits with its status. It exits with 2 if ' +
    'a variable cannot hold the key or value.';
  static override examples = [
    '<%= config.bin %> watch --prefix config/ --initial -o json',
    '<%= config.bin %> watch deploy/done --initial --limit 1',
    `<%= config.bin %> watch motd -- sh -c 'echo "$RKV_EVENT_VALUE" > motd.txt'`,
  ];

  static override args = {
    key: Args.string({ description: 'The key to watch' }),
    command: Args.string({ description: 'A command to run per event, after --' }),
  };

  static override flags = {
    prefix: Flags.string({ description: "Watch all keys with this prefix; '' matches every key" }),
    initial: Flags.boolean({ description: 'Start with the existing keys (ignored with --resume)' }),
    resume: Flags.string({
      description: 'Continue after the event with this token',
      helpValue: 'TOKEN',
    }),
    progress: Flags.boolean({
      description: 'Include the markers created, synced and progress, which carry fresh tokens',
    }),
    limit: Flags.integer({
      description: 'Exit after this many events, not counting markers',
      min: 1,
    }),
    'no-value': Flags.boolean({
      description: 'Run the command without RKV_EVENT_VALUE, for values of any type and size',
    }),
    hex: dataFlags.hex,
    'allow-empty-key': dataFlags['allow-empty-key'],
  };

  protected override readonly outlastsOutages = true;

  #commandLine: string[] = [];
  /** The token of the last event that was handled successfully. */
  #token: string | undefined;

  override async init(): Promise<void> {
    this.#commandLine = takeCommandLine(this.argv);
    await super.init();
  }

  async run(): Promise<void> {
    const target = this.#target();
    const { result, code } = await this.withClient((client) =>
      runUntilSignal((signal) => this.#watch(client, target, signal)),
    );
    const exitCode = code ?? result;
    if (exitCode !== 0 && this.#token !== undefined)
      this.note(`To continue, repeat the command with --resume=${this.#token}`);
    this.setExitCode(exitCode);
  }

  #target(): WatchOptions {
    const { key, command } = this.args;
    const { prefix, hex } = this.flags;
    if (command !== undefined || (key === undefined) === (prefix === undefined))
      this.usageError(
        'pass either one key or --prefix, and any command after --',
        'rkv watch --prefix config/',
      );
    if (key === undefined) return { prefix: parseBytesArg(prefix!, hex, '--prefix') };
    return { key: parseKeyArg(key, this.flags) };
  }

  async #watch(client: Client, target: WatchOptions, signal: AbortSignal): Promise<number> {
    const { initial, resume: resumeToken, progress } = this.flags;
    let remaining = this.flags.limit ?? Infinity;
    let isConnected = false;
    const onRetry = ({ message }: Error): void => {
      if (isConnected) this.note(`Reconnecting: ${message}`);
      isConnected = false;
    };
    const options = { ...target, initial, resumeToken, progress: true, signal, onRetry };
    for await (const event of client.watch(options)) {
      if (!isConnected && this.#token !== undefined) this.note('Reconnected');
      isConnected = true;
      const isChange = 'revision' in event;
      if (!isChange && !progress) {
        this.#token = event.token;
        continue;
      }
      const exitCode = await this.#handle(client, event, signal).catch((thrown) => {
        throw withResumeToken(thrown, this.#token);
      });
      if (exitCode !== 0) return exitCode;
      this.#token = event.token;
      if (isChange && --remaining === 0) break;
    }
    return 0;
  }

  async #handle(client: Client, event: WatchEvent, signal: AbortSignal): Promise<number> {
    const { hex, 'no-value': omitsValue } = this.flags;
    if (this.#commandLine.length > 0) {
      const complete = omitsValue ? event : await withValue(client, event);
      return runForEvent(this.#commandLine, complete, { hex, omitsValue }, signal);
    }
    await writeStdout(await formatEvent(event, this.format, this.byteStyle));
    return 0;
  }
}
