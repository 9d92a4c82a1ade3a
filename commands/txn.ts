import { Flags } from '@oclif/core';
import {
  encodeConditionalTxn,
  type TxnRequest,
  txnResultJson,
} from '../src/api/conditional-txn.js';
import { MAX_REQUEST_BYTES, MAX_TXN_ITEMS } from '../src/api/limits.js';
import { ClientCommand } from '../src/cli/client-command.js';
import { STDIN } from '../src/common/user-file.js';
import { readYamlTree, toPlainValue, type YamlLimits } from '../src/config/yaml.js';

const LIMITS: YamlLimits = {
  of: `a transaction, which may have ${MAX_TXN_ITEMS} items`,
  maxBytes: MAX_REQUEST_BYTES,
  // An item with four fields has 35 tokens in indented JSON.
  maxTokens: 50 * MAX_TXN_ITEMS,
};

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
    const root = await readYamlTree(STDIN, LIMITS);
    if (root === null) this.usageError('stdin is empty', 'rkv txn < FILE');
    return toPlainValue(root) as TxnRequest;
  }
}
