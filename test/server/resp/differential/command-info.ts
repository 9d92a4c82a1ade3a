/** What COMMAND INFO says of a command, as far as clients act on it. */
import { RawClient } from './raw-client.js';
import { treeOf } from './reply.js';

export interface Told {
  readonly arity: number;
  readonly flags: readonly string[];
  /** First, last, step. */
  readonly keys: readonly number[];
  readonly acl: readonly string[];
  /** For clusters; without those that Redis has changed since 7.0. */
  readonly tips: readonly string[];
  /** Types of its parts in RESP3. */
  readonly types: string;
}

const CHANGED_TIPS: ReadonlySet<string> = new Set(['msetnx', 'randomkey', 'scan']);

/** By full name; a name that is not known is missing. */
export async function told(port: number, names: readonly string[]): Promise<Map<string, Told>> {
  const client = await RawClient.connect(port, 3);
  const reply = await client.ask(['command', 'info', ...names]);
  client.close();
  const found = new Map<string, Told>();
  for (const { items } of treeOf(reply).items) {
    const [name, arity, flags, first, last, step, acl, tips] = items;
    if (name === undefined) continue;
    const texts = (list: typeof flags) => (list?.items ?? []).map(({ text }) => text).sort();
    found.set(name.text, {
      arity: Number(arity?.text),
      flags: texts(flags),
      keys: [first, last, step].map((one) => Number(one?.text)),
      acl: texts(acl),
      tips: CHANGED_TIPS.has(name.text) ? [] : texts(tips),
      types: items.map(({ type }) => type).join(''),
    });
  }
  return found;
}
