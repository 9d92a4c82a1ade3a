/** Reports CLI errors: one line on stderr (a JSON object with `-o json`) and an exit code. */

import { type ErrorCode, RkvError, toRkvError } from '../common/errors.js';
import { nearestName } from '../config/suggest.js';
import { printJsonToStderr, printToStderr } from './output.js';
import { redact } from './redact.js';

/** The fields of oclif's errors that this module uses. */
interface OclifError {
  readonly oclif?: { readonly exit?: number };
  readonly code?: string;
  readonly message: string;
  readonly flags?: readonly string[];
  readonly parse?: { readonly input?: { readonly flags?: Readonly<Record<string, unknown>> } };
}

const HINTS: Partial<Record<ErrorCode, string>> = {
  UNREACHABLE: 'rkv cluster up',
  TLS_FAILED: 'check --cacert and the other TLS flags in rkv help flags',
  UNAUTHENTICATED: 'set RKV_USER and RKV_PASSWORD, or pass --user and --password-file',
  NO_CLUSTER: 'rkv cluster list',
  NO_LEADER: 'rkv status',
  NOT_READY: 'rkv status',
  OUTCOME_UNKNOWN: 'read the key to check whether the write was applied',
};

const oneLine = (text: string): string => redact(text).replace(/\s+/g, ' ').trim();

export function errorObject(error: RkvError) {
  return {
    error: {
      code: error.code,
      kind: error.kind,
      message: oneLine(error.message),
      retryable: error.retryable,
      exitCode: error.exitCode,
      shard: error.details.shard ?? null,
      leader: error.details.leader ?? null,
      hint: error.details.hint ?? HINTS[error.code] ?? null,
      // Only for a watch that has delivered an event.
      ...(error.details.resumeToken && { resumeToken: error.details.resumeToken }),
    },
  };
}

export function errorLine(error: RkvError): string {
  const { message, hint, resumeToken } = errorObject(error).error;
  const token = resumeToken === undefined ? '' : `; last token: ${resumeToken}`;
  return `rkv: ${message}${token}${hint === null ? '' : ` (try: ${hint})`}`;
}

function suggestFlag(oclifError: OclifError): string | undefined {
  const known = Object.keys(oclifError.parse?.input?.flags ?? {});
  const arg = oclifError.flags?.[0];
  if (arg === undefined) return undefined;
  const suggestion = nearestName(arg.replace(/^-+/, '').replace(/=.*$/, ''), known);
  if (suggestion !== null) return `--${suggestion}`;
  return '--help, or put -- before keys and values that begin with a dash';
}

/**
 * Converts oclif's "command not found" into a usage error with a suggestion. oclif treats all
 * leading arguments as the command name, so report only up to the first one that is not a topic.
 */
function unknownCommandError(message: string, commands: readonly string[]): RkvError | null {
  const match = /^[Cc]ommand (.+) not found/.exec(message);
  if (match === null) return null;
  const args = (match[1] as string).split(':');
  const isTopic = (count: number): boolean => {
    const topic = `${args.slice(0, count).join(':')}:`;
    return commands.some((id) => id.startsWith(topic));
  };
  let count = 1;
  while (count < args.length && isTopic(count)) count++;
  const attempted = args.slice(0, count).join(' ');
  if (commands.includes(args.slice(0, count).join(':'))) {
    // oclif has joined the arguments with colons, which a URL also contains.
    const extra = args.slice(count);
    const isUrl = extra[1]?.startsWith('//') === true;
    const details = isUrl && args[0] === 'migrate' ? { hint: '--from URL' } : {};
    return new RkvError('USAGE', `Unexpected argument: ${extra.join(isUrl ? ':' : ' ')}`, details);
  }
  const names = commands.map((id) => id.split(':').slice(0, count).join(' '));
  const suggestion = nearestName(attempted, names);
  return new RkvError('USAGE', `unknown command '${attempted}'`, {
    hint: suggestion === null ? 'rkv --help' : `rkv ${suggestion}`,
  });
}

/** Strips the lines that oclif adds around an error thrown by a flag parser. */
function unwrapOclifMessage(message: string): string {
  const lines = message
    .split('\n')
    .map((line) => line.trim())
    .filter((line) => line !== '' && line !== 'See more help with --help');
  const wrapper = /^(Parsing --\S+|The following errors? occurred:)$/;
  if (lines.length > 1 && wrapper.test(lines[0] as string)) return lines[1] as string;
  return lines.join(' ');
}

/**
 * Converts any thrown value to an `RkvError`. oclif's parse errors become `USAGE` (exit code 2).
 */
export function toCliError(thrown: unknown, commands: readonly string[] = []): RkvError {
  if (thrown instanceof RkvError) {
    if (thrown.kind === 'usage') thrown.message = unwrapOclifMessage(thrown.message);
    return thrown;
  }
  const oclifError = thrown as OclifError;
  if (!(thrown instanceof Error) || oclifError.oclif === undefined) return toRkvError(thrown);
  // The value of an unknown flag, such as --password=secret, has no bearing on the error.
  const withoutValues = (oclifError.flags ?? []).reduce(
    (text, flag) => text.replaceAll(flag, () => flag.replace(/=.*/s, '')),
    oclifError.message,
  );
  const message = oneLine(unwrapOclifMessage(withoutValues));
  const hint = suggestFlag(oclifError);
  return (
    unknownCommandError(message, commands) ??
    new RkvError('USAGE', message, hint === undefined ? {} : { hint })
  );
}

/** Detects `-o json` or `-o yaml` in raw argv, because errors can occur before flags are parsed. */
export function wantsJson(argv: readonly string[]): boolean {
  for (let i = 0; i < argv.length; i++) {
    const arg = argv[i] as string;
    if (arg === '--') return false;
    if (arg === '--json' || arg === '--json=true') return true;
    const inline = /^(?:-o=?|--output=)(.+)$/.exec(arg);
    const format = inline?.[1] ?? (arg === '-o' || arg === '--output' ? argv[i + 1] : undefined);
    if (format === 'json' || format === 'yaml') return true;
  }
  return false;
}

/** Prints the error and returns its exit code. JSON is valid YAML, so it serves both formats. */
export function reportError(thrown: unknown, json: boolean, commands?: readonly string[]): number {
  // oclif implements `--help` and `this.exit(n)` by throwing.
  const oclifError = thrown as Partial<OclifError> | null;
  if (oclifError?.code === 'EEXIT') return oclifError.oclif?.exit ?? 0;
  const error = toCliError(thrown, commands);
  if (json) printJsonToStderr(errorObject(error));
  else printToStderr(errorLine(error));
  if (error.code === 'INTERNAL' && process.env.RKV_DEBUG && error.cause instanceof Error) {
    printToStderr(error.cause.stack ?? '');
  }
  return error.exitCode;
}
