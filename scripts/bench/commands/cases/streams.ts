/** Streams and their consumer groups. */
import {
  ANY_SUCCESS,
  type Cases,
  type Options,
  once,
  perCall,
  pipeline,
  SAME_COUNT,
} from '../case.js';
import type { Dataset } from '../dataset.js';

/** Entries cannot be put back, so the cases that add or remove some work on a copy. */
const ON_COPY = { before: ['COPY @stream @work'] };
const RESET_GROUP = {
  after: [
    'XGROUP SETID @stream workers 0',
    'XGROUP DELCONSUMER @stream workers a',
    'XGROUP DELCONSUMER @stream workers b',
  ],
};
const readBatch = (d: Dataset) => `XREADGROUP GROUP workers a COUNT ${d.batch} STREAMS @stream >`;
/** A group in which consumer `a` has a batch of pending entries. */
const withPending = (d: Dataset, options?: Options): Options => ({
  before: [readBatch(d)],
  ...RESET_GROUP,
  ...options,
});
const onPendingCopy = (d: Dataset) => withPending(d, { before: [readBatch(d), ...ON_COPY.before] });
const ids = (d: Dataset) => `IDS ${d.batch} ${d.many(d.entryId)}`;

export const STREAM_CASES: Cases = {
  XRANGE: () => once('XRANGE @stream - +'),
  XREVRANGE: () => once('XREVRANGE @stream + -'),
  XREAD: (d) => once(`XREAD COUNT ${d.batch} STREAMS @stream 0`),
  XLEN: () => pipeline(() => 'XLEN @stream'),
  XADD: (d) => pipeline((i) => `XADD @work ${d.entryId(d.size + i)} job ${d.job(i)}`, ON_COPY),
  XSETID: (d) => pipeline((i) => `XSETID @work ${d.entryId(d.size + i)}`, ON_COPY),
  XTRIM: (d) => once(`XTRIM @work MAXLEN ${d.size - d.batch}`, ON_COPY),
  XDEL: (d) => once(`XDEL @work ${d.many((i) => d.entryId(d.pick(i)))}`, ON_COPY),
  XDELEX: (d) => once(`XDELEX @work ${ids(d)}`, ON_COPY),
  XACKDEL: (d) => once(`XACKDEL @work workers ${ids(d)}`, onPendingCopy(d)),
  XREADGROUP: (d) => once(readBatch(d), RESET_GROUP),
  XACK: (d) => once(`XACK @stream workers ${d.many(d.entryId)}`, withPending(d)),
  XNACK: (d) => once(`XNACK @stream workers FAIL ${ids(d)}`, withPending(d)),
  XPENDING: (d) => once(`XPENDING @stream workers - + ${d.batch}`, withPending(d, SAME_COUNT)),
  XCLAIM: (d) => once(`XCLAIM @stream workers b 0 ${d.many(d.entryId)}`, withPending(d)),
  XAUTOCLAIM: (d) => once(`XAUTOCLAIM @stream workers b 0 0 COUNT ${d.batch}`, withPending(d)),
  'XGROUP CREATE': () =>
    pipeline((i) => `XGROUP CREATE @work g${i} 0`, {
      ...ON_COPY,
      after: perCall((i) => `XGROUP DESTROY @work g${i}`),
    }),
  'XGROUP DESTROY': (d) => once('XGROUP DESTROY @work workers', onPendingCopy(d)),
  'XGROUP SETID': (d) =>
    pipeline((i) => `XGROUP SETID @stream workers ${d.entryId(d.pick(i))}`, RESET_GROUP),
  'XGROUP CREATECONSUMER': () =>
    pipeline((i) => `XGROUP CREATECONSUMER @stream workers c${i}`, {
      after: perCall((i) => `XGROUP DELCONSUMER @stream workers c${i}`),
    }),
  'XGROUP DELCONSUMER': (d) => once('XGROUP DELCONSUMER @stream workers a', withPending(d)),
  'XINFO STREAM': () => pipeline(() => 'XINFO STREAM @stream', ANY_SUCCESS),
  'XINFO GROUPS': (d) => pipeline(() => 'XINFO GROUPS @stream', withPending(d, ANY_SUCCESS)),
  'XINFO CONSUMERS': (d) =>
    pipeline(() => 'XINFO CONSUMERS @stream workers', withPending(d, ANY_SUCCESS)),
};
