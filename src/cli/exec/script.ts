/**
 * Runs a stream of commands, one per line, in order.
 *
 * The client does not order concurrent requests: a retry of the first can overtake the second. So
 * consecutive commands travel as one RKV.EXEC, and only one request is in flight at a time. A command
 * that fails in such a batch does not affect the others.
 */
import { MAX_REQUEST_BYTES } from '../../api/limits.js';
import {
  isArrayReply,
  isErrorReply,
  type Reply,
  replyError,
  unwrapReply,
} from '../../api/reply.js';
import { RkvError, toRkvError } from '../../common/errors.js';
import { readLines } from '../../common/user-file.js';
import { encodeExec } from '../../kv/commands/transaction.js';
import type { CommandSpec } from '../../kv/spec/spec.js';
import type { DataCall } from './lookup.js';
import { mayRunInMulti, type Session, type Step } from './session.js';

const LINE_LIMIT = { of: 'a command', maxBytes: MAX_REQUEST_BYTES };
const MAX_BATCH_COMMANDS = 500;

export interface LineResult {
  readonly line: number;
  readonly step: Step;
  /** Absent if the command has failed as a whole. */
  readonly reply?: Reply;
  /** Also set if a command within an EXEC has failed. */
  readonly error?: RkvError;
}

interface Numbered<S extends Step = Step> {
  readonly line: number;
  readonly step: S;
}

/** The others wait, or would lock more keys in a transaction than on their own. */
const isBatchable = (spec: CommandSpec): boolean =>
  mayRunInMulti(spec) &&
  spec.keys !== undefined &&
  !spec.hasUndeclaredKeys &&
  !spec.flags.includes('blocking');

/** Whether the fault is the command's own, and not that of the cluster. See docs/api.md#any-data-command. */
const isOwnFault = ({ exitCode }: RkvError): boolean => [1, 2, 4, 7].includes(exitCode);

/** After such a failure, later commands would run in the wrong database, or outside their transaction. */
const isEssential = (step: Step): boolean =>
  step.kind !== 'data' && (step.name === 'select' || step.name === 'multi');

export const atLine = (
  where: string,
  { code, message, details }: RkvError,
  suffix = '',
): RkvError => new RkvError(code, `${where}: ${message}${suffix}`, details);

const stopped = (where: string, error: RkvError): RkvError =>
  atLine(where, error, '; no later line was run');

function toResult(numbered: Numbered, reply: Reply): LineResult {
  if (isErrorReply(reply)) return { ...numbered, error: replyError(reply) };
  const isExec = numbered.step.kind === 'session' && isArrayReply(reply);
  const failure = isExec ? reply.find(isErrorReply) : undefined;
  return { ...numbered, reply, ...(failure && { error: replyError(failure) }) };
}

export class Script {
  readonly #session: Session;
  readonly #print: (results: readonly LineResult[]) => Promise<void>;
  #batch: Numbered<Step & DataCall>[] = [];

  constructor(session: Session, print: (results: readonly LineResult[]) => Promise<void>) {
    this.#session = session;
    this.#print = print;
  }

  /**
   * Continues after a command's own error.
   *
   * @param name - Names the input in error messages.
   * @throws {RkvError} If the rest of the input was not run, or it ends within a transaction.
   */
  async run(chunks: AsyncIterable<Buffer>, name: string): Promise<void> {
    const session = this.#session;
    try {
      for await (const { text, number: line } of readLines(
        this.#flushingAfterEach(chunks),
        name,
        LINE_LIMIT,
      )) {
        if (line === 1 && /^\*\d+$/.test(text))
          throw new RkvError(
            'USAGE',
            `${name} is in the Redis protocol, and not one command per line`,
            { hint: 'redis-cli --pipe' },
          );
        const step = session.parse(text);
        if (step === null) continue;
        if (step.kind === 'data' && isBatchable(step.spec) && !session.isInMulti) {
          if (this.#batch.push({ line, step }) === MAX_BATCH_COMMANDS) await this.#flush();
          continue;
        }
        await this.#flush();
        await this.#runAlone({ line, step });
        if (session.hasQuit) break;
      }
    } finally {
      // Also the lines before an unreadable one run, however the input was divided into chunks.
      await this.#flush();
    }
    if (session.isInMulti)
      throw new RkvError(
        'USAGE',
        `${name} ends between MULTI and EXEC; that transaction was not run`,
      );
  }

  /** The program that writes the input may wait for a result before it writes more. */
  async *#flushingAfterEach(chunks: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
    for await (const chunk of chunks) {
      yield chunk;
      await this.#flush();
    }
  }

  async #runAlone(numbered: Numbered): Promise<void> {
    const { line, step } = numbered;
    const result = await this.#session.run(step).then(
      (reply) => toResult(numbered, reply),
      (thrown): LineResult => {
        const error = toRkvError(thrown);
        if (isEssential(step) || !isOwnFault(error)) throw stopped(`line ${line}`, error);
        return { line, step, error };
      },
    );
    await this.#print([result]);
  }

  async #flush(): Promise<void> {
    const batch = this.#batch;
    this.#batch = [];
    const replies = batch.length > 1 ? await this.#runTogether(batch) : null;
    if (replies !== null)
      await this.#print(batch.map((each, i) => toResult(each, replies[i] as Reply)));
    else for (const each of batch) await this.#runAlone(each);
  }

  /** Returns null if the batch was refused as a whole, as for its size or for one forbidden command. */
  async #runTogether(
    batch: readonly Numbered<Step & DataCall>[],
  ): Promise<readonly Reply[] | null> {
    const { client, database } = this.#session;
    const commands = batch.map(({ step }) => step.command);
    try {
      return unwrapReply<readonly Reply[]>(
        await client.execute(encodeExec({ watched: [], commands }, database)),
      );
    } catch (thrown) {
      const error = toRkvError(thrown);
      if (isOwnFault(error) && error.kind !== 'unknown') return null;
      throw stopped(`lines ${batch[0]!.line} to ${batch.at(-1)!.line}`, error);
    }
  }
}
