/** What rkv assumes about the pinned build of Lua. */
import { expect, it } from 'vitest';
import { LuaInstance } from '../../../src/kv/scripting/wasm.js';

const MIB = 2 ** 20;
const PAGES_PER_MIB = 16;

it('starts with 5 MiB of memory, which can grow to 2 GiB', () => {
  const { memory } = new LuaInstance(() => null).api;
  expect(memory.buffer.byteLength).toBe(5 * MIB);
  memory.grow((2048 - 5) * PAGES_PER_MIB);
  expect(() => memory.grow(1)).toThrow(/Maximum memory size/);
});

it('has a C stack of 4 MiB', () => {
  const { api } = new LuaInstance(() => null);
  const stack = api as typeof api & { emscripten_stack_get_end(): number };
  expect(stack.emscripten_stack_get_current() - stack.emscripten_stack_get_end()).toBe(4 * MIB);
});
