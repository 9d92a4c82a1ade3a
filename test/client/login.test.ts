import { expect, it, vi } from 'vitest';
import { IMPLICIT_USER } from '../../src/server/auth/user-service.js';
import { memoryAccessControl } from '../server/auth/support.js';
import { manualClock } from '../support/manual-clock.js';
import { cleanUpAfterEach, connectTo, fakeNode, loopIterations } from './support/harness.js';

cleanUpAfterEach();

it("keeps its place in the node's login queue instead of redialing", async () => {
  const { auth } = memoryAccessControl();
  await auth.users.import('test', [{ ...IMPLICIT_USER, name: 'admin' }]);
  const caller = await auth.login({ user: 'admin', password: Buffer.alloc(0) }, 'a:1');
  const clock = manualClock(1, setImmediate);
  const login = vi.spyOn(auth, 'login').mockImplementationOnce(async () => {
    clock.advance(20_000);
    await loopIterations(3);
    return caller;
  });
  await connectTo([await fakeNode({ auth })], { password: 'any', timeoutMs: 30_000, clock });
  expect(login).toHaveBeenCalledTimes(1);
});
