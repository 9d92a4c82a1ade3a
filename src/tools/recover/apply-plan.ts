/** Applies a recovery plan after checking that it is still valid. */
import { RkvError } from '../../common/errors.js';
import { recoverFrom } from './apply.js';
import type { Assessment } from './assess.js';
import { mustIdentity } from './data-dir.js';
import { bootsOf, mustBelongTogether, type RecoveryPlan } from './plan.js';
import type { Survivor } from './survivor.js';

const HINT = 'Create a new plan with `rkv recover plan`.';

/**
 * @throws {RkvError} `WRONG_IDENTITY` or `CONFLICT` if the cluster has changed since the plan was
 *   made.
 */
export async function applyPlan(plan: RecoveryPlan): Promise<void> {
  for (const { dir, diskId, node } of plan.survivors) {
    const identity = await mustIdentity(dir);
    if (identity.diskId === diskId) continue;
    const message = `${dir} is no longer the data directory of node ${node}`;
    throw new RkvError('WRONG_IDENTITY', message, { hint: HINT });
  }
  const dirs = plan.survivors.map(({ dir }) => dir);
  await recoverFrom(dirs, (survivors, found) => {
    mustBelongTogether(survivors);
    mustBeAgreed(plan, survivors, found);
  });
}

/**
 * A node that joined or restarted after planning may hold acknowledged writes that no survivor has.
 */
function mustBeAgreed(
  plan: RecoveryPlan,
  survivors: readonly Survivor[],
  { lost }: Assessment,
): void {
  for (const node of lost) {
    const planned = plan.lost.find((one) => one.node === node);
    if (planned === undefined) {
      const message = `The plan is out of date: node ${node} would be lost but is not listed in it`;
      throw new RkvError('CONFLICT', message, { hint: HINT });
    }
    if (bootsOf(survivors, node).every((boot) => planned.boots.includes(boot))) continue;
    const message = `The plan lists node ${node} as lost, but it has been up since the plan was made`;
    throw new RkvError('CONFLICT', message, { hint: HINT });
  }
}
