/** Implements the backup and restore RPCs of proto/admin.proto. */
import { EMPTY_BYTES } from '../../common/bytes.js';
import { ADMIN_METHODS } from '../../rpc/codec/client/admin.js';
import type { Admin } from '../admin.js';
import type { UserService } from '../auth/user-service.js';
import type { MethodRegistry } from './methods.js';

export function addBackupMethods(
  methods: MethodRegistry,
  { backup, restore }: Admin,
  userService: UserService,
): void {
  methods.unary(ADMIN_METHODS.openBackup, (_request, timeout) => backup.open(timeout()));
  methods.unary(ADMIN_METHODS.readBackup, async (request) => ({
    chunk: (await backup.read(request)) ?? EMPTY_BYTES,
  }));
  methods.unary(ADMIN_METHODS.releaseBackup, async ({ id }) => {
    backup.release(id);
    return {};
  });
  methods.unary(ADMIN_METHODS.startRestore, async (request, timeout) => {
    const { id, phase } = await restore.start(request, timeout());
    return { id, isLoaded: phase !== 'loading' };
  });
  methods.unary(ADMIN_METHODS.restoreChunk, async ({ id, chunk }, timeout) => {
    await restore.load(id, chunk, timeout());
    return {};
  });
  methods.unary(ADMIN_METHODS.finishRestore, async ({ id, users }, timeout, caller) => {
    await restore.finish(id, () => userService.import(caller.user, users), timeout());
    return {};
  });
  methods.unary(ADMIN_METHODS.abortRestore, async (_request, timeout) => {
    await restore.abort(timeout());
    return {};
  });
}
