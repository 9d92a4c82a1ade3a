/**
 * EVAL, EVALSHA and SCRIPT. The node that receives an EVALSHA rewrites it to EVAL (see
 * cluster/router/script-router.ts), so a shard needs no state to run a script.
 */

import { bulk, OK } from '../../api/reply.js';
import { parseSafeInteger } from '../../common/decimal.js';
import { keyAccesses } from '../access/command-accesses.js';
import { CommandError } from '../handler/errors.js';
import type { Txn } from '../handler/txn.js';
import { withInterpreter } from '../scripting/interpreter.js';
import { type FindSpec, scriptUser } from '../scripting/invocation.js';
import { ScriptStore } from '../scripting/script-store.js';
import { allowsFullDisk, parseSha } from '../scripting/source.js';
import type { Access } from '../spec/access.js';
import { arg, checkFlushMode, integerArg, optionToken } from '../spec/args.js';
import { type Args, type CommandSpec, type KeyFlag, rkvCommand } from '../spec/spec.js';

export const FETCH_SCRIPTS = 'rkv.scripts';
export type FetchedScripts = readonly [flushedAt: number, bodies: readonly (Uint8Array | null)[]];

const NO_SCRIPT = new CommandError('NOSCRIPT No matching script. Please use EVAL.', 'NO_SCRIPT');
export const WRITES_IN_RO = new CommandError(
  'ERR Can not execute a script with write flag using *_ro command.',
);
export const SCRIPTING = {
  group: 'scripting',
  since: '2.6.0',
  accesses: (): Access[] => [],
} as const;

/** Returns null if `numkeys` is invalid. */
export function scriptKeyIndexes(args: Args): number[] | null {
  const count = parseSafeInteger(arg(args, 1), 0);
  return count === null || count > args.length - 2
    ? null
    : args.slice(0, count).map((_, i) => i + 2);
}

/** Splits what follows `numkeys` into the keys and the other arguments. */
export function splitKeys(args: Args): [keys: Args, values: Args] {
  const count = integerArg(args, 1);
  if (count < 0) throw new CommandError("ERR Number of keys can't be negative");
  if (count > args.length - 2)
    throw new CommandError("ERR Number of keys can't be greater than number of args");
  return [args.slice(2, 2 + count), args.slice(2 + count)];
}

/** What the specs of EVAL, FCALL and their variants share. */
export function callSpec(name: string) {
  const isReadOnly = name.endsWith('_ro');
  const keyFlags: KeyFlag[] = isReadOnly ? ['RO', 'ACCESS'] : ['RW', 'ACCESS', 'UPDATE'];
  return {
    ...SCRIPTING,
    name,
    arity: -3,
    flags: isReadOnly
      ? ['readonly', 'noscript', 'movablekeys']
      : ['write', 'denyoom', 'noscript', 'movablekeys'],
    keys: { first: 0, last: 0, step: 0, flags: keyFlags },
    // Declared keys are locked before the script runs, so checking its calls would be too late.
    accesses: (args: Args) => keyAccesses(args, scriptKeyIndexes(args) ?? [], keyFlags),
    movableKeys: scriptKeyIndexes,
    hasUndeclaredKeys: true,
  } satisfies Partial<CommandSpec>;
}

function evalCommand(name: string, summary: string, findSpec: FindSpec): CommandSpec {
  const isReadOnly = name.endsWith('_ro');
  const takesSha = name.startsWith('evalsha');
  return {
    ...callSpec(name),
    since: isReadOnly ? '7.0.0' : '2.6.0',
    complexity: 'Depends on the script',
    summary,
    usage: `${takesSha ? 'sha1' : 'script'} numkeys [key ...] [arg ...]`,
    differs: 'A script that exceeds its time or memory limit fails and writes nothing.',
    allowsFullDisk: (args) => allowsFullDisk(arg(args, 0)),
    handler(txn, args) {
      const [keys, values] = splitKeys(args);
      const body = takesSha ? txn.scripts?.get(parseSha(arg(args, 0))) : arg(args, 0);
      if (body === undefined) throw NO_SCRIPT;
      return withInterpreter(txn, findSpec, (interpreter, invocation) => {
        const script = interpreter.compile(body);
        txn.scripts ??= new Map();
        txn.scripts.set(script.sha, body);
        const mayWrite = !(script.flags?.includes('no-writes') ?? isReadOnly);
        if (isReadOnly && mayWrite) throw WRITES_IN_RO;
        invocation.mode = mayWrite ? 'write' : 'read';
        return interpreter.run(script, keys, values);
      });
    },
  };
}

function storedBodies(txn: Txn, shas: Args): (Uint8Array | null)[] {
  const store = new ScriptStore(txn);
  return shas.map((sha) => store.get(parseSha(sha)));
}

/** @param findSpec - Looks up the commands that scripts call. Importing the table would be a cycle. */
export const scriptingCommands = (findSpec: FindSpec): readonly CommandSpec[] => [
  evalCommand('eval', 'Runs a Lua script atomically.', findSpec),
  evalCommand('evalsha', 'Runs a cached Lua script atomically.', findSpec),
  evalCommand('eval_ro', 'Runs a read-only Lua script.', findSpec),
  evalCommand('evalsha_ro', 'Runs a cached read-only Lua script.', findSpec),
  {
    ...SCRIPTING,
    name: 'script|load',
    arity: 3,
    flags: ['write', 'denyoom', 'noscript'],
    complexity: 'O(N) with N bytes of source',
    summary: 'Stores a script and returns its SHA-1 digest.',
    usage: 'script',
    differs:
      'Durable and cluster-wide, so a nearly full disk rejects it once about 4 MiB of scripts are stored. A user that may not run SET keeps only its latest 10,000 scripts or 12 MiB.',
    handler(txn, args) {
      const user = scriptUser(txn);
      const body = arg(args, 0);
      const { sha } = withInterpreter(txn, findSpec, (interpreter) => interpreter.compile(body));
      new ScriptStore(txn).add(user.name, sha, body, user.permissions?.mayWrite === false);
      return bulk(sha);
    },
  },
  {
    ...SCRIPTING,
    name: 'script|exists',
    arity: -3,
    flags: ['noscript'],
    complexity: 'O(N) with N digests',
    summary: 'Checks which scripts are cached.',
    usage: 'sha1 [sha1 ...]',
    handler: (txn, args) => storedBodies(txn, args).map((body) => Number(body !== null)),
  },
  {
    ...SCRIPTING,
    name: 'script|flush',
    arity: -2,
    flags: ['write', 'noscript'],
    complexity: 'O(1)',
    summary: 'Removes all cached scripts.',
    usage: '[ASYNC | SYNC]',
    handler(txn, args) {
      checkFlushMode(args, new CommandError('ERR SCRIPT FLUSH only support SYNC|ASYNC option'));
      new ScriptStore(txn).flush(txn.now);
      txn.scripts?.clear();
      return OK;
    },
  },
  {
    ...SCRIPTING,
    name: 'script|debug',
    arity: 3,
    flags: ['noscript'],
    since: '3.2.0',
    complexity: 'O(1)',
    summary: 'Sets the debug mode of scripts.',
    usage: 'NO',
    differs: 'There is no debugger; only NO is accepted.',
    handler(_, args) {
      const mode = optionToken(args[0]);
      if (mode === 'NO') return OK;
      if (mode !== 'YES' && mode !== 'SYNC')
        throw new CommandError('ERR Use SCRIPT DEBUG YES/SYNC/NO');
      throw new CommandError('ERR the Lua debugger is not supported', 'NOT_ALLOWED');
    },
  },
  {
    ...SCRIPTING,
    name: FETCH_SCRIPTS,
    arity: -2,
    ...rkvCommand('readonly', 'noscript'),
    complexity: 'O(N) with N digests',
    summary: 'Returns the time of the last SCRIPT FLUSH and the source of loaded scripts.',
    usage: 'sha1 [sha1 ...]',
    handler: (txn, args): FetchedScripts => [
      new ScriptStore(txn).flushedAt,
      storedBodies(txn, args),
    ],
  },
];
