/** How the cost of a script grows with its input. `os.clock` counts instructions, not time. */
import { expect, it } from 'vitest';
import { longBudget, MemoryKeyspace } from '../support/memory-keyspace.js';

/** Runs `statement` for `i` from 1 to `count`, and returns the average number of steps. */
function stepsPerItem(statement: string, count: number): number {
  const keyspace = new MemoryKeyspace();
  keyspace.budget = longBudget();
  const script = `local t, pad = {}, ('x'):rep(2^15) collectgarbage()
    local start = os.clock()
    for i = 1, ${count} do ${statement} end
    return (os.clock() - start) * 1e8 / ${count}`;
  const steps = keyspace.run('eval', script, 0);
  expect(steps).toBeTypeOf('number');
  return steps as number;
}

const expectLinear = (statement: string, count: number): void =>
  expect(stepsPerItem(statement, count), statement).toBeLessThan(
    2 * stepsPerItem(statement, count / 10),
  );

const SIMILAR = "pad:sub(1, 193) .. (100000 + i) .. 'x'";

it.each([
  ['similar strings', `t[i] = ${SIMILAR}`],
  ['similar keys', `t[${SIMILAR}] = true`],
  ['similar JSON', "t[i] = cjson.encode({pad:sub(1, 300), 100000 + i, ''})"],
  ['similar MessagePack', "t[i] = cmsgpack.pack(pad:sub(1, 300), 100000 + i, '')"],
  ['timestamps as keys', 't[1700000000000 + 1000 * i] = true'],
  ['multiples of a power of two as keys', 't[i * 2^32], t[i / 1024] = true, true'],
  ['tables as keys', 't[{}] = true'],
])('takes linear time for %s', (_, statement) => expectLinear(statement, 3000));

it.each([33, 64, 65, 130])('hashes every byte of a string of %d', (length) => {
  for (let at = 0; at < length; at++) {
    const text = `pad:sub(1, ${at}) .. string.char(i) .. pad:sub(1, ${length - at - 1})`;
    // A single chain of 255 strings costs over 128 comparisons for each.
    const lookups = `t[i] = ${text} t[t[i]] = true`;
    expect(stepsPerItem(lookups, 255), `byte ${at}`).toBeLessThan(450);
  }
});

it('charges for copying a string', () => {
  // Lua copies the operands into a buffer, hashes it, and copies it into the new string.
  const passes = stepsPerItem('local s = pad .. i', 100) / (2 ** 15 / 32);
  expect(passes).toBeGreaterThan(3);
  expect(passes).toBeLessThan(4);
});

it('keeps a script with values of several megabytes on the event loop', () => {
  const value = Buffer.alloc(2 * 2 ** 20, 'x');
  expect(new MemoryKeyspace().run('eval', "return #(ARGV[1] .. 'y')", 0, value)).toBe(
    value.length + 1,
  );
});

it('decodes JSON within a JSON string without a fixed cost for each escape', () => {
  const decode = `t.json = t.json or cjson.encode(('"a",'):rep(500)) cjson.decode(t.json)`;
  expect(stepsPerItem(decode, 100) / 1000).toBeLessThan(10);
});
