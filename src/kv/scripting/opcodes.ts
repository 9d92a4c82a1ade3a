/**
 * The WebAssembly instructions that metering and the patches use.
 *
 * @see WebAssembly Core Specification 2.0, section 5.4
 */
export const OP = {
  unreachable: 0x00,
  nop: 0x01,
  block: 0x02,
  loop: 0x03,
  if: 0x04,
  else: 0x05,
  end: 0x0b,
  br: 0x0c,
  brIf: 0x0d,
  brTable: 0x0e,
  return: 0x0f,
  call: 0x10,
  callIndirect: 0x11,
  drop: 0x1a,
  select: 0x1b,
  localGet: 0x20,
  localSet: 0x21,
  localTee: 0x22,
  globalGet: 0x23,
  globalSet: 0x24,
  firstLoad: 0x28,
  i64Load: 0x29,
  f64Load: 0x2b,
  i32Load8U: 0x2d,
  lastStore: 0x3e,
  memorySize: 0x3f,
  i32Const: 0x41,
  i64Const: 0x42,
  f32Const: 0x43,
  f64Const: 0x44,
  firstNumeric: 0x45,
  i32LtS: 0x48,
  i32GtU: 0x4b,
  f64Eq: 0x61,
  i32Add: 0x6a,
  i32Sub: 0x6b,
  i32Xor: 0x73,
  i32ShrU: 0x76,
  i64Mul: 0x7e,
  i64Xor: 0x85,
  i64Rotl: 0x89,
  i32WrapI64: 0xa7,
  i64ExtendI32U: 0xad,
  lastNumeric: 0xc4,
  /** Followed by a `PREFIXED_OP`. */
  prefix: 0xfc,
} as const;

export const PREFIXED_OP = {
  i32TruncSatF64S: 2,
  lastTruncSat: 7,
  memoryCopy: 10,
  memoryFill: 11,
} as const;

/** The type of a block that leaves nothing on the stack. */
export const NO_RESULT = 0x40;
