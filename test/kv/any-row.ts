/** Generates arguments from the command specs, so that property tests cover every command. */
import fc from 'fast-check';
import type { CommandSpec, OptionSpec, Positional } from '../../src/common/commands/spec.js';
import { COMMAND_TABLE } from '../../src/common/commands/table.js';
import type { Command } from '../../src/common/request.js';
import { type Arg, command } from './driver.js';

export interface Words {
  readonly key: fc.Arbitrary<Arg>;
  readonly value: fc.Arbitrary<Arg>;
  readonly time: fc.Arbitrary<number>;
}

const integer: fc.Arbitrary<Arg> = fc.constantFrom<Arg>(0, 1, -1, 7, 40, '9223372036854775807');
const MAX_GROUPS = 3;

function positional({ type, words }: Positional, { key, value }: Words): fc.Arbitrary<Arg> {
  switch (type) {
    case 'key':
      return key;
    case 'integer':
      return integer;
    case 'float':
      return fc.constantFrom<Arg>('1.5', '-2', 'x');
    case 'word':
      return fc.constantFrom<Arg>(...(words ?? ['']));
    default:
      return fc.oneof(value, integer);
  }
}

function option(one: OptionSpec, { key, value, time }: Words): fc.Arbitrary<readonly Arg[]> {
  if (one.takes === undefined) return fc.constant([one.word]);
  if (one.word === 'PXAT') return time.map((ms) => [one.word, ms]);
  if (one.takes === 'integer') return fc.nat({ max: 9 }).map((number) => [one.word, number]);
  return fc.oneof(key, value).map((arg) => [one.word, arg]);
}

const group = (positionals: readonly Positional[], words: Words): fc.Arbitrary<Arg[]> =>
  fc.tuple(...positionals.map((one) => positional(one, words))) as fc.Arbitrary<Arg[]>;

const groups = (one: fc.Arbitrary<Arg[]>, minLength: number): fc.Arbitrary<Arg[]> =>
  fc.array(one, { minLength, maxLength: MAX_GROUPS }).map((list) => list.flat());

function argsOf(row: CommandSpec, words: Words): fc.Arbitrary<readonly Arg[]> {
  const first = group(row.positionals, words);
  if (row.repeats === true) return groups(first, 1);
  if (row.tail !== undefined) {
    const tail = groups(group(row.tail, words), row.tailMin ?? 1);
    return fc.tuple(first, tail).map((parts) => parts.flat());
  }
  const known = (row.options ?? []).filter(({ word }) => word !== 'PX');
  const options = known.map((one) => fc.option(option(one, words), { nil: [] as readonly Arg[] }));
  return fc
    .tuple(first, ...options)
    .map(([positionals, ...rest]) => [...positionals, ...rest.flat()]);
}

/** Any command except `exec`. Most are valid, but some would fail validation. */
export function anyCommand(words: Words, access: CommandSpec['access']): fc.Arbitrary<Command> {
  const rows = COMMAND_TABLE.filter((row) => row.access === access && row.nests !== true);
  return fc.oneof(
    ...rows.map((row) => argsOf(row, words).map((args) => command(row.name, ...args))),
  );
}
