import { Args, Flags } from '@oclif/core';
import { MAX_USER_DATABASE } from '../src/api/limits.js';
import { type Reply, unwrapReply } from '../src/api/reply.js';
import type { Command } from '../src/api/request.js';
import { DataCommand } from '../src/cli/data-command.js';
import { runUntilSignal } from '../src/cli/exit.js';
import { replyJson, replyRaw, replyText } from '../src/cli/reply-view.js';
import type { Client } from '../src/client/client.js';
import type { ExecuteOptions } from '../src/client/types.js';
import { RkvError } from '../src/common/errors.js';
import { nearestName } from '../src/config/suggest.js';
import { isPublish } from '../src/kv/commands/publish.js';
import { type CommandSpec, fitsArity, isWrite, keyIndexes } from '../src/kv/commands/spec.js';
import { COMMAND_TABLE, findSpec, normalizeCommand } from '../src/kv/commands/table.js';

/** Hides a leading dash from oclif. A real argument cannot contain NUL. */
const ESCAPE = '\0';

function requireSpec({ name }: Command): CommandSpec {
  const spec = findSpec(name);
  if (spec !== undefined) return spec;
  const typed = name.toLowerCase();
  const names = COMMAND_TABLE.map((known) => known.name.replace('|', ' '));
  const nearest = names.find((known) => known.startsWith(`${typed} `)) ?? nearestName(typed, names);
  const hint = nearest?.toUpperCase() ?? 'redis-cli for connection and server commands';
  throw new RkvError('UNKNOWN_COMMAND', `unknown data command '${name}'`, { hint });
}

function execute(
  client: Client,
  command: Command,
  spec: CommandSpec,
  options: ExecuteOptions = {},
): Promise<Reply> {
  return client.execute(command, options).then(unwrapReply, (error: RkvError) => {
    // The client assumes that a command it does not know may write.
    if (error.code !== 'OUTCOME_UNKNOWN' || isWrite(spec) || isPublish(spec.name)) throw error;
    throw new RkvError('TIMEOUT', 'no response before the deadline');
  });
}

export default class Exec extends DataCommand<typeof Exec> {
  static override summary = 'Run any Redis data command';
  static override description =
    'Prints one line per item, with tabs between the parts of a pair. Exits with 1 if the reply is ' +
    'nil. A blocking command such as BLPOP waits for the timeout in its arguments, and Ctrl-C ' +
    'ends it without losing an element. With --hex, every argument after the command is hex. For server and connection commands ' +
    'such as INFO and MULTI, use a Redis client.';
  static override examples = [
    '<%= config.bin %> exec ZADD board 10 a',
    '<%= config.bin %> exec ZRANGE board -inf +inf BYSCORE WITHSCORES -o json',
    '<%= config.bin %> exec HSET files logo --stdin < logo.png',
  ];
  static override args = {
    command: Args.string({
      required: true,
      multiple: true,
      description: 'The command and its arguments',
    }),
  };
  static override flags = {
    database: Flags.integer({
      description: 'Database number',
      min: 0,
      max: MAX_USER_DATABASE,
      default: 0,
    }),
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
    const args = tokens.map((token) => this.value(token));
    if (this.flags.stdin) args.push(await this.valueOrStdin('-'));
    const command = normalizeCommand({ name, database: this.flags.database, args });
    const spec = requireSpec(command);
    if (!fitsArity(spec, command.args))
      throw new RkvError('SYNTAX', `wrong number of arguments for '${spec.name}' command`);
    // Throws unless empty keys are allowed.
    if (keyIndexes(spec, command.args).some((i) => command.args[i]?.length === 0)) this.key('');

    const isBlocking = spec.flags.includes('blocking');
    this.outlastsOutages = isBlocking;
    await this.withClient(async (client) => {
      if (!isBlocking) return this.#printReply(await execute(client, command, spec));
      // A signal must not end the process between taking an element and printing it.
      const { result: isAborted, code } = await runUntilSignal(async (signal) => {
        try {
          await this.#printReply(await execute(client, command, spec, { signal }));
          return false;
        } catch (thrown) {
          if (signal.aborted && (thrown as RkvError).code === 'CANCELLED') return true;
          throw thrown;
        }
      });
      if (isAborted && code !== null) this.setExitCode(code);
    });
  }

  async #printReply(reply: Reply): Promise<void> {
    const result = replyJson(reply);
    if (result === null) {
      this.setExitCode(1);
      this.note('(nil)');
    }
    await this.print(
      { result },
      {
        text: () => (result === null ? '' : replyText(reply, this.byteStyle)),
        raw: () => (result === null ? '' : replyRaw(reply, this.byteStyle)),
      },
    );
  }
}
