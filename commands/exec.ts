import { Args, Flags } from '@oclif/core';
import type { Reply } from '../src/api/reply.js';
import { lookUp } from '../src/cli/exec/lookup.js';
import { resultViews } from '../src/cli/exec/result-views.js';
import { execute } from '../src/cli/exec/session.js';
import { databaseFlag, SessionCommand } from '../src/cli/exec/session-command.js';
import { runUntilSignal } from '../src/cli/exit.js';
import { replyJson } from '../src/cli/reply-view.js';
import type { RkvError } from '../src/common/errors.js';
import { type CommandSpec, keyIndexes } from '../src/kv/spec/spec.js';

/** Hides a leading dash from oclif. A real argument cannot contain NUL. */
const ESCAPE = '\0';

export default class Exec extends SessionCommand<typeof Exec> {
  static override summary = 'Run any Redis data command, or many from stdin';
  static override description =
    'Prints one line per item, with tabs between the parts of a pair. Exits with 1 if the reply is ' +
    'nil. A blocking command such as BLPOP waits for the timeout in its arguments, and Ctrl-C ' +
    'ends it without losing an element. With --hex, every argument after the command is hex. ' +
    'With "-", runs the commands on stdin in order: one per line, quoted as for redis-cli, including SELECT and MULTI. ' +
    'It prints one result for each, continues after the error of a command, and exits with the code of the first.';
  static override examples = [
    '<%= config.bin %> exec ZADD board 10 a',
    '<%= config.bin %> exec ZRANGE board -inf +inf BYSCORE WITHSCORES -o json',
    '<%= config.bin %> exec HSET files logo --stdin < logo.png',
    '<%= config.bin %> exec - < commands.txt',
  ];
  static override args = {
    command: Args.string({
      required: true,
      multiple: true,
      description: 'The command and its arguments, or - for stdin',
    }),
  };
  static override flags = {
    database: databaseFlag,
    stdin: Flags.boolean({ description: 'Read the last argument from stdin' }),
  };

  protected override outlastsOutages = false;

  override init(): Promise<void> {
    // oclif accepts negative numbers, but would take the score -inf for a flag.
    this.argv = this.argv.map((arg) => (/^-(inf|\.\d|\d.*e)/i.test(arg) ? ESCAPE + arg : arg));
    return super.init();
  }

  async run(): Promise<void> {
    const [name = '', ...tokens] = this.args.command.map((arg) => arg.replace(ESCAPE, ''));
    if (name === '-') {
      if (tokens.length > 0 || this.flags.stdin)
        this.usageError('"exec -" takes no arguments and no --stdin');
      return this.runStdin();
    }
    const args = tokens.map((token) => this.value(token));
    if (this.flags.stdin) args.push(await this.valueOrStdin('-'));
    const call = lookUp({ name, database: this.flags.database, args });
    const { command, spec } = call;
    // Throws unless empty keys are allowed.
    if (keyIndexes(spec, command.args).some((i) => command.args[i]?.length === 0)) this.key('');

    const isBlocking = spec.flags.includes('blocking');
    this.outlastsOutages = isBlocking;
    await this.withClient(async (client) => {
      if (!isBlocking) return this.#printReply(spec, await execute(client, call));
      // A signal must not end the process between taking an element and printing it.
      const { result: isAborted, code } = await runUntilSignal(async (signal) => {
        try {
          await this.#printReply(spec, await execute(client, call, { signal }));
          return false;
        } catch (thrown) {
          if (signal.aborted && (thrown as RkvError).code === 'CANCELLED') return true;
          throw thrown;
        }
      });
      if (isAborted && code !== null) this.setExitCode(code);
    });
  }

  async #printReply({ name }: CommandSpec, reply: Reply): Promise<void> {
    const result = replyJson(reply);
    if (result === null) {
      this.setExitCode(1);
      this.note('(nil)');
    }
    const views = resultViews(name, reply, this.byteStyle, process.stdout.isTTY === true);
    await this.print({ result }, result === null ? { text: () => '' } : views);
  }
}
