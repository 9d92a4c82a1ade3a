import { Args } from '@oclif/core';
import { notFoundJson, valueJson } from '../src/api/kv-json.js';
import { printable } from '../src/cli/bytes.js';
import { DataCommand } from '../src/cli/data-command.js';
import type { Client } from '../src/client/client.js';
import type { Value } from '../src/client/types.js';
import { RkvError } from '../src/common/errors.js';

/** A reply of PEXPIRETIME. */
const KEY_IS_GONE = -2;

/** Reads a string, or the text of a JSON document. Only a document has a `type`. */
async function readValue(
  client: Client,
  key: Uint8Array,
): Promise<(Value & { type?: string }) | null> {
  try {
    return await client.get(key);
  } catch (error) {
    if (!(error instanceof RkvError && error.code === 'WRONG_TYPE')) throw error;
    const type = await client.call('TYPE', [key]).then(String, () => null);
    if (type !== 'ReJSON-RL') throw error;
    // The revision is read first, so that a write conditional on it cannot overwrite an unseen change.
    const [revision] = (await client.call('RKV.REVISION', [key])) as [number];
    const value = (await client.call('JSON.GET', [key])) as Buffer | null;
    const expiry = Number(await client.call('PEXPIRETIME', [key]));
    if (value === null || revision <= 0 || expiry === KEY_IS_GONE) return null;
    return { type, value, revision, expiresAt: expiry < 0 ? null : expiry };
  }
}

export default class Get extends DataCommand<typeof Get> {
  static override summary = 'Get the value of a key';
  static override description =
    'Prints a string or a JSON document, and a newline; use -o raw for the exact bytes. ' +
    'Exits with 1 if the key does not exist.';
  static override examples = ['<%= config.bin %> get k', '<%= config.bin %> get k -o json'];
  static override args = { key: Args.string({ required: true, ignoreStdin: true }) };

  async run(): Promise<void> {
    const key = this.key(this.args.key);
    await this.withClient(async (client) => {
      const found = await readValue(client, key);
      if (found === null) {
        this.setExitCode(1);
        if (this.structured) await this.print(notFoundJson(key));
        else this.note('not found');
        return;
      }
      const value = printable(found.value, this.byteStyle, true);
      await this.print(
        {
          ...valueJson(key, found),
          ...(found.type && { type: found.type }),
          shard: client.shardOf(key),
        },
        { text: () => Buffer.concat([value, Buffer.from('\n')]), raw: () => value },
      );
    });
  }
}
