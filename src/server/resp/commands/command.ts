/** The COMMAND subcommands, which describe the command table to clients and proxies. */
import { toByteKey } from '../../../common/bytes.js';
import { ReplyWriter } from '../codec/reply-writer.js';
import { glob } from '../glob.js';
import { type Entry, keyIndexes, type Registry } from '../registry.js';
import { fitsArity } from '../resolve.js';
import { withHelp } from './help.js';
import type { LocalCall } from './local-call.js';
import { localRowsWith } from './local-rows.js';
import { MAX_NAMES, optionWord, SYNTAX_ERROR, TOO_MANY_NAMES } from './parse.js';
import type { ContainerRow, DoorRow, KeyFlag, KeyPositions, LocalRow, ReplyOut } from './row.js';
import { tipsOf } from './tips.js';

const LOCAL = { kind: 'local', group: 'server', acl: ['@slow', '@connection'] } as const;
const FLAGS = ['loading', 'stale'] as const;
const NAMES_LIMIT = `At most ${MAX_NAMES} names.`;
const PER_NAME = 'O(N) with N names';

const NO_KEYS: KeyPositions = { first: 0, last: 0, step: 0, flags: [] };

function writeFlags(row: DoorRow, out: ReplyOut): void {
  const flags: readonly string[] =
    row.movableKeys === undefined || row.flags.includes('movablekeys')
      ? row.flags
      : [...row.flags, 'movablekeys'];
  out.set(flags.length);
  for (const flag of flags) out.simple(flag);
}

/** Redis prints RO, RW, OW and RM in uppercase and the other key flags in lowercase. */
const flagText = (flag: KeyFlag): string => (flag.length === 2 ? flag : flag.toLowerCase());

/** Writes a Redis 7 key specification of the index and range type. */
function writeKeySpec({ first, last, step, flags }: KeyPositions, out: ReplyOut): void {
  out.map(3);
  out.text('flags');
  out.set(flags.length);
  for (const flag of flags) out.simple(flagText(flag));
  out.text('begin_search');
  out.map(2);
  out.text('type');
  out.text('index');
  out.text('spec');
  out.map(1);
  out.text('index');
  out.integer(first);
  out.text('find_keys');
  out.map(2);
  out.text('type');
  out.text('range');
  out.text('spec');
  out.map(3);
  out.text('lastkey');
  out.integer(last < 0 ? last : last - first);
  out.text('keystep');
  out.integer(step);
  out.text('limit');
  out.integer(0);
}

/** Returns two key specs if the first key's flags differ from the others. */
function specsOf({ others, ...keys }: KeyPositions): readonly KeyPositions[] {
  const { first, last, step } = keys;
  if (others === undefined || first === last) return [keys];
  return [
    { ...keys, last: first },
    { ...keys, first: first + step, flags: others },
  ];
}

/** name, arity, flags, keys, ACL categories, tips, key specifications, subcommands. */
function writeInfo(entry: Entry, out: ReplyOut): void {
  const { row, fullName } = entry;
  const keys = row.keys ?? NO_KEYS;
  const children = entry.subentries;
  out.array(10);
  out.text(fullName);
  out.integer(row.arity);
  writeFlags(row, out);
  out.integer(keys.first);
  out.integer(keys.last);
  out.integer(keys.step);
  out.set(row.acl.length);
  for (const category of row.acl) out.simple(category);
  const tips = tipsOf(entry.fullName);
  out.set(tips.length);
  for (const tip of tips) out.text(tip);
  const specs = row.keys === undefined ? [] : specsOf(row.keys);
  out.set(specs.length);
  for (const spec of specs) writeKeySpec(spec, out);
  // Redis encodes an empty subcommand list as a set and a non-empty one as an array.
  if (children.length === 0) out.set(0);
  else out.array(children.length);
  for (const child of children) writeInfo(child, out);
}

function writeDocs(entry: Entry, out: ReplyOut): void {
  const { row } = entry;
  const children = entry.subentries;
  out.map(children.length === 0 ? 4 : 5);
  out.text('summary');
  out.text(row.summary);
  out.text('since');
  out.text(row.since);
  out.text('group');
  out.text(row.group);
  out.text('complexity');
  out.text(row.complexity);
  if (children.length === 0) return;
  out.text('subcommands');
  out.map(children.length);
  for (const child of children) {
    out.text(child.fullName);
    writeDocs(child, out);
  }
}

/** The command table is immutable, so replies that list it are encoded once per protocol. */
function kept(write: (entries: readonly Entry[], out: ReplyOut) => void) {
  const known = new WeakMap<Registry, Map<number, readonly Buffer[]>>();
  return ({ door: { registry }, out }: LocalCall): void => {
    const byProtocol = known.get(registry) ?? new Map<number, readonly Buffer[]>();
    known.set(registry, byProtocol);
    let parts = byProtocol.get(out.protocol);
    if (parts === undefined) {
      const own = new ReplyWriter(out.protocol);
      write(registry.entries, own);
      parts = own.take();
      byProtocol.set(out.protocol, parts);
    }
    for (const part of parts) out.raw(part);
  };
}

const all = kept((entries, out) => {
  out.array(entries.length);
  for (const entry of entries) writeInfo(entry, out);
});

const allDocs = kept(writeAllDocs);

function writeAllDocs(entries: readonly Entry[], out: ReplyOut): void {
  out.map(entries.length);
  for (const entry of entries) {
    out.text(entry.fullName);
    writeDocs(entry, out);
  }
}

function info(call: LocalCall): void {
  const { args, door, out } = call;
  if (args.length === 0) {
    all(call);
    return;
  }
  if (args.length > MAX_NAMES) {
    out.error(TOO_MANY_NAMES);
    return;
  }
  out.array(args.length);
  for (const name of args) {
    const entry = door.registry.findText(toByteKey(name));
    if (entry === undefined) out.null();
    else writeInfo(entry, out);
  }
}

function docs(call: LocalCall): void {
  const { args, door, out } = call;
  if (args.length === 0) allDocs(call);
  else if (args.length > MAX_NAMES) out.error(TOO_MANY_NAMES);
  else
    writeAllDocs(
      args.flatMap((name) => door.registry.findText(toByteKey(name)) ?? []),
      out,
    );
}

function filterOf(kind: string, value: Uint8Array): ((entry: Entry) => boolean) | null {
  switch (kind) {
    case 'ACLCAT': {
      const wanted = `@${toByteKey(value).toLowerCase()}`;
      return ({ row }) => row.acl.includes(wanted);
    }
    case 'PATTERN': {
      const matches = glob(value, true);
      return ({ fullName }) => matches(fullName);
    }
    case 'MODULE':
      return () => false;
    default:
      return null;
  }
}

function list({ args, door, out }: LocalCall): void {
  let filter: ((entry: Entry) => boolean) | null = () => true;
  if (args.length > 0) {
    const right = args.length === 3 && optionWord(args[0]) === 'FILTERBY';
    filter = right ? filterOf(optionWord(args[1]), args[2] as Uint8Array) : null;
  }
  if (filter === null) {
    out.error(SYNTAX_ERROR);
    return;
  }
  const found = door.registry.entries
    .flatMap((entry) => (args.length === 0 ? [entry] : [entry, ...entry.subentries]))
    .filter(filter);
  out.array(found.length);
  for (const entry of found) out.text(entry.fullName);
}

interface Found {
  readonly entry: Entry;
  /** The arguments after the command name. `keys` indexes into them. */
  readonly args: readonly Uint8Array[];
  readonly keys: readonly number[];
}

/** Finds the keys of a full command line, or returns Redis's error text. */
function findKeys(registry: Registry, words: readonly Uint8Array[]): Found | string {
  const [name, second] = words.map(toByteKey);
  let entry = registry.findText(name ?? '');
  if (entry !== undefined && entry.subcommands !== null) {
    entry = second === undefined ? undefined : registry.findText(`${name}|${second}`);
  }
  if (entry === undefined) return 'ERR Invalid command specified';
  if (entry.row.keys === undefined && entry.row.movableKeys === undefined) {
    return 'ERR The command has no key arguments';
  }
  if (!fitsArity(entry.row.arity, words.length)) {
    return 'ERR Invalid number of arguments specified for command';
  }
  const args = words.slice(entry.words);
  const keys = keyIndexes(entry, args);
  if (keys === null) return 'ERR Invalid arguments specified for command';
  return { entry, args, keys };
}

function getKeys({ args, door, out }: LocalCall): void {
  const found = findKeys(door.registry, args);
  if (typeof found === 'string') {
    out.error(found);
    return;
  }
  out.array(found.keys.length);
  for (const i of found.keys) out.bulk(found.args[i] as Uint8Array);
}

function getKeysAndFlags({ args, door, out }: LocalCall): void {
  const found = findKeys(door.registry, args);
  if (typeof found === 'string') {
    out.error(found);
    return;
  }
  const { keys, keyFlags } = found.entry.row;
  const first = keyFlags?.(found.args) ?? keys?.flags ?? [];
  const others = keys?.others ?? first;
  out.array(found.keys.length);
  for (const [position, i] of found.keys.entries()) {
    const flags = position === 0 ? first : others;
    out.array(2);
    out.bulk(found.args[i] as Uint8Array);
    out.set(flags.length);
    for (const flag of flags) out.simple(flagText(flag));
  }
}

const sub = localRowsWith({ ...LOCAL, flags: FLAGS, complexity: PER_NAME });

const BARE: LocalRow = sub({
  name: 'command',
  arity: -1,
  since: '2.8.13',
  summary: 'Describes all commands.',
  handle: all,
});

const COMMAND: ContainerRow = {
  kind: 'container',
  name: 'command',
  arity: -1,
  flags: FLAGS,
  group: 'server',
  acl: LOCAL.acl,
  since: '2.8.13',
  complexity: 'O(N) with N commands',
  summary: 'Describes all commands.',
  bare: BARE,
  subcommands: [
    sub({
      name: 'count',
      arity: 2,
      since: '2.8.13',
      summary: 'Counts the commands.',
      handle: ({ door, out }) => out.integer(door.registry.entries.length),
    }),
    sub({
      name: 'info',
      usage: '[<command> ...]',
      arity: -2,
      since: '2.8.13',
      summary: 'Describes the given commands, or all of them.',
      differs: NAMES_LIMIT,
      handle: info,
    }),
    sub({
      name: 'docs',
      usage: '[<command> ...]',
      arity: -2,
      since: '7.0.0',
      summary: 'Returns documentation for the given commands, or all of them.',
      differs: NAMES_LIMIT,
      handle: docs,
    }),
    sub({
      name: 'list',
      usage: '[FILTERBY (MODULE <name>|ACLCAT <category>|PATTERN <pattern>)]',
      arity: -2,
      since: '7.0.0',
      summary: 'Lists command names, optionally filtered.',
      handle: list,
    }),
    sub({
      name: 'getkeys',
      usage: '<full-command>',
      arity: -3,
      since: '2.8.13',
      summary: 'Extracts the keys from a command.',
      handle: getKeys,
    }),
    sub({
      name: 'getkeysandflags',
      usage: '<full-command>',
      arity: -3,
      since: '7.0.0',
      summary: 'Extracts the keys and their access flags from a command.',
      handle: getKeysAndFlags,
    }),
  ],
};

export const COMMAND_DOOR_ROWS: readonly ContainerRow[] = [withHelp(COMMAND, '5.0.0')];
