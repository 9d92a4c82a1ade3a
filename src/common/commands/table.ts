/**
 * The command table, indexed by name and by code. Codes are stored in the log and must never
 * change.
 */
import { assert, must } from '../assert.js';
import { BIT_SPECS } from './bits.js';
import { HASH_SPECS } from './hashes.js';
import { HYPERLOGLOG_SPECS } from './hyperloglog.js';
import { KEY_SPECS, RANGE_SPECS } from './keys.js';
import { KEYSPACE_SPECS } from './keyspace.js';
import type { CommandSpec } from './spec.js';
import { STRING_SPECS } from './strings.js';
import { TRANSACTION_SPECS } from './transactions.js';
import { VALUE_SPECS } from './values.js';

export const COMMAND_TABLE: readonly CommandSpec[] = [
  ...STRING_SPECS,
  ...KEY_SPECS,
  ...RANGE_SPECS,
  ...KEYSPACE_SPECS,
  ...VALUE_SPECS,
  ...BIT_SPECS,
  ...HYPERLOGLOG_SPECS,
  ...HASH_SPECS,
  ...TRANSACTION_SPECS,
].sort((a, b) => a.code - b.code);

const byCode: (CommandSpec | undefined)[] = [];
const byName = new Map<string, CommandSpec>();

/** Whether the keys stand where the row's routing looks for them. */
function keysFit({ routing, positionals, nests }: CommandSpec): boolean {
  const isKey = positionals.map((one) => one.type === 'key');
  switch (routing) {
    case 'shards':
      return isKey.every((one) => !one);
    case 'bucket':
      return positionals[0]?.type === 'position' && isKey.every((one) => !one);
    case 'one':
    case 'keys':
      return isKey.every((one, i) => one === (i === 0));
    case 'atomic':
      return nests === true || isKey[0] === true;
  }
}

for (const spec of COMMAND_TABLE) {
  assert(byCode[spec.code] === undefined && !byName.has(spec.name), `${spec.name} is taken`);
  assert(keysFit(spec), `${spec.name}: its keys stand elsewhere`);
  const endless = spec.repeats === true || spec.tail !== undefined;
  assert(!(endless && spec.options), `${spec.name}: repeats and has options`);
  byCode[spec.code] = spec;
  byName.set(spec.name, spec);
}

export const specByCode = (code: number): CommandSpec | undefined => byCode[code];

/** Names are case-insensitive. */
export const specByName = (name: string): CommandSpec | undefined =>
  byName.get(name) ?? byName.get(name.toLowerCase());

/** The code of a command that surely exists. */
export const commandCode = (name: string): number => must(byName.get(name), `command ${name}`).code;
