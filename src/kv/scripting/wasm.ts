/**
 * Instantiates the Lua 5.1 module of wasmoon-lua5.1 without its Emscripten runtime. The instance gets
 * no files, clock or environment, so even corrupting its memory gives a script no access to the host.
 * That memory is untrusted: the host checks every address and length that comes from it.
 */
import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { assert } from '../../common/assert.js';
import { putLatin1 } from '../../common/bytes.js';
import { TxnAbortedError } from '../handler/errors.js';
import type { Txn } from '../handler/txn.js';
import { addMetering, BYTES_PER_FUEL } from './metering.js';
import { PATCHES } from './patches.js';

// TypeScript declares WebAssembly only in its DOM library.
declare const WebAssembly: {
  Module: { new (binary: Uint8Array): object; imports(module: object): { name: string }[] };
  Instance: new <Exports>(module: object, imports: object) => { exports: Exports };
};

type WasmFunction = (...args: number[]) => number;

/** @see Lua 5.1 Reference Manual, sections 3.7 and 4.1 */
export interface LuaApi {
  luaL_newstate(): number;
  lua_checkstack(state: number, slots: number): number;
  lua_gettop(state: number): number;
  lua_settop(state: number, index: number): void;
  lua_replace(state: number, index: number): void;
  lua_pushvalue(state: number, index: number): void;
  lua_type(state: number, index: number): number;
  lua_isstring(state: number, index: number): number;
  lua_toboolean(state: number, index: number): number;
  lua_objlen(state: number, index: number): number;
  lua_tocfunction(state: number, index: number): number;
  lua_pushnil(state: number): void;
  lua_pushnumber(state: number, value: number): void;
  lua_pushlstring(state: number, pointer: number, length: number): void;
  lua_pushcclosure(state: number, functionPointer: number, upvalues: number): void;
  lua_pushboolean(state: number, value: number): void;
  lua_pushlightuserdata(state: number, pointer: number): void;
  lua_rawget(state: number, index: number): void;
  lua_rawgeti(state: number, index: number, key: number): void;
  lua_rawset(state: number, index: number): void;
  lua_rawseti(state: number, index: number, key: number): void;
  lua_createtable(state: number, arraySize: number, hashSize: number): void;
  lua_next(state: number, index: number): number;
  lua_concat(state: number, count: number): void;
  lua_pcall(state: number, args: number, results: number, handlerIndex: number): number;
  lua_error(state: number): never;
  luaL_argerror(state: number, index: number, message: number): never;
  luaL_where(state: number, level: number): void;
  luaL_checklstring(state: number, index: number, lengthPointer: number): number;
  luaL_checknumber(state: number, index: number): number;
  luaL_ref(state: number, index: number): number;
  luaL_unref(state: number, index: number, reference: number): void;
  luaL_loadbuffer(state: number, pointer: number, length: number, name: number): number;
  luaL_openlibs(state: number): void;
}

interface EmscriptenApi {
  readonly memory: { readonly buffer: ArrayBuffer; grow(pages: number): void };
  readonly __indirect_function_table: {
    get(pointer: number): WasmFunction;
    grow(count: number, value: WasmFunction): number;
  };
  __wasm_call_ctors(): void;
  emscripten_stack_init(): void;
  malloc(bytes: number): number;
  free(pointer: number): void;
  emscripten_stack_get_current(): number;
  _emscripten_stack_restore(pointer: number): void;
  setThrew(threw: number, value: number): void;
}

/** The maximum that the module declares. */
const MAX_MEMORY_MIB = 2048;
const MIB = 1024 * 1024;
const PAGE_BYTES = 64 * 1024;
const GROWTH_BYTES = 2 * MIB;
const OUT_OF_MEMORY = new TxnAbortedError(
  `ERR the script exceeded the Lua interpreter's memory limit of ${MAX_MEMORY_MIB} MiB; nothing was written`,
  'TOO_LARGE',
);

/** Reusing an import of the right type avoids renumbering the functions. Only the hidden `os.remove` needs it. */
const REFUEL_IMPORT = '__syscall_rmdir';
/** One unit of fuel, roughly one Lua instruction, costs one step of the execution budget. */
const FUEL_PER_REFILL = 4096;
const LONGJMP_STEPS = 1500;

/** Thrown through the WebAssembly frames to implement Lua's errors. */
const LONGJMP = Symbol('longjmp');

/** `(module (func (export "f") (import "e" "f") (param i32) (result i32)))` */
const ADAPTER_HEX = '0061736d0100000001060160017f017f02070101650166000007050101660000';

function instrument(binary: Buffer, refuelFunction: number): Buffer {
  for (const { from } of PATCHES) {
    const start = binary.indexOf(from);
    const occursOnce = start >= 0 && start === binary.lastIndexOf(from);
    assert(occursOnce, 'the patches must match the build of Lua');
  }
  return addMetering(binary, refuelFunction, (content) =>
    PATCHES.reduce((bytes, { from, to }) => {
      const start = bytes.indexOf(from);
      if (start < 0) return bytes;
      const rest = bytes.subarray(start + from.length);
      return Buffer.concat([bytes.subarray(0, start), to, rest]);
    }, content),
  );
}

/** Checks a value that was read from an interpreter's memory. */
export function verify(isPlausible: boolean): asserts isPlausible {
  if (!isPlausible) throw new Error("the interpreter's memory is corrupt");
}

/** Compiled WebAssembly modules, which threads can share. */
export interface LuaModules {
  readonly lua: object;
  readonly adapter: object;
}

let modules: LuaModules | null = null;

/** Null until this thread has run a script. */
export const compiledLuaModules = (): LuaModules | null => modules;

/** Saves this thread from instrumenting and compiling what another thread already has. */
export function adoptLuaModules(compiled: LuaModules | null): void {
  modules ??= compiled;
}

/** Compiles on first use, so a node that runs no scripts pays nothing. */
function compileModules(): LuaModules {
  if (modules !== null) return modules;
  const binary = readFileSync(
    createRequire(import.meta.url).resolve('wasmoon-lua5.1/dist/liblua5.1.wasm'),
  );
  const imports = WebAssembly.Module.imports(new WebAssembly.Module(binary));
  const refuelFunction = imports.findIndex(({ name }) => name === REFUEL_IMPORT);
  modules = {
    lua: new WebAssembly.Module(instrument(binary, refuelFunction)),
    adapter: new WebAssembly.Module(Buffer.from(ADAPTER_HEX, 'hex')),
  };
  return modules;
}

/** The execution budget of the running script. */
export type Meter = Pick<Txn, 'charge' | 'checkSize'>;

/**
 * A JavaScript exception passes through Lua's protected calls, so a script cannot catch it. It leaves
 * the instance in an undefined state.
 */
export class LuaInstance {
  readonly api: LuaApi & EmscriptenApi;
  /** Accounts for work, in execution budget steps. Throws to stop the script. */
  readonly charge: (steps: number) => void;
  /** Replaced when the memory grows, which any allocating call can cause. */
  heap: Buffer;
  /** The size of the heap when the running script started. Only growth beyond it is the script's. */
  idleBytes = 0;
  /** What the running host function, or the conversion of the reply, has allocated outside the heap. */
  hostBytes = 0;
  readonly #meter: () => Meter | null;
  readonly #scratch: number;

  /** @param meter - Returns null while no script is running. */
  constructor(meter: () => Meter | null) {
    this.#meter = meter;
    this.charge = (steps) => meter()?.charge(steps);
    const { lua } = compileModules();
    const denied = WebAssembly.Module.imports(lua).map(({ name }) => [
      name,
      () => {
        throw new Error(`the Lua interpreter called ${name}`);
      },
    ]);
    const env = { ...Object.fromEntries(denied), ...this.#imports() };
    this.api = new WebAssembly.Instance<LuaApi & EmscriptenApi>(lua, {
      env,
      wasi_snapshot_preview1: env,
    }).exports;
    this.heap = Buffer.from(this.api.memory.buffer);
    this.api.emscripten_stack_init();
    this.api.__wasm_call_ctors();
    this.#scratch = this.api.malloc(PAGE_BYTES);
  }

  /** Returns a C function pointer that calls `run`. */
  addFunction(run: (state: number) => number): number {
    const { exports } = new WebAssembly.Instance<{ f: WasmFunction }>(compileModules().adapter, {
      e: { f: run },
    });
    return this.api.__indirect_function_table.grow(1, exports.f);
  }

  /** Accounts for using a region of the heap. A negative length would otherwise refund steps. */
  chargeRegion(pointer: number, length: number, bytesPerStep = BYTES_PER_FUEL): void {
    verify(pointer >= 0 && length >= 0 && pointer + length <= this.heap.length);
    this.charge(length / bytesPerStep);
  }

  /** Call before building a host value. A small table can refer to the same value any number of times. */
  allocateOnHost(bytes: number): void {
    this.hostBytes += bytes;
    this.#meter()?.checkSize(this.hostBytes, bytes);
  }

  /** Call before allocating a copy of data that is accounted for already. */
  reserveTemporary(bytes: number): void {
    this.#meter()?.checkSize(0, bytes);
  }

  /** Copies bytes or latin1 text into the heap. Call `release` before the next copy. */
  copyIn(data: Uint8Array | string): number {
    const pointer = data.length <= PAGE_BYTES ? this.#scratch : this.api.malloc(data.length);
    this.chargeRegion(pointer, data.length);
    // V8 flattens concatenated text into a copy.
    if (typeof data === 'string' && pointer !== this.#scratch) this.reserveTemporary(data.length);
    if (typeof data === 'string') putLatin1(this.heap, pointer, data);
    else this.heap.set(data, pointer);
    return pointer;
  }

  release(pointer: number): void {
    if (pointer !== this.#scratch) this.api.free(pointer);
  }

  #imports(): Record<string, (a: number, b: number, c: number) => unknown> {
    return {
      [REFUEL_IMPORT]: (missingFuel) => {
        // A corrupt interpreter can pass any value, and a negative one would refund steps.
        this.charge((missingFuel >>> 0) + FUEL_PER_REFILL);
        return FUEL_PER_REFILL;
      },
      // An error code leaves the environment empty.
      environ_sizes_get: () => 1,
      emscripten_resize_heap: (requestedBytes) => {
        const bytes = Math.ceil((requestedBytes >>> 0) / GROWTH_BYTES) * GROWTH_BYTES;
        this.#meter()?.checkSize(bytes - this.idleBytes, bytes - this.heap.length);
        if (bytes > MAX_MEMORY_MIB * MIB) throw OUT_OF_MEMORY;
        verify(bytes > this.heap.length);
        this.api.memory.grow((bytes - this.heap.length) / PAGE_BYTES);
        this.heap = Buffer.from(this.api.memory.buffer);
        return 1;
      },
      _emscripten_throw_longjmp: () => {
        this.charge(LONGJMP_STEPS);
        throw LONGJMP;
      },
      invoke_vii: (pointer, first, second) => {
        const stackPointer = this.api.emscripten_stack_get_current();
        try {
          this.api.__indirect_function_table.get(pointer)(first, second);
        } catch (thrown) {
          if (thrown !== LONGJMP) throw thrown;
          this.api._emscripten_stack_restore(stackPointer);
          this.api.setThrew(1, 0);
        }
      },
    };
  }
}
