/** Implements the user management RPCs of proto/admin.proto. */
import { RkvError } from '../../common/errors.js';
import type { UserChange, UserRecord } from '../../common/users.js';
import { ADMIN_METHODS } from '../../rpc/codec/client/admin.js';
import { type UserService, withoutSecrets } from '../auth/user-service.js';
import type { MethodRegistry } from './methods.js';

/** The service validates the other fields. */
function parseRequest(request: unknown): { name: string; change: UserChange } {
  const { name, ...change } = (typeof request === 'object' ? (request ?? {}) : {}) as {
    name?: unknown;
  };
  if (typeof name === 'string') return { name, change };
  throw new RkvError('USAGE', 'the request must name a user');
}

export function addUserMethods(methods: MethodRegistry, users: UserService): void {
  methods.unary(ADMIN_METHODS.listUsers, async () => (await users.records()).map(withoutSecrets));
  methods.unary(ADMIN_METHODS.addUser, (request, _timeout, caller) => {
    const { name, change } = parseRequest(request);
    return users.add(caller.user, name, change);
  });
  methods.unary(ADMIN_METHODS.updateUser, (request, _timeout, caller) => {
    const { name, change } = parseRequest(request);
    return users.update(caller.user, name, change);
  });
  methods.unary(
    ADMIN_METHODS.removeUser,
    async (request, _timeout, caller) =>
      (await users.remove(caller.user, [parseRequest(request).name])) > 0,
  );
  methods.unary(ADMIN_METHODS.exportUsers, () => users.records());
  methods.unary(ADMIN_METHODS.importUsers, async (records, _timeout, caller) => {
    await users.import(caller.user, records as UserRecord[]);
    return null;
  });
}
