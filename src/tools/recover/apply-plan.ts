/** Applies a recovery plan after checking that it is still valid. */

import { RkvError } from '../../common/errors.js';
import { recoverFrom } from './apply.js';
import type { Assessment } from './assess.js';
import { requireIdentity } from './data-dir.js';
import type { InDoubtTransaction } from './in-doubt.js';
import { knownBootIds, type RecoveryPlan, validateSurvivors } from './plan.js';
import type { Survivor } from './survivor.js';

const HINT = 'Create a new plan with `rkv recover plan`.';

/**
 * @throws {RkvError} `WRONG_IDENTITY` or `CONFLICT` if the cluster has changed since the plan was
 *   made.
 */
export async function applyPlan(plan: RecoveryPlan): Promise<readonly InDoubtTransaction[]> {
  for (const { dir, diskId, node } of plan.survivors) {
    const identity = await requireIdentity(dir);
    if (identity.diskId === diskId) continue;
    const message = `${dir} is no longer the data directory of node ${node}`;
    throw new RkvError('WRONG_IDENTITY', message, { hint: HINT });
  }
  const dirs = plan.survivors.map(({ dir }) => dir);
  const { inDoubt } = await recoverFrom(dirs, (survivors, assessment) => {
    validateSurvivors(survivors);
    checkLostNodes(plan, survivors, assessment);
  });
  return inDoubt;
}

/**
 * A node that joined or restarted after planning may hold acknowledged writes that no survivor has.
 */
function checkLostNodes(
  plan: RecoveryPlan,
  survivors: readonly Survivor[],
  { lost }: Assessment,
): void {
  for (const node of lost) {
    const planned = plan.lost.find((entry) => entry.node === node);
    if (planned === undefined) {
      const message = `The plan is out of date: node ${node} would be lost but is not listed in it`;
      throw new RkvError('CONFLICT', message, { hint: HINT });
    }
    if (knownBootIds(survivors, node).every((boot) => planned.boots.includes(boot))) continue;
    const message = `The plan lists node ${node} as lost, but it has been up since the plan was made`;
    throw new RkvError('CONFLICT', message, { hint: HINT });
  }
}
