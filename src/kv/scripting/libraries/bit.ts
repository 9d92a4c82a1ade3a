/** The `bit` library (LuaBitOp): operations on signed 32-bit integers. */
import type { HostFunction, Library, LuaStack } from '../stack.js';

const scratch = new DataView(new ArrayBuffer(8));

/** Adding 2^52 + 2^51 rounds to even and leaves the integer in the low bits of the mantissa. */
function int32(lua: LuaStack, index: number): number {
  scratch.setFloat64(0, lua.number(index) + (2 ** 52 + 2 ** 51));
  return scratch.getInt32(4);
}

type Operation = (a: number, b: number) => number;

const binary =
  (operation: Operation): HostFunction =>
  (lua) =>
    lua.push(operation(int32(lua, 1), int32(lua, 2)) | 0);

const variadic =
  (operation: Operation): HostFunction =>
  (lua) => {
    let result = int32(lua, 1);
    for (let i = lua.top; i > 1; i--) result = operation(result, int32(lua, i));
    return lua.push(result);
  };

export const BIT: Library = {
  tobit: (lua) => lua.push(int32(lua, 1)),
  bnot: (lua) => lua.push(~int32(lua, 1)),
  band: variadic((a, b) => a & b),
  bor: variadic((a, b) => a | b),
  bxor: variadic((a, b) => a ^ b),
  lshift: binary((a, b) => a << b),
  rshift: binary((a, b) => a >>> b),
  arshift: binary((a, b) => a >> b),
  rol: binary((a, b) => (a << b) | (a >>> -b)),
  ror: binary((a, b) => (a >>> b) | (a << -b)),
  bswap(lua) {
    scratch.setInt32(0, int32(lua, 1));
    return lua.push(scratch.getInt32(0, true));
  },
  tohex(lua) {
    const digits = (int32(lua, 1) >>> 0).toString(16).padStart(8, '0');
    const width = lua.top < 2 ? 8 : int32(lua, 2);
    const hex = digits.slice(Math.max(8 - Math.abs(width), 0));
    return lua.push(width < 0 ? hex.toUpperCase() : hex);
  },
};
