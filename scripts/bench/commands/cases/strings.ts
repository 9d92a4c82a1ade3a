/** Strings, bitmaps, HyperLogLogs and JSON documents. */
import {
  ANY_SUCCESS,
  type Cases,
  FAR_FUTURE_SECONDS,
  family,
  once,
  perCall,
  pipeline,
  SAME_COUNT,
} from '../case.js';
import { type Dataset, inBatches, VALUES } from '../dataset.js';

const textKeys = perCall((i) => `@text:${i}`).join(' ');
const restoreTexts = (d: Dataset) => ({ after: VALUES.text!(d) });
const restoreJson = (d: Dataset) => ({ after: VALUES.json!(d) });
const newPairs = (d: Dataset) => d.many((i) => `@new:${d.id(i)} ${d.job(i)}`);
const deleteNewKeys = (d: Dataset) => ({
  needs: 'session',
  after: inBatches('DEL', d.batch, (i) => `@new:${d.id(i)}`),
});
/** A counter among as many keys as the size says. */
const counter = (command: string) => pipeline(() => command, { needs: 'session' });

export const STRING_CASES: Cases = {
  ...family('GET STRLEN DIGEST RKV.GET', (_, name) =>
    pipeline((i) => `${name} @text:${i}`, name === 'RKV.GET' ? SAME_COUNT : {}),
  ),
  ...family('GETRANGE SUBSTR', (d, name) =>
    pipeline((i) => `${name} @text:${i} ${d.pick(i)} ${d.pick(i) + 99}`),
  ),
  ...family('SET GETSET', (d, name) =>
    pipeline((i) => `${name} @text:${i} ${i}${d.text}`, restoreTexts(d)),
  ),
  'RKV.SET': (d) =>
    pipeline((i) => `RKV.SET @text:${i} ${i}${d.text}`, { ...restoreTexts(d), ...SAME_COUNT }),
  SETNX: (d) => pipeline((i) => `SETNX @text:${i} ${d.text}`, { before: [`DEL ${textKeys}`] }),
  ...family('SETEX PSETEX', (d, name) =>
    pipeline((i) => `${name} @text:${i} 9000000 ${d.text}`, restoreTexts(d)),
  ),
  GETEX: () =>
    pipeline((i) => `GETEX @text:${i} EXAT ${FAR_FUTURE_SECONDS}`, {
      after: perCall((i) => `PERSIST @text:${i}`),
    }),
  GETDEL: (d) => pipeline((i) => `GETDEL @text:${i}`, restoreTexts(d)),
  DELEX: (d) => pipeline((i) => `DELEX @text:${i} IFEQ ${d.text}`, restoreTexts(d)),
  DELIFEQ: (d) => pipeline((i) => `DELIFEQ @text:${i} ${d.text}`, restoreTexts(d)),
  'RKV.DEL': (d) => pipeline((i) => `RKV.DEL @text:${i}`, { ...restoreTexts(d), ...SAME_COUNT }),
  APPEND: (d) => pipeline((i) => `APPEND @text:${i} ${d.job(i)}`, restoreTexts(d)),
  SETRANGE: (d) => pipeline((i) => `SETRANGE @text:${i} ${d.pick(i)} ${d.id(i)}`, restoreTexts(d)),
  ...family('INCR DECR INCREX', (_, name) => counter(`${name} @work`)),
  ...family('INCRBY DECRBY', (_, name) => counter(`${name} @work 7`)),
  INCRBYFLOAT: () => counter('INCRBYFLOAT @work 0.25'),
  MGET: (d) => once(`MGET ${d.many(d.pickedKey)}`),
  ...family('RKV.MGET RKV.REVISION', (d, name) =>
    once(`${name} ${d.many(d.pickedKey)}`, SAME_COUNT),
  ),
  ...family('MSET MSETNX', (d, name) => once(`${name} ${newPairs(d)}`, deleteNewKeys(d))),
  MSETEX: (d) => once(`MSETEX ${d.batch} ${newPairs(d)} EX 9000`, deleteNewKeys(d)),
  'RKV.TXN': (d) =>
    pipeline((i) => `RKV.TXN PUT @text:${i} ${i}${d.text} 0`, {
      ...restoreTexts(d),
      ...SAME_COUNT,
    }),
  'RKV.TXN_RO': () => pipeline((i) => `RKV.TXN_RO GET @text:${i}`, SAME_COUNT),
  // The work is the product of the lengths, so these grow with the root of the size.
  LCS: (d) => {
    const length = Math.round(7 * Math.sqrt(d.size));
    return once('LCS @work @other', {
      before: [`MSET @work ${d.text.slice(0, length)} @other ${d.text.slice(-length)}`],
      after: ['DEL @other'],
    });
  },

  GETBIT: (d) => pipeline((i) => `GETBIT @bits ${40 * d.pick(i)}`),
  SETBIT: (d) =>
    pipeline((i) => `SETBIT @work ${40 * d.pick(i)} 1`, { before: ['COPY @bits @work'] }),
  BITFIELD: (d) =>
    pipeline((i) => `BITFIELD @work INCRBY u8 ${40 * d.pick(i)} 1`, {
      before: ['COPY @bits @work'],
    }),
  BITFIELD_RO: (d) => pipeline((i) => `BITFIELD_RO @bits GET u8 ${40 * d.pick(i)}`),
  BITCOUNT: () => once('BITCOUNT @bits'),
  BITPOS: (d) => once('BITPOS @work 1', { before: [`SETBIT @work ${40 * d.size} 1`] }),
  BITOP: () => once('BITOP XOR @work @bits @bits2'),

  // Kvrocks hashes the elements differently, so its estimates differ.
  PFADD: (d) => once(`PFADD @work ${d.many(d.newId)}`, { before: ['COPY @hll @work'] }),
  PFCOUNT: () => once('PFCOUNT @hll @hll2', ANY_SUCCESS),
  PFMERGE: () => once('PFMERGE @work @hll @hll2'),

  'JSON.GET': () => once('JSON.GET @json $'),
  'JSON.GET, a path': () => pipeline((i) => `JSON.GET @json $.items[${i}].price`),
  'JSON.GET, a filter': (d) => once(`JSON.GET @json $.items[?(@.price<${d.batch})].id`),
  'JSON.MGET': () => once('JSON.MGET @json @json $.items[*].price'),
  'JSON.RESP': () => once('JSON.RESP @json $.items', SAME_COUNT),
  'JSON.OBJKEYS': () => once('JSON.OBJKEYS @json $.index'),
  'JSON.OBJLEN': () => pipeline(() => 'JSON.OBJLEN @json $.index'),
  'JSON.ARRLEN': () => pipeline(() => 'JSON.ARRLEN @json $.items'),
  'JSON.ARRINDEX': (d) => pipeline((i) => `JSON.ARRINDEX @json $.numbers ${d.pick(i)}`),
  ...family('JSON.TYPE JSON.STRLEN', (_, name) => pipeline(() => `${name} @json $.name`)),
  'JSON.DEBUG MEMORY': () => once('JSON.DEBUG MEMORY @json', ANY_SUCCESS),
  'JSON.SET': (d) => once(`JSON.SET @work $ ${d.document}`),
  'JSON.MSET': (d) => once(`JSON.MSET @work $ ${d.document}`),
  'JSON.SET, a path': (d) =>
    pipeline((i) => `JSON.SET @json $.items[${i}].price -1`, restoreJson(d)),
  'JSON.MERGE': (d) => pipeline((i) => `JSON.MERGE @json $.index {"new":${i}}`, restoreJson(d)),
  ...family('JSON.DEL JSON.FORGET', (d, name) =>
    pipeline(() => `${name} @json $.items[0]`, restoreJson(d)),
  ),
  'JSON.CLEAR': (d) => once('JSON.CLEAR @json $.items[*].tags', restoreJson(d)),
  'JSON.TOGGLE': () => pipeline(() => 'JSON.TOGGLE @json $.active'),
  ...family('JSON.NUMINCRBY JSON.NUMMULTBY JSON.NUMPOWBY', (d, name) =>
    pipeline(() => `${name} @json $.visits 2`, restoreJson(d)),
  ),
  'JSON.STRAPPEND': (d) => pipeline(() => 'JSON.STRAPPEND @json $.name "s"', restoreJson(d)),
  'JSON.ARRAPPEND': (d) => pipeline((i) => `JSON.ARRAPPEND @json $.numbers ${i}`, restoreJson(d)),
  'JSON.ARRINSERT': (d) => pipeline((i) => `JSON.ARRINSERT @json $.numbers 1 ${i}`, restoreJson(d)),
  'JSON.ARRPOP': (d) => pipeline(() => 'JSON.ARRPOP @json $.numbers', restoreJson(d)),
  'JSON.ARRTRIM': (d) => once('JSON.ARRTRIM @json $.items 1 10', restoreJson(d)),
};
