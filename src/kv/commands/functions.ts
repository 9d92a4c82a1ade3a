/**
 * FCALL and FUNCTION. The node that receives an FCALL attaches the function's library (see
 * cluster/router/function-cache.ts), so the call opens only its own keys.
 */

import { bulk, isErrorReply, mapReply, OK, type Reply, setReply } from '../../api/reply.js';
import { toByteKey } from '../../common/bytes.js';
import { parseInteger } from '../../common/decimal.js';
import { RkvError } from '../../common/errors.js';
import { REDIS } from '../access/categories.js';
import { BAD_FORMAT, CommandError, subcommandSyntaxError } from '../handler/errors.js';
import type { Txn } from '../handler/txn.js';
import {
  type FunctionDefinition,
  FunctionStore,
  functionId,
  hasFlag,
  type StoredLibrary,
} from '../scripting/function-store.js';
import { withInterpreter } from '../scripting/interpreter.js';
import type { FindSpec } from '../scripting/invocation.js';
import { invalidScript, parseLibraryName, sha1Hex } from '../scripting/source.js';
import { type Access, run, SCAN_ALL } from '../spec/access.js';
import { arg, checkFlushMode, optionToken } from '../spec/args.js';
import { type Args, type CommandSpec, rkvCommand } from '../spec/spec.js';
import { RDB_VERSIONS } from '../types/rdb/rdb-object.js';
import { encodeString, type RdbReader } from '../types/rdb/rdb-strings.js';
import { openPayload, toPayload } from './dump.js';
import { chargedGlob } from './scan-options.js';
import { callSpec, SCRIPTING, splitKeys, WRITES_IN_RO } from './scripting.js';

export const FETCH_FUNCTIONS = 'rkv.functions';
/** `libraries` is null if the store still has the given revision. */
export type FetchedFunctions = readonly [
  revision: number,
  libraries:
    | readonly (readonly [sha: string, source: Uint8Array, readonly FunctionDefinition[]])[]
    | null,
];

/** RDB_OPCODE_FUNCTION2, and the format of Redis 7.0's release candidates. */
const LIBRARY_OPCODE = 245;
const PRE_GA_OPCODE = 246;
/** The code of a failure whose only cause is that the libraries are already as requested. */
const ALREADY_LOADED = 'CONDITION_FALSE';

/** Sends a large library to a worker. Unlike a call, a load gains nothing from the cache. */
const COMPILE_STEPS_PER_BYTE = 12;

const NO_FUNCTION = new CommandError('ERR Function not found', 'NO_SCRIPT');
const FUNCTION_READ = { ...SCRIPTING, since: '7.0.0', flags: ['noscript'] } as const;
const FUNCTION_WRITE = {
  ...FUNCTION_READ,
  flags: ['write', 'noscript'],
  // A function runs with the permissions of its caller, which its author could otherwise borrow.
  // SET excludes a read-only user that has the whole of `@scripting`.
  accesses: (): Access[] => [run(REDIS.set), { kind: 'write-all' }, SCAN_ALL],
} as const;
const FUNCTION_LOAD = {
  ...FUNCTION_WRITE,
  flags: ['write', 'denyoom', 'noscript'],
  complexity: 'O(N) with N bytes of source',
  differs:
    'A library is limited to 1 MiB. On the cluster port, loading the same code again succeeds, because cluster clients send it to every node.',
} as const;

export const isFunctionCall = (name: string): boolean => name === 'fcall' || name === 'fcall_ro';

export const changesLibraries = ({ name, flags }: CommandSpec): boolean =>
  name.startsWith('function|') && flags.includes('write');

/**
 * A cluster client sends a change of the libraries to every node, and expects each to succeed. Turns
 * the failure of a change that has already been made into success.
 */
export function acceptRepeatedChange(name: string, reply: Reply | RkvError): Reply | RkvError {
  if (!name.startsWith('function|') || reply instanceof RkvError || !isErrorReply(reply))
    return reply;
  if (reply.code !== ALREADY_LOADED && reply.code !== 'NOT_FOUND') return reply;
  return name === 'function|load' ? bulk(reply.text.split("'")[1] as string) : OK;
}

const fcallCommand = (name: string, summary: string, findSpec: FindSpec): CommandSpec => ({
  ...callSpec(name),
  since: '7.0.0',
  complexity: 'Depends on the function',
  summary,
  usage: 'function numkeys [key ...] [arg ...]',
  differs:
    "Changes to a library's variables last for one call. A function that exceeds its time or memory limit fails and writes nothing.",
  handler(txn, args) {
    const id = functionId(arg(args, 0));
    const library =
      txn.library === undefined ? new FunctionStore(txn).findByFunction(id) : txn.library;
    if (library === null) throw NO_FUNCTION;
    if (parseInteger(arg(args, 1)) === null)
      throw new CommandError('ERR Bad number of keys provided');
    const [keys, values] = splitKeys(args);
    return withInterpreter(txn, findSpec, (interpreter, invocation) => {
      const opened = interpreter.openLibrary(library, 'call');
      const definition = opened.functions.get(id);
      if (definition === undefined) throw NO_FUNCTION;
      const mayWrite = !hasFlag(definition, 'no-writes');
      if (mayWrite && name === 'fcall_ro') throw WRITES_IN_RO;
      invocation.mode = mayWrite ? 'write' : 'read';
      return interpreter.call(opened, definition, keys, values);
    });
  },
});

/** Runs a library's code, to learn its functions. */
function inspect(txn: Txn, findSpec: FindSpec, source: Uint8Array): StoredLibrary {
  txn.charge(source.length * COMPILE_STEPS_PER_BYTE);
  const library = { name: parseLibraryName(source), sha: sha1Hex(source), source };
  const { functions } = withInterpreter(txn, findSpec, (interpreter) =>
    interpreter.openLibrary(library, 'load'),
  );
  if (functions.size === 0) throw invalidScript('No functions registered');
  return { ...library, functions: [...functions.values()] };
}

const alreadyExists = (name: string, isSame: boolean): CommandError =>
  new CommandError(`ERR Library ${name} already exists`, isSame ? ALREADY_LOADED : 'BUSY_KEY');

/** Redis repeats an argument in these errors. */
const badArgument = (prefix: string, token: Uint8Array): CommandError =>
  new CommandError(invalidScript(`${prefix} ${toByteKey(token)}`).message);

function loadLibrary(txn: Txn, findSpec: FindSpec, args: Args): Reply {
  const unknown = args.slice(0, -1).find((option) => optionToken(option) !== 'REPLACE');
  if (unknown !== undefined) throw badArgument('Unknown option given:', unknown);
  const source = arg(args, args.length - 1);
  const name = parseLibraryName(source);
  const store = new FunctionStore(txn);
  const old = store.get(name);
  if (old !== null && args.length === 1)
    throw alreadyExists(`'${name}'`, Buffer.compare(old.source, source) === 0);
  store.delete(name);
  store.add(inspect(txn, findSpec, source));
  return bulk(name);
}

function readSource(reader: RdbReader): Uint8Array {
  try {
    return reader.string();
  } catch (error) {
    throw error === BAD_FORMAT ? invalidScript('Failed loading library payload') : error;
  }
}

function restoreLibraries(txn: Txn, findSpec: FindSpec, args: Args): Reply {
  if (args.length > 2) throw subcommandSyntaxError('FUNCTION', 'restore');
  const policy = args.length === 1 ? 'APPEND' : optionToken(args[1]);
  if (!['APPEND', 'REPLACE', 'FLUSH'].includes(policy))
    throw new CommandError(
      'ERR Wrong restore policy given, value should be either FLUSH, APPEND or REPLACE.',
    );
  const libraries = new Map<string, StoredLibrary>();
  for (const { reader } = openPayload(txn, arg(args, 0)); !reader.ended;) {
    const opcode = reader.byte();
    if (opcode === PRE_GA_OPCODE) throw invalidScript('Pre-GA function format not supported');
    if (opcode !== LIBRARY_OPCODE) throw invalidScript('given type is not a function');
    const library = inspect(txn, findSpec, readSource(reader));
    if (libraries.has(library.name)) throw alreadyExists(`'${library.name}'`, false);
    libraries.set(library.name, library);
  }
  const store = new FunctionStore(txn);
  if (policy === 'FLUSH') store.flush();
  for (const name of libraries.keys()) {
    if (!store.get(name)) continue;
    if (policy === 'APPEND') {
      const isSame = [...libraries].every(([each, { sha }]) => store.get(each)?.sha === sha);
      throw alreadyExists(name, isSame);
    }
    store.delete(name);
  }
  for (const library of libraries.values()) store.add(library);
  return OK;
}

const record = (fields: Readonly<Record<string, Reply>>): Reply =>
  mapReply(Object.entries(fields).flatMap(([name, value]) => [bulk(name), value]));

function listLibraries(txn: Txn, args: Args): Reply {
  let withCode = false;
  let pattern: Uint8Array | undefined;
  for (let i = 0; i < args.length; i++) {
    const token = optionToken(args[i]);
    if (token === 'WITHCODE' && !withCode) withCode = true;
    else if (token === 'LIBRARYNAME' && pattern === undefined) {
      pattern = args[++i];
      if (pattern === undefined) throw new CommandError('ERR library name argument was not given');
    } else throw badArgument('Unknown argument', arg(args, i));
  }
  const all = new FunctionStore(txn).list();
  const matches = pattern && chargedGlob(txn, bulk(toByteKey(pattern).toLowerCase()));
  const wanted = matches ? all.filter(({ name }) => matches(name.toLowerCase())) : all;
  return wanted.map((library) =>
    record({
      library_name: bulk(library.name),
      engine: bulk('LUA'),
      functions: library.functions.map(([name, description, flags]) =>
        record({ name, description, flags: setReply(flags.map((flag) => toByteKey(flag))) }),
      ),
      ...(withCode && { library_code: library.source }),
    }),
  );
}

/** Only the Redis API layer knows of running functions, and fills in the first value. */
export const FUNCTION_STATS: CommandSpec = {
  ...FUNCTION_READ,
  name: 'function|stats',
  arity: 2,
  flags: ['noscript', 'allow_busy'],
  complexity: 'O(N) with N nodes',
  summary: 'Returns the longest-running function, and the number of libraries and functions.',
  differs: "A running function's command is shown without its keys and arguments.",
  handler(txn) {
    const [libraries_count, functions_count] = new FunctionStore(txn).counts;
    const engines = record({ LUA: record({ libraries_count, functions_count }) });
    return record({ running_script: null, engines });
  },
};

/** @param findSpec - See `scriptingCommands`. */
export const functionCommands = (findSpec: FindSpec): readonly CommandSpec[] => [
  fcallCommand('fcall', 'Runs a function atomically.', findSpec),
  fcallCommand('fcall_ro', 'Runs a function that has the no-writes flag.', findSpec),
  {
    ...FUNCTION_LOAD,
    name: 'function|load',
    arity: -3,
    summary: 'Stores a library of functions and returns its name.',
    usage: '[REPLACE] code',
    handler: (txn, args) => loadLibrary(txn, findSpec, args),
  },
  {
    ...FUNCTION_LOAD,
    name: 'function|restore',
    arity: -3,
    summary: 'Stores the libraries of a FUNCTION DUMP payload of rkv or Redis.',
    usage: 'payload [APPEND | REPLACE | FLUSH]',
    handler: (txn, args) => restoreLibraries(txn, findSpec, args),
  },
  {
    ...FUNCTION_WRITE,
    name: 'function|delete',
    arity: 3,
    complexity: 'O(N) with N functions in the library',
    summary: 'Removes a library.',
    usage: 'library',
    differs:
      'On the cluster port, succeeds for a missing library, because cluster clients send it to every node.',
    handler(txn, args) {
      if (new FunctionStore(txn).delete(toByteKey(arg(args, 0)))) return OK;
      throw new CommandError('ERR Library not found', 'NOT_FOUND');
    },
  },
  {
    ...FUNCTION_WRITE,
    name: 'function|flush',
    arity: -2,
    complexity: 'O(1)',
    summary: 'Removes all libraries.',
    usage: '[ASYNC | SYNC]',
    handler(txn, args) {
      if (args.length > 1) throw subcommandSyntaxError('FUNCTION', 'flush');
      checkFlushMode(args, new CommandError('ERR FUNCTION FLUSH only supports SYNC|ASYNC option'));
      new FunctionStore(txn).flush();
      return OK;
    },
  },
  {
    ...FUNCTION_READ,
    name: 'function|list',
    arity: -2,
    complexity: 'O(N) with N functions',
    summary: 'Lists the libraries and their functions.',
    usage: '[LIBRARYNAME pattern] [WITHCODE]',
    handler: listLibraries,
  },
  {
    ...FUNCTION_READ,
    name: 'function|dump',
    arity: 2,
    complexity: 'O(N) with N bytes of source',
    summary: 'Serializes all libraries for FUNCTION RESTORE in rkv or Redis.',
    handler: (txn) =>
      toPayload(
        txn,
        new FunctionStore(txn)
          .list()
          .flatMap(({ source }) => [Buffer.of(LIBRARY_OPCODE), ...encodeString(source)]),
        RDB_VERSIONS['redis-7.0'],
      ),
  },
  FUNCTION_STATS,
  {
    ...SCRIPTING,
    name: FETCH_FUNCTIONS,
    arity: 2,
    ...rkvCommand('readonly', 'noscript'),
    complexity: 'O(1), or O(N) with N bytes of source',
    summary: 'Returns the revision of the function libraries and, if it differs, all of them.',
    usage: 'revision',
    handler(txn, args): FetchedFunctions {
      const store = new FunctionStore(txn);
      if (String(store.revision) === toByteKey(arg(args, 0))) return [store.revision, null];
      return [store.revision, store.list().map((each) => [each.sha, each.source, each.functions])];
    },
  },
];
