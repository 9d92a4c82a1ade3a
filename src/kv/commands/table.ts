/** Maps each command to its handler. Range reads are in `kv/scan.ts`. */
import { assert, must } from '../../common/assert.js';
import { COMMAND_TABLE } from '../../common/commands/table.js';
import type { Call, Handler } from '../apply/call.js';
import { bitfield, bitfieldro } from './bitfield.js';
import { bitop } from './bitop.js';
import { bitcount, bitpos, getbit, setbit } from './bits.js';
import { HASH_HANDLERS } from './hash-handlers.js';
import * as hyperloglog from './hyperloglog.js';
import * as keys from './keys.js';
import { flush } from './keyspace.js';
import { lcs } from './lcs.js';
import { getrange, setrange } from './string-ranges.js';
import * as strings from './strings.js';
import { execWith } from './transaction.js';
import * as values from './values.js';

const HANDLERS = new Map<string, Handler>(
  Object.entries<Handler>({
    ...strings,
    ...keys,
    getrange,
    setrange,
    lcs,
    flush,
    ...values,
    setbit,
    getbit,
    bitcount,
    bitpos,
    bitop,
    bitfield,
    bitfieldro,
    ...hyperloglog,
    ...HASH_HANDLERS,
    exec: execWith((call) => getHandler(call)),
  }),
);

const byCode: (Handler | undefined)[] = [];
for (const spec of COMMAND_TABLE) {
  const handler = HANDLERS.get(spec.name);
  const atReader = spec.reads === 'range' || spec.reads === 'counts';
  assert((handler === undefined) === atReader, `${spec.name} has no handler`);
  byCode[spec.code] = handler;
}

export const getHandler = (call: Call): Handler => must(byCode[call.spec.code], call.spec.name);
