/**
 * Compiles and runs scripts and functions. Each user has a Lua interpreter with its own memory, so a script that
 * exploits a bug in Lua cannot read or alter the scripts of another user.
 */

import { LRUCache } from 'lru-cache';
import type { Reply } from '../../api/reply.js';
import { assert, must } from '../../common/assert.js';
import { toByteKey } from '../../common/bytes.js';
import type { MemoryBudget } from '../../memory/budget.js';
import { BYTES_PER_STEP, OVER_BUDGET, SHORT_STEPS } from '../handler/budget.js';
import { CommandError, TxnAbortedError } from '../handler/errors.js';
import type { FunctionLibrary, Txn } from '../handler/txn.js';
import type { Args } from '../spec/spec.js';
import { type FunctionDefinition, functionId } from './function-store.js';
import { type FindSpec, Invocation } from './invocation.js';
import { BIT } from './libraries/bit.js';
import { cjsonLibrary, defaultJsonSettings } from './libraries/cjson.js';
import { CMSGPACK } from './libraries/cmsgpack.js';
import { redisLibrary } from './libraries/redis.js';
import { baseOverrides, mathOverrides, stringOverrides } from './libraries/standard.js';
import { STRUCT } from './libraries/struct.js';
import { readReply, scriptError, singleLine } from './replies.js';
import { SANDBOX_SOURCE } from './sandbox.js';
import { invalidScript, libraryCode, parseSource, sha1Hex, sourceId } from './source.js';
import { GLOBALS, type HostFunction, type Library, LuaStack, REGISTRY } from './stack.js';
import { LuaInstance, type Meter } from './wasm.js';

/** Valid only within the `withInterpreter` call that compiled it. */
export interface CompiledScript {
  readonly sha: string;
  /** Null without a shebang. */
  readonly flags: readonly string[] | null;
  readonly reference: number;
}

/** Valid only within the `withInterpreter` call that opened it. */
interface OpenedLibrary {
  /** By lowercase name. */
  readonly functions: ReadonlyMap<string, FunctionDefinition>;
  /** Refers to the Lua function that finds a callback. */
  readonly reference: number;
  readonly sourceBytes: number;
}

// Fixed slots on the stack of Lua's main coroutine.
const SCRIPT_GLOBALS = 1;
const ERROR_HANDLER = 2;
const OPEN_LIBRARY = 3;
const RESULT = 4;

const MAX_COMPILED_SCRIPTS = 1000;
const MAX_COMPILED_SOURCE_BYTES = 4 * 1024 * 1024;
/** WebAssembly memory cannot shrink, so an interpreter that has grown beyond this is replaced. */
const MAX_IDLE_MEMORY_BYTES = 48 * 1024 * 1024;
/** Holds about 60 interpreters. An evicted one is created again when needed. */
const MAX_POOL_BYTES = 320 * 1024 * 1024;
/** Even without free memory, a few users' scripts must not each pay for a new interpreter. */
const MIN_POOL_BYTES = 16 * 1024 * 1024;
const SCRIPT_STEPS = 200;
const MAX_OPENED_SOURCE_BYTES = 8 * 1024 * 1024;

/** About 100 ms. It ignores the library's size, since any call may run the code on the event loop. */
const MAX_RUN_STEPS = 10_000_000;
const MAX_COMPILE_STEPS_PER_BYTE = 50;
/** The cost varies with garbage collection, and a stored library must not fail to open. */
const REOPEN_MARGIN = 2;
const LOAD_TIMEOUT = invalidScript('Error registering functions: ERR FUNCTION LOAD timeout');

export class Interpreter {
  invocation: Invocation | null = null;
  /** False if an exception has unwound the interpreter in the middle of an operation. */
  isIntact = true;
  /** Set while a library is prepared. */
  #setupMeter: Meter | null = null;
  readonly #instance = new LuaInstance(() => this.#setupMeter ?? this.invocation);
  readonly #lua: LuaStack;
  readonly #pushFunction: (run: HostFunction) => void;
  /** By `sourceId`. */
  readonly #compiled = new LRUCache<string, CompiledScript>({
    max: MAX_COMPILED_SCRIPTS,
    maxSize: MAX_COMPILED_SOURCE_BYTES,
    dispose: ({ reference }) => this.#lua.releaseReference(reference),
  });
  /** By digest. */
  readonly #opened = new LRUCache<string, OpenedLibrary>({
    maxSize: MAX_OPENED_SOURCE_BYTES,
    sizeCalculation: ({ sourceBytes }) => sourceBytes,
    dispose: ({ reference }) => this.#lua.releaseReference(reference),
  });

  constructor() {
    const { api } = this.#instance;
    const state = api.luaL_newstate();
    api.luaL_openlibs(state);
    this.#lua = new LuaStack(this.#instance, state);
    this.#pushFunction = this.#lua.hostFunctionPusher();
    const running = (): Invocation => must(this.invocation, 'running script');
    this.#install('_G', baseOverrides);
    this.#install('string', stringOverrides);
    this.#install('math', () => mathOverrides(running));
    this.#install('os', () => ({ clock: (lua) => lua.push(running().cpuSeconds) }));
    this.#install('redis', () => redisLibrary(running));
    this.#install('cjson', () =>
      cjsonLibrary(() => this.invocation?.jsonSettings ?? defaultJsonSettings()),
    );
    this.#install('cmsgpack', () => CMSGPACK);
    this.#install('struct', () => STRUCT);
    this.#install('bit', () => BIT);
    const isReady = this.#lua.compile(SANDBOX_SOURCE, '=sandbox') && this.#lua.protectedCall(0, 3);
    assert(isReady, 'the Lua sandbox must load');
  }

  get memoryBytes(): number {
    return this.#instance.heap.length + this.#compiled.calculatedSize;
  }

  /** Charges all further work and memory to an invocation. */
  begin(invocation: Invocation): void {
    this.invocation = invocation;
    // The budget may have run out just after a callback was pushed.
    this.#lua.top = RESULT - 1;
    this.#instance.idleBytes = this.#instance.heap.length;
    this.#instance.hostBytes = 0;
  }

  /** @throws {CommandError} `BAD_SCRIPT` if the script is invalid. */
  compile(body: Uint8Array): CompiledScript {
    const lua = this.#lua;
    lua.charge(SCRIPT_STEPS + body.length / BYTES_PER_STEP);
    const id = sourceId(body);
    const cached = this.#compiled.get(id);
    if (cached !== undefined) return cached;
    lua.charge(body.length);
    const { code, flags } = parseSource(toByteKey(body));
    this.isIntact = false;
    if (!lua.compile(code, '@user_script')) this.#fail('compiling script (new function)');
    const script = { sha: sha1Hex(body), flags, reference: lua.createReference() };
    this.#compiled.set(id, script, { size: body.length + 1 });
    this.isIntact = true;
    return script;
  }

  /** A script's error is returned instead of thrown, which keeps the writes made before it. */
  run({ reference, sha }: CompiledScript, keys: Args, args: Args): Reply {
    const lua = this.#lua;
    this.isIntact = false;
    this.#setGlobalArray('KEYS', keys);
    this.#setGlobalArray('ARGV', args);
    lua.getItem(REGISTRY, reference);
    return this.#invoke(0, sha);
  }

  /**
   * Compiles a library and runs its code, unless this interpreter already has.
   *
   * @throws {CommandError} `BAD_SCRIPT` if the library is invalid.
   */
  openLibrary({ sha, source }: FunctionLibrary, purpose: 'load' | 'call'): OpenedLibrary {
    const lua = this.#lua;
    const sourceBytes = source.length;
    const margin = purpose === 'load' ? 1 : REOPEN_MARGIN;
    const maxSteps = margin * (MAX_RUN_STEPS + MAX_COMPILE_STEPS_PER_BYTE * sourceBytes);
    const open = (limitRest: (steps: number) => void): OpenedLibrary => {
      lua.pushCopy(OPEN_LIBRARY);
      if (!lua.compile(libraryCode(source), '@user_function')) this.#fail('compiling function');
      limitRest(margin * MAX_RUN_STEPS);
      if (!lua.protectedCall(1, 2)) this.#fail('registering functions');
      const definitions = readReply(lua, RESULT + 1, 2) as FunctionDefinition[];
      lua.pop();
      const functions = new Map(definitions.map((each) => [functionId(each[0]), each]));
      const opened = { functions, reference: lua.createReference(), sourceBytes };
      this.#opened.set(sha, opened);
      return opened;
    };
    return this.#opened.get(sha) ?? this.#setUp(maxSteps, open);
  }

  /** Like `run`, for a function. */
  call(library: OpenedLibrary, [name]: FunctionDefinition, keys: Args, args: Args): Reply {
    const lua = this.#lua;
    this.#setUp(REOPEN_MARGIN * MAX_RUN_STEPS, () => {
      lua.getItem(REGISTRY, library.reference);
      lua.push(functionId(name));
      if (!lua.protectedCall(1, 1)) this.#fail('registering functions');
    });
    this.isIntact = false;
    lua.charge(SCRIPT_STEPS);
    this.#setGlobalArray('KEYS', null);
    this.#setGlobalArray('ARGV', null);
    for (const values of [keys, args]) lua.pushArray(values, (value) => lua.push(value));
    return this.#invoke(2, toByteKey(name));
  }

  /**
   * Prepares a library under a limit of its own, and charges part of the cost afterwards. Exceeding the
   * budget halfway would discard the interpreter, so a large library would never be cached.
   */
  #setUp<T>(maxSteps: number, prepare: (limitRest: (steps: number) => void) => T): T {
    const invocation = must(this.invocation, 'running script');
    let steps = 0;
    let limit = maxSteps;
    this.#setupMeter = {
      charge(more) {
        steps += more;
        if (steps > limit) throw LOAD_TIMEOUT;
      },
      checkSize: (bytes, newBytes) => invocation.checkSize(bytes, newBytes),
    };
    this.isIntact = false;
    try {
      const result = prepare((rest) => {
        limit = steps + rest;
      });
      this.isIntact = true;
      return result;
    } finally {
      this.#setupMeter = null;
      invocation.charge(Math.min(steps, SHORT_STEPS / 2));
    }
  }

  /** Throws the error on top of the stack. */
  #fail(activity: string): never {
    const message = this.#lua.text(-1);
    this.#lua.top = RESULT - 1;
    this.isIntact = true;
    throw invalidScript(`Error ${activity}: ${message}`);
  }

  /** Calls the function that has been pushed with its arguments. */
  #invoke(argumentCount: number, name: string): Reply {
    const lua = this.#lua;
    const hasSucceeded = lua.protectedCall(argumentCount, 1, ERROR_HANDLER);
    this.#instance.hostBytes = 0;
    const reply = hasSucceeded
      ? readReply(lua, RESULT, must(this.invocation, 'running script').protocol)
      : this.#readError(name);
    lua.top = RESULT - 1;
    this.isIntact = true;
    return reply;
  }

  #readError(name: string): Reply {
    const lua = this.#lua;
    // Lua bypasses the error handler if an allocation or the handler itself fails.
    if (lua.type(RESULT) !== 'table') throw new Error(lua.text(RESULT));
    lua.getField(RESULT, 'text');
    const text = lua.text(-1);
    if (lua.getField(RESULT, 'position') === 'nil') return scriptError(text);
    return scriptError(`${text} script: ${name}, on ${lua.text(-1)}.`);
  }

  #setGlobalArray(name: string, values: Args | null): void {
    const lua = this.#lua;
    lua.push(name);
    if (values === null) lua.push(null);
    else lua.pushArray(values, (value) => lua.push(value));
    lua.setPair(SCRIPT_GLOBALS);
  }

  /** Adds functions to a global table, creating it if necessary. */
  #install(name: string, create: (original: (name: string) => HostFunction) => Library): void {
    const lua = this.#lua;
    lua.push(name);
    if (lua.getField(GLOBALS, name) === 'nil') {
      lua.pop();
      lua.pushTable();
    }
    const table = lua.top;
    const library = create((functionName) => {
      lua.getField(table, functionName);
      return lua.nativeFunction(-1);
    });
    lua.top = table;
    for (const [functionName, run] of Object.entries(library)) {
      lua.push(functionName);
      this.#pushFunction(run);
      lua.setPair(table);
    }
    lua.setPair(GLOBALS);
  }
}

const createPool = () => new LRUCache<string, Interpreter>({ maxSize: MAX_POOL_BYTES });
let pool = createPool();
let poolBudget: MemoryBudget | null = null;

/**
 * @internal Lets a simulation start from a known state. The steps that a script is charged depend on its
 * interpreter's compiled scripts, garbage and remaining fuel.
 */
export const discardInterpreters = (): void => pool.clear();

/** @internal Calls `run` as if on a new thread, which has no interpreters yet. See `discardInterpreters`. */
export function withNewInterpreters(run: () => void): void {
  const original = pool;
  pool = createPool();
  try {
    run();
  } finally {
    pool = original;
  }
}

/** Charges this thread's interpreters to a budget. They keep at most a third of what others leave. */
export function meterInterpreters(memory: MemoryBudget): void {
  poolBudget = memory;
  let chargedBytes = 0;
  memory.meter('lua', () => {
    const maxBytes = Math.max(MIN_POOL_BYTES, (memory.freeBytes + chargedBytes) / 3);
    while (pool.calculatedSize > maxBytes) pool.pop();
    chargedBytes = pool.calculatedSize;
    return chargedBytes;
  });
}

/**
 * Calls `use` with the interpreter of the transaction's user, and charges its work to the transaction.
 *
 * @throws {TxnAbortedError} If the script exceeds a limit or crashes the interpreter.
 */
export function withInterpreter<T>(
  txn: Txn,
  findSpec: FindSpec,
  use: (interpreter: Interpreter, invocation: Invocation) => T,
): T {
  const invocation = new Invocation(txn, findSpec);
  const owner = invocation.user.interpreterKey;
  const pooled = pool.get(owner);
  const interpreter = pooled ?? new Interpreter();
  const pooledBytes = pooled?.memoryBytes;
  interpreter.begin(invocation);
  try {
    const result = use(interpreter, invocation);
    if (invocation.abandonedBy !== null) throw invocation.abandonedBy;
    return result;
  } catch (thrown) {
    const isExpected =
      thrown === OVER_BUDGET || thrown instanceof CommandError || thrown instanceof TxnAbortedError;
    throw invocation.abandonedBy ?? (isExpected ? thrown : crashed(thrown));
  } finally {
    interpreter.invocation = null;
    const size = interpreter.memoryBytes;
    const isReusable = interpreter.isIntact && size <= MAX_IDLE_MEMORY_BYTES;
    // The cache updates the size of an entry only when it is inserted.
    if (!isReusable || size !== pooledBytes) pool.delete(owner);
    if (isReusable && size !== pooledBytes) pool.set(owner, interpreter, { size });
    if (size !== pooledBytes) poolBudget?.refresh();
  }
}

const crashed = (thrown: unknown): TxnAbortedError =>
  new TxnAbortedError(
    `ERR the script was aborted (${singleLine(String(thrown))}); nothing was written`,
    'SCRIPT_FAILED',
  );
