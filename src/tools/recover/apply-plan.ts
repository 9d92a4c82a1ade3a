/** Carries a plan out, if all that it was made for still holds. */
import { RkvError } from '../../common/errors.js';
import { recoverFrom } from './apply.js';
import type { Assessment } from './assess.js';
import { mustIdentity } from './data-dir.js';
import { bootsOf, mustBelongTogether, type RecoveryPlan } from './plan.js';
import type { Survivor } from './survivor.js';

const HINT = 'make a new plan: rkv recover plan';

/** Rejects with WRONG_IDENTITY or CONFLICT when the cluster has gone on since the plan was made. */
export async function applyPlan(plan: RecoveryPlan): Promise<void> {
  for (const { dir, diskId, node } of plan.survivors) {
    const identity = await mustIdentity(dir);
    if (identity.diskId === diskId) continue;
    const message = `${dir} is not the directory of node ${node} any more`;
    throw new RkvError('WRONG_IDENTITY', message, { hint: HINT });
  }
  const dirs = plan.survivors.map(({ dir }) => dir);
  await recoverFrom(dirs, (survivors, found) => {
    mustBelongTogether(survivors);
    mustBeAgreed(plan, survivors, found);
  });
}

/** Nodes that came, or came back, after the plan may have acknowledged what nobody else has. */
function mustBeAgreed(
  plan: RecoveryPlan,
  survivors: readonly Survivor[],
  { lost }: Assessment,
): void {
  for (const node of lost) {
    const planned = plan.lost.find((one) => one.node === node);
    if (planned === undefined) {
      const message = `node ${node} would be lost, and the plan does not say so: it is too old`;
      throw new RkvError('CONFLICT', message, { hint: HINT });
    }
    if (bootsOf(survivors, node).every((boot) => planned.boots.includes(boot))) continue;
    const message = `node ${node} was not lost: it has been up since the plan was made`;
    throw new RkvError('CONFLICT', message, { hint: HINT });
  }
}
