/**
 * Multi-key workloads. In the bank, accounts start at 0 and transfers must keep their total at 0. In
 * list-append, transactions read and extend lists, and the history must be strictly serializable.
 */

import { sleepUnlessAborted } from '../../common/abort.js';
import { toRkvError } from '../../common/errors.js';
import { createPrng, type Prng } from '../../common/prng.js';
import { failedWriteResult, nowUs } from '../history-recorder.js';
import type { HistoryResult } from '../verify/history.js';
import { checkListAppend, type ListStep, type ListTransaction } from '../verify/list-append.js';
import {
  MAX_REPORTED_ANOMALIES,
  type TransactionStep,
  type WorkloadClient,
} from './workload-client.js';

const ACCOUNTS = 6;
const ACTIVE_LISTS = 8;
/** A full list is replaced by a new key, so that the history grows linearly. */
const MAX_LIST_LENGTH = 32;
const MAX_STEPS = 4;
const READ_BACK_ATTEMPTS = 3;

/** The numbers of successful transactions of each kind, and descriptions of any anomalies. */
export interface TransactionFinding {
  readonly transfers: number;
  readonly audits: number;
  readonly appends: number;
  readonly anomalies: readonly string[];
}

export class TransactionWorkload {
  readonly listPrefix: string;
  readonly listHistory: ListTransaction[] = [];
  readonly #clients: readonly Pick<WorkloadClient, 'transact'>[];
  readonly #random: Prng;
  readonly #accounts: readonly string[];
  readonly #listKeys = new Set<string>();
  /** The number of appends generated for each active list and its predecessors. */
  readonly #appendCounts = new Array<number>(ACTIVE_LISTS).fill(0);
  readonly #wrongTotals: string[] = [];
  #transfers = 0;
  #audits = 0;

  constructor(clients: readonly Pick<WorkloadClient, 'transact'>[], prefix: string, seed: number) {
    this.listPrefix = `${prefix}log:`;
    this.#clients = clients;
    this.#random = createPrng(seed);
    this.#accounts = Array.from({ length: ACCOUNTS }, (_, i) => `${prefix}account:${i}`);
  }

  get keys(): string[] {
    return [...this.#accounts, ...this.#listKeys];
  }

  /** Resolves after `signal` has aborted, once every client has received its last reply. */
  async run(perSecond: number, signal: AbortSignal): Promise<void> {
    const meanPauseMs = (1000 * this.#clients.length) / perSecond;
    const runClient = async (client: number): Promise<void> => {
      while (!signal.aborted) {
        await this.#runRandom(client);
        await sleepUnlessAborted(this.#random.below(1 + Math.ceil(2 * meanPauseMs)), signal);
      }
    };
    await Promise.all(Array.from(this.#clients.keys(), runClient));
  }

  /** Reads every key once more. Returns an error message, or null on success. */
  async readBack(): Promise<string | null> {
    const reads = Array.from(this.#listKeys, (key) => () => this.#runOnLists(0, [['get', key]]));
    for (const read of [() => this.#audit(0), ...reads]) {
      for (let attempt = 1; (await read()) !== 'ok'; attempt++) {
        if (attempt === READ_BACK_ATTEMPTS) return "the transactions' keys could not be read";
      }
    }
    return null;
  }

  check(): TransactionFinding {
    const anomalies = checkListAppend(this.listHistory);
    const appends = this.listHistory.filter(
      ({ result, steps }) => result === 'ok' && steps.some(({ kind }) => kind === 'append'),
    );
    return {
      transfers: this.#transfers,
      audits: this.#audits,
      appends: appends.length,
      anomalies: [
        ...this.#wrongTotals.slice(0, MAX_REPORTED_ANOMALIES),
        ...anomalies.slice(0, MAX_REPORTED_ANOMALIES).map(({ description }) => description),
      ],
    };
  }

  #runRandom(client: number): Promise<unknown> {
    const choice = this.#random.below(4);
    if (choice === 0) return this.#transfer(client);
    if (choice === 1) return this.#audit(client);
    const steps = Array.from({ length: 1 + this.#random.below(MAX_STEPS) }, () =>
      this.#nextListStep(),
    );
    return this.#runOnLists(client, steps);
  }

  async #transfer(client: number): Promise<void> {
    const from = this.#random.below(ACCOUNTS);
    const to = (from + 1 + this.#random.below(ACCOUNTS - 1)) % ACCOUNTS;
    const amount = 1 + this.#random.below(1000);
    const { result } = await this.#execute(client, [
      ['incrby', this.#accounts[from]!, -amount],
      ['incrby', this.#accounts[to]!, amount],
    ]);
    if (result === 'ok') this.#transfers++;
  }

  async #audit(client: number): Promise<HistoryResult> {
    const { result, values } = await this.#execute(
      client,
      this.#accounts.map((key) => ['get', key]),
    );
    if (result === 'ok') this.#audits++;
    const balances = values.map(Number);
    if (balances.reduce((sum, balance) => sum + balance, 0) !== 0)
      this.#wrongTotals.push(`the balances ${balances.join(', ')} do not add up to 0`);
    return result;
  }

  #nextListStep(): TransactionStep {
    const list = this.#random.below(ACTIVE_LISTS);
    const count = this.#appendCounts[list]!;
    const key = `${this.listPrefix}${Math.floor(count / MAX_LIST_LENGTH)}:${list}`;
    if (this.#random.below(2) === 0) return ['get', key];
    this.#listKeys.add(key);
    this.#appendCounts[list] = count + 1;
    return ['append', key, `${count},`];
  }

  async #runOnLists(client: number, request: readonly TransactionStep[]): Promise<HistoryResult> {
    const call = Math.floor(nowUs());
    const { result, values } = await this.#execute(client, request);
    const steps = request.map(
      ([name, key, suffix], i): ListStep =>
        name === 'append'
          ? { kind: 'append', key, element: suffix.slice(0, -1) }
          : { kind: 'read', key, list: values[i]?.split(',').slice(0, -1) ?? null },
    );
    this.listHistory.push({ client, call, return: Math.ceil(nowUs()), result, steps });
    return result;
  }

  async #execute(
    client: number,
    steps: readonly TransactionStep[],
  ): Promise<{ result: HistoryResult; values: readonly string[] }> {
    try {
      return { result: 'ok', values: await this.#clients[client]!.transact(steps) };
    } catch (thrown) {
      return { result: failedWriteResult(toRkvError(thrown)), values: [] };
    }
  }
}
