/** Generates arguments from the command specs, so that property tests cover every command. */
import fc from 'fast-check';
import type { CommandSpec, OptionSpec, Positional } from '../../src/common/commands/spec.js';
import { COMMAND_TABLE } from '../../src/common/commands/table.js';
import type { Command } from '../../src/common/request.js';
import { type Arg, command } from './driver.js';

export interface ArgArbitraries {
  readonly key: fc.Arbitrary<Arg>;
  readonly value: fc.Arbitrary<Arg>;
  readonly time: fc.Arbitrary<number>;
}

const integer: fc.Arbitrary<Arg> = fc.constantFrom<Arg>(0, 1, -1, 7, 40, '9223372036854775807');
const MAX_GROUPS = 3;

function positional(
  { type, words: allowed }: Positional,
  { key, value }: ArgArbitraries,
): fc.Arbitrary<Arg> {
  switch (type) {
    case 'key':
      return key;
    case 'integer':
      return integer;
    case 'float':
      return fc.constantFrom<Arg>('1.5', '-2', 'x');
    case 'word':
      return fc.constantFrom<Arg>(...(allowed ?? ['']));
    default:
      return fc.oneof(value, integer);
  }
}

function option(
  item: OptionSpec,
  { key, value, time }: ArgArbitraries,
): fc.Arbitrary<readonly Arg[]> {
  if (item.takes === undefined) return fc.constant([item.word]);
  if (item.word === 'PXAT') return time.map((ms) => [item.word, ms]);
  if (item.takes === 'integer') return fc.nat({ max: 9 }).map((number) => [item.word, number]);
  return fc.oneof(key, value).map((arg) => [item.word, arg]);
}

const group = (positionals: readonly Positional[], inputs: ArgArbitraries): fc.Arbitrary<Arg[]> =>
  fc.tuple(...positionals.map((item) => positional(item, inputs))) as fc.Arbitrary<Arg[]>;

const groups = (item: fc.Arbitrary<Arg[]>, minLength: number): fc.Arbitrary<Arg[]> =>
  fc.array(item, { minLength, maxLength: MAX_GROUPS }).map((list) => list.flat());

function arbitraryArgs(spec: CommandSpec, inputs: ArgArbitraries): fc.Arbitrary<readonly Arg[]> {
  const first = group(spec.positionals, inputs);
  if (spec.repeats === true) return groups(first, 1);
  if (spec.tail !== undefined) {
    const tail = groups(group(spec.tail, inputs), spec.tailMin ?? 1);
    return fc.tuple(first, tail).map((parts) => parts.flat());
  }
  const known = (spec.options ?? []).filter(({ word }) => word !== 'PX');
  const options = known.map((item) =>
    fc.option(option(item, inputs), { nil: [] as readonly Arg[] }),
  );
  return fc
    .tuple(first, ...options)
    .map(([positionals, ...rest]) => [...positionals, ...rest.flat()]);
}

/** Any command except `exec`. Most are valid, but some would fail validation. */
export function anyCommand(
  inputs: ArgArbitraries,
  access: CommandSpec['access'],
): fc.Arbitrary<Command> {
  const specs = COMMAND_TABLE.filter((spec) => spec.access === access && spec.nests !== true);
  return fc.oneof(
    ...specs.map((spec) => arbitraryArgs(spec, inputs).map((args) => command(spec.name, ...args))),
  );
}
