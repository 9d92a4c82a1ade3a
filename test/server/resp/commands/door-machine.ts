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

export class DoorMachine {
  readonly #driver: Driver;
  readonly #rows: ReadonlyMap<string, DataSpec>;
  readonly exercised = new Set<string>();
  database = 0;

  private constructor(driver: Driver, rows: ReadonlyMap<string, DataSpec>) {
    this.#driver = driver;
    this.#rows = rows;
  }

  static async open(rows: readonly RespSpec[]): Promise<DoorMachine> {
    const data = rows.filter((row): row is DataSpec => row.kind === 'data');
    return new DoorMachine(await Driver.open(), new Map(data.map((row) => [row.name, row])));
  }

  /** Sets the time for subsequent commands. */
  set time(ms: number) {
    this.#driver.time = ms;
  }

  /** Returns the RESP2 reply as latin1 text. */
  async ask(words: readonly Uint8Array[]): Promise<string> {
    const out = new ReplyWriter(2);
    const name = Buffer.from(words[0] as Uint8Array)
      .toString('latin1')
      .toLowerCase();
    const row = this.#rows.get(name);
    if (row === undefined) throw new Error(`unknown command ${name}`);
    this.exercised.add(name);
    await this.#answer(row, words.slice(1), out);
    return Buffer.concat(out.take()).toString('latin1');
  }

  async #answer(row: DataSpec, args: readonly Uint8Array[], out: ReplyWriter): Promise<void> {
    if (!fitsArity(row.arity, args.length + 1)) {
      out.error(wrongArity(row.name));
      return;
    }
    const command = row.translate(args, this.database);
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
    if (reply.kind === 'failed') out.error(row.failures?.[reply.code] ?? FAILURE_TEXT[reply.code]);
    else if (reply.kind === 'applied') throw new Error('unexpected deduplicated reply');
    else row.writeReply(reply, out, { args, command });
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
          requestId: driver.stamp(),
          rangeEpoch: 1 as never,
        },
      ],
    });
    const [outcome] = applied.outcomes;
    if (outcome?.kind !== 'reply') throw new Error(outcome?.kind);
    return outcome.reply;
  }
}
