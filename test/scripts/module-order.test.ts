import { readdirSync } from 'node:fs';
import { expect, it } from 'vitest';
import { KV_PARTS } from '../../scripts/lint/module-order.js';

it('gives every folder and file of src/kv a place in the order', () => {
  expect([...KV_PARTS].sort()).toEqual(readdirSync('src/kv').sort());
});
