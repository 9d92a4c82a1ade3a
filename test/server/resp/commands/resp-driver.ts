/** Runs RESP data commands directly against a state machine, without a server. */

import { resolveRelativeExpiry } from '../../../../src/common/commands/expiry.js';
import { checkCommand } from '../../../../src/common/commands/grammar.js';
import { getSpec } from '../../../../src/common/commands/route.js';
import type { EpochMs } from '../../../../src/common/ids.js';
import type { Reply } from '../../../../src/common/reply.js';
import type { Command } from '../../../../src/common/request.js';
import { ReplyWriter } from '../../../../src/server/resp/codec/reply-writer.js';
import type { DataSpec } from '../../../../src/server/resp/commands/spec.js';
import { errorText, FAILURE_TEXT, wrongArity } from '../../../../src/server/resp/errors.js';
import type { RespSpec } from '../../../../src/server/resp/registry.js';
import { fitsArity } from '../../../../src/server/resp/resolve.js';
import { at, Driver } from '../../../kv/driver.js';

export class RespDriver {
  readonly #driver: Driver;
  readonly #specs: ReadonlyMap<string, DataSpec>;
  readonly exercised = new Set<string>();
  database = 0;

  private constructor(driver: Driver, specs: ReadonlyMap<string, DataSpec>) {
    this.#driver = driver;
    this.#specs = specs;
  }

  static async open(specs: readonly RespSpec[]): Promise<RespDriver> {
    const data = specs.filter((spec): spec is DataSpec => spec.kind === 'data');
    return new RespDriver(await Driver.open(), new Map(data.map((spec) => [spec.name, spec])));
  }

  /** Sets the time for subsequent commands. */
  set time(ms: number) {
    this.#driver.time = ms;
  }

  /** Returns the RESP2 reply as latin1 text. */
  async call(tokens: readonly Uint8Array[]): Promise<string> {
    const out = new ReplyWriter(2);
    const name = Buffer.from(tokens[0] as Uint8Array)
      .toString('latin1')
      .toLowerCase();
    const spec = this.#specs.get(name);
    if (spec === undefined) throw new Error(`unknown command ${name}`);
    this.exercised.add(name);
    await this.#execute(spec, tokens.slice(1), out);
    return Buffer.concat(out.take()).toString('latin1');
  }

  async #execute(spec: DataSpec, args: readonly Uint8Array[], out: ReplyWriter): Promise<void> {
    if (!fitsArity(spec.arity, args.length + 1)) {
      out.error(wrongArity(spec.name));
      return;
    }
    const command = spec.translate(args, this.database);
    if (typeof command === 'string') {
      out.error(command);
      return;
    }
    const refused = checkCommand(command);
    if (refused !== null) {
      out.error(errorText(refused));
      return;
    }
    const reply = await this.#run(command);
    if (reply.kind === 'failed') out.error(spec.failures?.[reply.code] ?? FAILURE_TEXT[reply.code]);
    else if (reply.kind === 'applied') throw new Error('unexpected deduplicated reply');
    else spec.writeReply(reply, out, { args, command });
  }

  async #run(command: Command): Promise<Reply> {
    const driver = this.#driver;
    const now = at(driver.time);
    if (getSpec(command).access === 'read') {
      await driver.advance();
      const result = await driver.readRaw(command);
      if (result.kind !== 'reply') throw new Error(result.kind);
      return result.reply;
    }
    const applied = await driver.apply({
      kind: 'commands',
      timestamp: now,
      commands: [
        {
          command: resolveRelativeExpiry(command, now as EpochMs),
          requestId: driver.nextRequestId(),
          rangeEpoch: 1 as never,
        },
      ],
    });
    const [outcome] = applied.outcomes;
    if (outcome?.kind !== 'reply') throw new Error(outcome?.kind);
    return outcome.reply;
  }
}
