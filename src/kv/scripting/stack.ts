/** A binary-safe view of Lua's C API. JavaScript strings are latin1: one character per byte. */
import { ByteWriter } from '../../common/byte-codec.js';
import { copyRange, EMPTY_BYTES, getLatin1 } from '../../common/bytes.js';
import { ByteSpan } from '../../storage/tree/element-view.js';
import { type LuaApi, type LuaInstance, verify } from './wasm.js';

const TYPES = [
  'nil',
  'boolean',
  'userdata',
  'number',
  'string',
  'table',
  'function',
  'userdata',
  'thread',
] as const;
const NO_VALUE = -1;
const SLOT_BYTES = 16;
/** The offsets of `lua_State.ci` and `CallInfo.nresults` in the pinned build. */
const CALL_INFO_OFFSET = 20;
const RESULTS_OFFSET = 16;

export const REGISTRY = -10_000;
export const GLOBALS = -10_002;
const FIRST_UPVALUE = -10_003;

const HOST_CALL_STEPS = 40;
const STRING_STEPS = 16;
const PAIR_STEPS = 4;
const READ_BYTES_PER_STEP = 4;
/** The host's memory for a converted value, apart from the bytes of a string. */
const HOST_VALUE_BYTES = 64;

/** Takes its arguments from the stack, pushes its results and returns their number. */
export type HostFunction = (lua: LuaStack) => number;
export type Library = Readonly<Record<string, HostFunction>>;
type Scalar = null | boolean | number | string | Uint8Array;

const span = new ByteSpan();
const builder = new ByteWriter();

/** The stack of one Lua thread. Indexes start at 1; negative ones count from the top. */
export class LuaStack {
  readonly charge: (steps: number) => void;
  readonly #instance: LuaInstance;
  readonly #api: LuaApi;
  readonly #state: number;

  constructor(instance: LuaInstance, state: number) {
    this.charge = instance.charge;
    this.#instance = instance;
    this.#api = instance.api;
    this.#state = state;
  }

  get top(): number {
    const top = this.#api.lua_gettop(this.#state);
    verify(top >= 0 && top * SLOT_BYTES < this.#instance.heap.length);
    return top;
  }

  set top(index: number) {
    this.#api.lua_settop(this.#state, index);
  }

  pop(count = 1): void {
    this.top = -count - 1;
  }

  /** Makes room for one more level of nested tables. Lua does not check for overflow on push. */
  reserve(): void {
    if (!this.#api.lua_checkstack(this.#state, 12)) this.fail('stack overflow');
  }

  /** A missing argument is `nil`. */
  type(index: number): (typeof TYPES)[number] {
    const tag = this.#api.lua_type(this.#state, index);
    const type = tag === NO_VALUE ? 'nil' : TYPES[tag];
    verify(type !== undefined);
    return type;
  }

  isStringOrNumber(index: number): boolean {
    return this.#api.lua_isstring(this.#state, index) !== 0;
  }

  boolean(index: number): boolean {
    return this.#api.lua_toboolean(this.#state, index) !== 0;
  }

  /** Raises a Lua error unless the value converts to a number. */
  number(index: number): number {
    return this.#api.luaL_checknumber(this.#state, index);
  }

  /** Truncates a number. `fallback` makes the argument optional. */
  integer(index: number, fallback?: number): number {
    if (fallback !== undefined && this.type(index) === 'nil') return fallback;
    return Math.trunc(this.number(index)) || 0;
  }

  length(index: number): number {
    return this.#api.lua_objlen(this.#state, index);
  }

  /** Converts a number in place, and raises a Lua error for any other non-string. */
  text(index: number): string {
    const pointer = this.#api.luaL_checklstring(this.#state, index, 0);
    const end = pointer + this.#chargeString(index, pointer);
    return getLatin1(this.#instance.heap, pointer, end);
  }

  /** Like `text`, but returns a copy of the bytes. */
  bytes(index: number): Buffer {
    const pointer = this.#api.luaL_checklstring(this.#state, index, 0);
    return copyRange(this.#instance.heap, pointer, this.#chargeString(index, pointer));
  }

  /** Like `bytes`, without the copy, for `pushWritten`. The result is valid until the next use of the stack. */
  span(index: number): ByteSpan {
    const pointer = this.#api.luaL_checklstring(this.#state, index, 0);
    const end = pointer + this.#chargeString(index, pointer);
    span.set(this.#instance.heap, pointer, end);
    return span;
  }

  /**
   * Gives access to a string without copying it, for as long as it stays on the stack. Call the result
   * for each access: growing the heap invalidates a view.
   */
  view(index: number): () => Buffer {
    const pointer = this.#api.luaL_checklstring(this.#state, index, 0);
    const length = this.length(index);
    this.#instance.chargeRegion(pointer, length, Infinity);
    let view: Buffer | undefined;
    return () => {
      // An invalidated view is empty.
      if (!view?.length) view = this.#instance.heap.subarray(pointer, pointer + length);
      return view;
    };
  }

  /** Accounts for converting one value of a table into a host value. */
  chargeValue(steps: number, hostBytes = HOST_VALUE_BYTES): void {
    this.charge(steps);
    this.#instance.allocateOnHost(hostBytes);
  }

  /** Returns 1, so that a host function can end with `return lua.push(result)`. */
  push(value: Scalar): 1 {
    if (value === null) this.#api.lua_pushnil(this.#state);
    else if (typeof value === 'number') this.#api.lua_pushnumber(this.#state, value);
    else if (typeof value === 'boolean') this.#api.lua_pushboolean(this.#state, Number(value));
    else {
      this.charge(STRING_STEPS);
      const pointer = this.#instance.copyIn(value);
      this.#api.lua_pushlstring(this.#state, pointer, value.length);
      this.#instance.release(pointer);
    }
    return 1;
  }

  /** Pushes the bytes that `write` produces as a string. `write` must not run Lua code. */
  pushWritten(write: (out: ByteWriter) => void): 1 {
    // Doubling a large buffer takes hundreds of megabytes at once, and the copy cannot be interrupted.
    builder.beforeGrowth = (bytes) => this.#instance.reserveTemporary(bytes);
    try {
      write(builder);
      return this.push(builder.buffer.subarray(0, builder.offset));
    } finally {
      builder.reset();
      // These would keep the memory of a discarded interpreter alive.
      builder.beforeGrowth = null;
      span.set(EMPTY_BYTES);
    }
  }

  /** Pushes `length` bytes of the string at an index, without copying them to the host. */
  pushSubstring(index: number, offset: number, length: number): void {
    const pointer = this.#api.luaL_checklstring(this.#state, index, 0) + offset;
    this.charge(STRING_STEPS);
    this.#instance.chargeRegion(pointer, length);
    this.#api.lua_pushlstring(this.#state, pointer, length);
  }

  pushCopy(index: number): void {
    this.#api.lua_pushvalue(this.#state, index);
  }

  /** Pushes `cjson.null`, the only userdata that scripts can obtain. */
  pushNullPointer(): void {
    this.#api.lua_pushlightuserdata(this.#state, 0);
  }

  pushTable(arraySize = 0): void {
    this.reserve();
    this.#api.lua_createtable(this.#state, arraySize, 0);
  }

  pushArray<T>(items: readonly T[], pushItem: (item: T) => void): void {
    this.pushTable(items.length);
    for (let i = 0; i < items.length; i++) {
      pushItem(items[i] as T);
      this.setItem(-2, i + 1);
    }
  }

  /** Pushes `{[name] = value}`. */
  pushRecord(name: string, value: Scalar): 1 {
    this.pushTable();
    this.push(name);
    this.push(value);
    this.setPair(-3);
    return 1;
  }

  /**
   * Returns a function that pushes host functions, which are never freed. They share one C function,
   * which finds their index in an upvalue, because adding a C function is slow.
   */
  hostFunctionPusher(): (run: HostFunction) => void {
    const functions: HostFunction[] = [];
    const dispatch = this.#instance.addFunction((state) => {
      this.charge(HOST_CALL_STEPS);
      this.#instance.hostBytes = 0;
      const lua = state === this.#state ? this : new LuaStack(this.#instance, state);
      const run = functions[lua.number(FIRST_UPVALUE)];
      verify(run !== undefined);
      return run(lua);
    });
    return (run) => {
      this.push(functions.push(run) - 1);
      this.#api.lua_pushcclosure(this.#state, dispatch, 1);
    };
  }

  /** Returns a C function without upvalues, to be run on the caller's stack frame. */
  nativeFunction(index: number): HostFunction {
    const run = this.#instance.api.__indirect_function_table.get(
      this.#api.lua_tocfunction(this.#state, index),
    );
    return (lua) => run(lua.#state);
  }

  /** Pops a value into an existing slot. */
  replace(index: number): void {
    this.#api.lua_replace(this.#state, index);
  }

  /** Pushes a field and returns its type. `table` must not count from the top. */
  getField(table: number, name: string): (typeof TYPES)[number] {
    this.push(name);
    this.#api.lua_rawget(this.#state, table);
    return this.type(-1);
  }

  getItem(table: number, key: number): void {
    this.#api.lua_rawgeti(this.#state, table, key);
  }

  /** Pops a value into a table. */
  setItem(table: number, key: number): void {
    this.#api.lua_rawseti(this.#state, table, key);
  }

  /** Pops a key and a value into a table. */
  setPair(table: number): void {
    this.#api.lua_rawset(this.#state, table);
  }

  /**
   * Calls `visit` with the stack indexes of each key and value. Keys must not be converted.
   *
   * @param visit - Returns false to end the iteration.
   */
  forEachPair(table: number, visit: (key: number, value: number) => unknown): void {
    this.reserve();
    this.push(null);
    const key = this.top;
    while (this.#api.lua_next(this.#state, table)) {
      this.charge(PAIR_STEPS);
      const isDone = visit(key, key + 1) === false;
      this.top = isDone ? key - 1 : key;
      if (isDone) return;
    }
  }

  /** Returns the number of pairs and the highest key, or null unless all keys are positive integers. */
  arrayShape(table: number): { size: number; maxIndex: number } | null {
    const shape = { size: 0, maxIndex: 0 };
    let isArray = true;
    this.forEachPair(table, (key) => {
      const index = this.type(key) === 'number' ? this.number(key) : 0;
      shape.size++;
      shape.maxIndex = Math.max(shape.maxIndex, index);
      isArray = index >= 1 && Number.isInteger(index);
      return isArray;
    });
    return isArray ? shape : null;
  }

  /** Pops a value into the registry and returns its key. */
  createReference(): number {
    return this.#api.luaL_ref(this.#state, REGISTRY);
  }

  releaseReference(reference: number): void {
    this.#api.luaL_unref(this.#state, REGISTRY, reference);
  }

  /** Pushes the compiled function and returns true, or pushes an error message. */
  compile(source: string, chunkName: string): boolean {
    // Lua does not verify bytecode. After a space, its signature is just a syntax error.
    const text = source.startsWith('\x1b') ? ` ${source}` : source;
    const pointer = this.#instance.copyIn(`${text}${chunkName}\0`);
    const namePointer = pointer + text.length;
    const status = this.#api.luaL_loadbuffer(this.#state, pointer, text.length, namePointer);
    this.#instance.release(pointer);
    return status === 0;
  }

  /** Calls the function below its arguments. Returns false, with the error on the stack, if it fails. */
  protectedCall(args: number, results: number, handlerIndex = 0): boolean {
    return this.#api.lua_pcall(this.#state, args, results, handlerIndex) === 0;
  }

  /** Whether the running host function was called as a statement. Lua's API does not tell. */
  get isResultUnused(): boolean {
    const { heap } = this.#instance;
    return (
      heap.readInt32LE(heap.readUInt32LE(this.#state + CALL_INFO_OFFSET) + RESULTS_OFFSET) === 0
    );
  }

  /** Raises the value on top as a Lua error. */
  raise(): never {
    return this.#api.lua_error(this.#state);
  }

  /** Raises a message, prefixed with the position in the script. */
  fail(message: string): never {
    this.#api.luaL_where(this.#state, 1);
    this.push(message);
    this.#api.lua_concat(this.#state, 2);
    return this.raise();
  }

  failArgument(index: number, message: string): never {
    return this.#api.luaL_argerror(this.#state, index, this.#instance.copyIn(`${message}\0`));
  }

  #chargeString(index: number, pointer: number): number {
    const length = this.length(index);
    this.charge(STRING_STEPS);
    this.#instance.chargeRegion(pointer, length, READ_BYTES_PER_STEP);
    this.#instance.allocateOnHost(length);
    return length;
  }
}
