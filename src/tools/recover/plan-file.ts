/** The file that carries a plan from `rkv recover plan` to `rkv recover apply`. */

import { resolve } from 'node:path';
import { type TProperties, type TSchema, Type } from '@sinclair/typebox';
import { Value } from '@sinclair/typebox/value';
import { replaceFile } from '../../common/atomic-file.js';
import { RkvError } from '../../common/errors.js';
import { checkJsonLimits, readText } from '../../common/user-file.js';
import { PLAN_FORMAT, type RecoveryPlan } from './plan.js';

/** A plan lists every key of an unfinished transaction, and must never be too large to apply. */
const PLAN_LIMIT = { of: 'a recovery plan', maxBytes: 256 * 1024 * 1024, maxValues: 16_000_000 };

const [number, text, id] = [Type.Number(), Type.String(), Type.Integer({ minimum: 0 })];
const orNull = <Schema extends TSchema>(schema: Schema) => Type.Union([schema, Type.Null()]);
const listOf = <Fields extends TProperties>(fields: Fields) => Type.Array(Type.Object(fields));

const SHARD = Type.Object({
  id,
  slots: Type.Tuple([id, id]),
  fate: Type.Union([Type.Literal('whole'), Type.Literal('kept'), Type.Literal('gone')]),
  nodes: Type.Array(id),
  source: orNull(Type.Object({ shard: id, digest: text })),
  index: id,
  asOf: orNull(text),
  keys: number,
  bytes: number,
});
const PLAN = Type.Object({
  format: Type.Literal(PLAN_FORMAT),
  createdAt: number,
  cluster: Type.Object({ id: text, name: text }),
  survivors: listOf({ node: id, dir: text, diskId: text }),
  lost: listOf({ node: id, grpc: orNull(text), boots: Type.Array(text) }),
  meta: SHARD,
  shards: Type.Array(SHARD),
  failures: listOf({ node: id, shard: id, index: orNull(id), lastIndex: id, reason: text }),
  inDoubt: listOf({
    outcome: Type.Union([Type.Literal('commit'), Type.Literal('abort')]),
    keys: listOf({ database: id, key: text }),
  }),
  droppedWrites: listOf({ database: id, key: text, isDeleted: Type.Boolean() }),
  warnings: Type.Array(text),
  next: Type.Object({ shard: id, replica: id, term: id, epoch: id, revision: id }),
});

export const writePlan = (file: string, plan: RecoveryPlan): Promise<void> =>
  replaceFile(resolve(file), `${JSON.stringify(plan, null, 2)}\n`);

/** @throws {RkvError} `LIMIT`, or `USAGE` if the file is unreadable or is not a plan in the current format. */
export async function readPlan(file: string): Promise<RecoveryPlan> {
  const json = await readText(file, PLAN_LIMIT);
  checkJsonLimits(json, file, PLAN_LIMIT);
  const invalid = (reason: string): RkvError =>
    new RkvError('USAGE', `${file} is not a recovery plan for this version of rkv: ${reason}`, {
      hint: 'rkv recover plan',
    });
  let plan: unknown;
  try {
    plan = JSON.parse(json);
  } catch (error) {
    throw invalid(json.trim() === '' ? 'it is empty' : (error as Error).message);
  }
  if (Value.Check(PLAN, plan)) return plan;
  const { path = '', value } = Value.Errors(PLAN, plan).First() ?? {};
  const problem = value === undefined ? 'is missing' : 'has an invalid value';
  throw invalid(`${path.slice(1) || 'the file'} ${problem}`);
}
