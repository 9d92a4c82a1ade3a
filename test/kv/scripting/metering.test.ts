import { expect, it } from 'vitest';
import { addMetering } from '../../../src/kv/scripting/metering.js';
import { NO_RESULT, OP, PREFIXED_OP } from '../../../src/kv/scripting/opcodes.js';

interface Exports {
  run(length: number): void;
  memory: { buffer: ArrayBuffer };
}

declare const WebAssembly: {
  Module: new (binary: Uint8Array) => object;
  Instance: new (module: object, imports: object) => { exports: Exports };
};

const sized = (...bytes: number[]): number[] => [bytes.length, ...bytes];
const name = (text: string): number[] => sized(...Buffer.from(text));

/** Meters a module that has one page of memory, and whose function `run(length)` has this code. */
function meter(code: readonly number[]): Buffer {
  const sections = {
    header: [0, ...Buffer.from('asm'), 1, 0, 0, 0],
    types: [1, ...sized(2, 0x60, 1, 0x7f, 1, 0x7f, 0x60, 1, 0x7f, 0)],
    imports: [2, ...sized(1, ...name('env'), ...name('refuel'), 0, 0)],
    functions: [3, ...sized(1, 1)],
    memories: [5, ...sized(1, 0, 1)],
    globals: [6, ...sized(1, 0x7f, 1, OP.i32Const, 0, OP.end)],
    exports: [7, ...sized(2, ...name('run'), 0, 1, ...name('memory'), 2, 0)],
    code: [10, ...sized(1, ...sized(0, ...code, OP.end))],
  };
  return addMetering(Buffer.from(Object.values(sections).flat()), 0, (content) => content);
}

/** The instance never gets spare fuel, so `usedFuel` is exact. */
function instantiate(code: readonly number[], maxFuel = Infinity) {
  let used = 0;
  const refuel = (missing: number): number => {
    used += missing;
    if (used > maxFuel) throw new Error('out of fuel');
    return 0;
  };
  const module = new WebAssembly.Module(meter(code));
  const { run, memory } = new WebAssembly.Instance(module, { env: { refuel } }).exports;
  return { run, heap: Buffer.from(memory.buffer), usedFuel: () => used };
}

const OPERANDS = [OP.i32Const, 0, OP.i32Const, 1, OP.localGet, 0];
const COPY = [...OPERANDS, OP.prefix, PREFIXED_OP.memoryCopy, 0, 0];
const FILL = [...OPERANDS, OP.prefix, PREFIXED_OP.memoryFill, 0];
const BULK = [
  ['memory.copy', COPY],
  ['memory.fill', FILL],
] as const;

it.each(BULK)('charges %s by its length', (_, code) => {
  const { run, heap, usedFuel } = instantiate(code);
  heap[3200] = 1;
  run(3200);
  expect(heap[3199]).toBe(1);
  // The call itself uses one unit.
  expect(usedFuel()).toBe(101);
});

it.each(BULK)('stops %s before it starts', (_, code) => {
  const { run, heap } = instantiate(code, 50);
  heap[1] = 1;
  expect(() => run(3200)).toThrow('out of fuel');
  expect(() => instantiate(code, 50).run(-1)).toThrow('out of fuel');
  expect(heap[0]).toBe(0);
});

it('stops a loop that follows prefixed instructions', () => {
  const truncate = [OP.f64Const, ...Buffer.alloc(8), OP.prefix, PREFIXED_OP.i32TruncSatF64S];
  const loop = [OP.loop, NO_RESULT, OP.br, 0, OP.end];
  const { run } = instantiate([...COPY, ...FILL, ...truncate, OP.drop, ...loop], 1000);
  expect(() => run(0)).toThrow('out of fuel');
});

it.each([
  ['try', [0x06, NO_RESULT]],
  ['return_call', [0x12, 0]],
  ['a typed select', [0x1c, 1, 0x7f]],
  ['table.get', [0x25, 0]],
  ['ref.null', [0xd0, 0x70]],
  ['memory.init', [OP.prefix, 8, 0, 0]],
  ['table.fill', [OP.prefix, 17, 0]],
  ['v128.load', [0xfd, 0, 0, 0]],
])('refuses %s', (_, code) => {
  expect(() => meter(code)).toThrow('unsupported WebAssembly instruction');
});
