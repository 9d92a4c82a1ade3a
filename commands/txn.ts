import { isUtf8 } from 'node:buffer';
import { Flags } from '@oclif/core';
import {
  encodeConditionalTxn,
  type TxnRequest,
  txnResultJson,
} from '../src/api/conditional-txn.js';
import { MAX_REQUEST_BYTES } from '../src/api/limits.js';
import { ClientCommand } from '../src/cli/client-command.js';
import { readStdin } from '../src/cli/data-command.js';

export default class Txn extends ClientCommand<typeof Txn> {
  static override summary = 'Run a conditional transaction from stdin';
  static override description =
    'Reads JSON or YAML with the lists "compare", "success" and "failure". A comparison has a key, ' +
    'one of value, integer, revision and exists, and optionally an op such as ">=". An operation ' +
    'has a key and an op: get, put (with value, ttlMs), delete or increment (with by). If a ' +
    'comparison is false, runs "failure" and exits with 1.';
  static override examples = [
    '<%= config.bin %> txn --idempotency-key order-17 < transfer.yaml',
    "echo '{compare: [{key: a, exists: false}], success: [{op: put, key: a, value: x}]}' | <%= config.bin %> txn",
  ];

  static override flags = {
    'idempotency-key': Flags.string({
      description: 'Return the first result if this key was used in the last hour',
      helpValue: 'KEY',
    }),
  };

  async run(): Promise<void> {
    const request = await this.#readRequest();
    // Report a malformed transaction even if no cluster is reachable.
    encodeConditionalTxn(request);
    const idempotencyKey = this.flags['idempotency-key'];
    const result = await this.withClient((client) => client.txn(request, { idempotencyKey }));
    if (!result.succeeded) this.setExitCode(1);
    await this.print(txnResultJson(result), {});
  }

  async #readRequest(): Promise<TxnRequest> {
    if (process.stdin.isTTY) this.usageError('pass the transaction on stdin', 'rkv txn < FILE');
    const input = await readStdin('request', MAX_REQUEST_BYTES);
    if (!isUtf8(input)) this.usageError('stdin is not UTF-8; use keyBase64 and valueBase64');
    const { parseDocument } = (await import('yaml')).default;
    try {
      const document = parseDocument(input.toString(), { intAsBigInt: true });
      // An unquoted != is an unknown tag, which is only a warning.
      const [problem] = [...document.errors, ...document.warnings];
      if (problem !== undefined) throw problem;
      return document.toJS();
    } catch (error) {
      const [reason] = (error as Error).message.split(':\n');
      this.usageError(`stdin is not valid JSON or YAML: ${reason}`);
    }
  }
}
