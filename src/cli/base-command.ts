/**
 * Base class of all commands: output flags, printing and error reporting. Commands that connect to
 * a cluster extend `ClientCommand`. Keep the imports here light: they add to every command's
 * startup time.
 */
import { Command, Flags, type Interfaces } from '@oclif/core';
import { type ErrorCode, RkvError } from '../common/errors.js';
import { normalizeBooleanFlags } from './argv.js';
import type { ByteStyle } from './bytes.js';
import {
  OUTPUT_FORMATS,
  type OutputFormat,
  printJsonToStderr,
  printToStderr,
  render,
  type Views,
  writeStdout,
} from './output.js';
import { reportError, wantsJson } from './report-error.js';

export type ParsedFlags<T extends typeof Command> = Interfaces.InferredFlags<
  T['baseFlags'] & T['flags']
>;
export type ParsedArgs<T extends typeof Command> = Interfaces.InferredArgs<T['args']>;

/**
 * By default oclif reads a missing argument from stdin, which would consume the input of an
 * enclosing `while read` loop. rkv reads stdin only for an explicit `-`.
 */
const ignoreStdin = <Args extends Interfaces.ArgInput>(args: Args): Args =>
  Object.fromEntries(
    Object.entries(args).map(([name, arg]) => [name, { ...arg, ignoreStdin: true }]),
  ) as Args;

export abstract class BaseCommand<T extends typeof Command> extends Command {
  static override baseFlags = {
    output: Flags.option({
      char: 'o',
      options: OUTPUT_FORMATS,
      description: 'Output format. Tables become JSON when piped, unless you pass "-o table".',
      helpGroup: 'OUTPUT',
    })(),
    json: Flags.boolean({ description: 'Shorthand for -o json', helpGroup: 'OUTPUT' }),
  };

  protected flags!: ParsedFlags<T>;
  protected args!: ParsedArgs<T>;

  #metadata: Interfaces.ParserOutput['metadata'] | undefined;

  override async init(): Promise<void> {
    await super.init();
    const ctor = this.ctor as unknown as T;
    const { argv, falseFlags } = normalizeBooleanFlags(this.argv, {
      ...ctor.baseFlags,
      ...ctor.flags,
    });
    const { args, flags, metadata } = await this.parse(
      {
        flags: ctor.flags,
        baseFlags: ctor.baseFlags,
        args: ignoreStdin(ctor.args),
        strict: ctor.strict,
      },
      argv,
    );
    this.flags = {
      ...flags,
      ...Object.fromEntries(falseFlags.map((name) => [name, false])),
    } as ParsedFlags<T>;
    this.args = args as ParsedArgs<T>;
    this.#metadata = metadata;
  }

  /** Whether the user has left the flag at its default. */
  protected isDefault(flag: string): boolean {
    return this.#metadata?.flags[flag]?.setFromDefault === true;
  }

  protected get format(): OutputFormat | undefined {
    const flags = this.flags as { readonly output?: OutputFormat; readonly json?: boolean };
    return flags.json ? 'json' : flags.output;
  }

  /** True if machine-readable output (JSON or YAML) was requested. */
  protected get structured(): boolean {
    return this.format === 'json' || this.format === 'yaml';
  }

  /** A pipe and `-o raw` get the stored bytes. A terminal must not, since they could control it. */
  protected get byteStyle(): ByteStyle {
    if ((this.flags as { readonly hex?: boolean }).hex) return 'hex';
    return process.stdout.isTTY && this.format !== 'raw' ? 'escaped' : 'exact';
  }

  /** Prints a result: `value` for JSON and YAML, one of `views` for the other formats. */
  protected async print(value: unknown, views: Views = {}): Promise<void> {
    const { format } = this;
    const isTerminal = process.stdout.isTTY === true;
    await writeStdout(await render(value, views, format, isTerminal));
    const isTable = format === 'table' || (format === undefined && isTerminal);
    if (!isTable) for (const warning of views.warnings ?? []) this.warn(warning);
  }

  /**
   * Prints progress, or a remark on what the result already says, to stderr. JSON and YAML output
   * omit it, so use `warn` for anything that a user must not miss.
   */
  protected note(message: string): void {
    if (!this.structured) printToStderr(message);
  }

  /**
   * Prints a warning to stderr, in every output format. With JSON or YAML it is one line of JSON,
   * like an error.
   *
   * @param code - The code of the error that caused the warning, if any.
   */
  override warn(message: string, code: ErrorCode | null = null): string {
    if (this.structured) printJsonToStderr({ warning: { code, message } });
    else printToStderr(`warning: ${message}`);
    return message;
  }

  /** Throws a `USAGE` error (exit code 2). */
  protected usageError(message: string, hint?: string): never {
    throw new RkvError('USAGE', message, hint === undefined ? {} : { hint });
  }

  /** Sets the exit code for a negative result that is not an error, such as a missing key. */
  protected setExitCode(code: number): void {
    process.exitCode = code;
  }

  protected override async catch(error: Error): Promise<void> {
    // Suppress oclif's "did not parse its arguments" warning after a parse error.
    this.parsed = true;
    process.exitCode = reportError(error, wantsJson(this.argv), this.config.commandIDs);
  }
}
