/**
 * Converts between command replies and Lua values.
 *
 * @see https://redis.io/docs/latest/develop/programmability/lua-api/#data-type-conversion
 */

import {
  type AggregateReply,
  doubleReply,
  type ErrorReply,
  errorReply,
  inProtocol,
  isArrayReply,
  MAX_REPLY_DEPTH,
  mapReply,
  type Reply,
  setReply,
} from '../../api/reply.js';
import { formatDouble } from '../../common/double.js';
import { toInt64 } from './libraries/binary.js';
import type { LuaStack } from './stack.js';

/** The version chosen with `redis.setresp`, which is independent of the client's. */
export type Protocol = 2 | 3;

const ITEM_STEPS = 20;
const TABLE_STEPS = 200;
const LINE_BREAK_STEPS = 20;
const MAX_LINE_BYTES = 32 * 1024;

/** A line break in a status or an error would let a script forge further replies. */
export const singleLine = (text: string): string =>
  text.slice(0, MAX_LINE_BYTES).replace(/[\r\n]/g, ' ');

export const scriptError = (text: string): ErrorReply =>
  errorReply('SCRIPT_FAILED', singleLine(text));

const TOO_DEEP = scriptError('ERR reached lua stack limit');

const inPairs = (items: readonly Reply[]): Reply =>
  Array.from({ length: items.length / 2 }, (_, i) => items.slice(2 * i, 2 * i + 2));

function pushAggregate(lua: LuaStack, { kind, items }: AggregateReply, protocol: Protocol): void {
  if (protocol === 2) pushReply(lua, kind === 'nested-map' ? inPairs(items) : items, protocol);
  else if (kind === 'pairs') pushReply(lua, inPairs(items), protocol);
  else {
    lua.pushTable();
    lua.push(kind === 'set' ? 'set' : 'map');
    lua.pushTable();
    for (let i = 0; i < items.length; i++) {
      pushReply(lua, items[i] as Reply, protocol);
      pushReply(lua, kind === 'set' ? true : (items[++i] as Reply), protocol);
      lua.setPair(-3);
    }
    lua.setPair(-3);
  }
}

export function pushReply(lua: LuaStack, reply: Reply, protocol: Protocol): void {
  if (reply === null) lua.push(protocol === 2 ? false : null);
  else if (typeof reply === 'string') lua.pushRecord('ok', reply);
  else if (typeof reply === 'boolean' && protocol === 3) lua.push(reply);
  else if (typeof reply !== 'object') lua.push(Number(reply));
  else if (reply instanceof Uint8Array) lua.push(reply);
  else if (isArrayReply(reply)) lua.pushArray(reply, (item) => pushReply(lua, item, protocol));
  else if (reply.kind === 'error') lua.pushRecord('err', reply.text);
  else if (reply.kind === 'null-array') pushReply(lua, null, protocol);
  else if (reply.kind === 'by-protocol') pushReply(lua, inProtocol(reply, protocol), protocol);
  else if (reply.kind !== 'double') pushAggregate(lua, reply, protocol);
  else if (protocol === 2) lua.push(formatDouble(reply.value, reply.isFixed));
  else lua.pushRecord('double', reply.value);
}

/** Reads a status or an error. A reply can hold many, and replacing their line breaks is slow. */
function readLine(lua: LuaStack): string {
  const text = lua.text(-1).slice(0, MAX_LINE_BYTES);
  lua.charge(text.length * (/[\r\n]/.test(text) ? LINE_BREAK_STEPS : 1));
  return singleLine(text);
}

/** Converts a table such as `{ok = 'OK'}`. Returns null for other tables. Leaves values on the stack. */
function readTagged(lua: LuaStack, table: number, read: (index: number) => Reply): Reply {
  if (lua.getField(table, 'err') === 'string') return scriptError(readLine(lua));
  if (lua.getField(table, 'ok') === 'string') return readLine(lua);
  if (lua.getField(table, 'double') === 'number') return doubleReply(lua.number(-1));
  if (lua.getField(table, 'big_number') === 'string') return lua.bytes(-1);
  if (
    lua.getField(table, 'verbatim_string') === 'table' &&
    lua.getField(lua.top, 'string') === 'string'
  )
    return lua.bytes(-1);
  const items: Reply[] = [];
  if (lua.getField(table, 'map') === 'table') {
    lua.forEachPair(lua.top, (key, value) => items.push(read(key), read(value)));
    return mapReply(items);
  }
  if (lua.getField(table, 'set') !== 'table') return null;
  lua.forEachPair(lua.top, (key) => items.push(read(key)));
  return setReply(items);
}

function readTable(lua: LuaStack, table: number, read: (index: number) => Reply): Reply {
  lua.charge(TABLE_STEPS);
  const { top } = lua;
  const tagged = lua.arrayShape(table) === null ? readTagged(lua, table, read) : null;
  lua.top = top;
  if (tagged !== null) return tagged;
  const items: Reply[] = [];
  for (lua.getItem(table, 1); lua.type(-1) !== 'nil'; lua.getItem(table, items.length + 1)) {
    items.push(read(top + 1));
    lua.pop();
  }
  lua.pop();
  return items;
}

/** Converts the value at a positive stack index. Runs no metamethods and raises no Lua errors. */
export function readReply(lua: LuaStack, index: number, protocol: Protocol, depth = 1): Reply {
  lua.chargeValue(ITEM_STEPS);
  switch (lua.type(index)) {
    case 'string':
      return lua.bytes(index);
    case 'number': {
      const value = Math.trunc(lua.number(index));
      return Number.isSafeInteger(value) ? value || 0 : toInt64(value);
    }
    case 'boolean':
      if (protocol === 3) return lua.boolean(index);
      return lua.boolean(index) ? 1 : null;
    case 'table':
      // `depth` starts at 1, which leaves a level for the array of an enclosing MULTI.
      if (depth >= MAX_REPLY_DEPTH) return TOO_DEEP;
      return readTable(lua, index, (item) => readReply(lua, item, protocol, depth + 1));
    default:
      return null;
  }
}
