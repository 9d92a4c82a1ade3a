import {
  type ClusterMetadata,
  isRejection,
  NO_USERS,
} from '../../../src/cluster/metadata/cluster-metadata.js';
import { type UserUpdate, updateUsers } from '../../../src/cluster/metadata/commands.js';
import { type Clock, systemClock } from '../../../src/common/clock.js';
import { RkvError } from '../../../src/common/errors.js';
import { checkCommandRule } from '../../../src/redis/commands/table.js';
import { AccessControl } from '../../../src/server/auth/access-control.js';

/** A metadata group without Raft. */
export class MemoryUserStore {
  metadata = {} as ClusterMetadata;
  hasQuorum = true;
  readonly updates: UserUpdate[] = [];

  readonly read = async () => {
    if (!this.hasQuorum) throw new RkvError('NO_LEADER', 'no quorum');
    return this.metadata.users ?? NO_USERS;
  };

  readonly update = async (update: UserUpdate) => {
    const result = updateUsers(this.metadata, update);
    this.updates.push(update);
    if (isRejection(result)) return result;
    const changed = result !== this.metadata;
    this.metadata = result;
    return { ok: true, changed } as const;
  };
}

export function memoryAccessControl({
  store = new MemoryUserStore(),
  clock = systemClock as Clock,
  expectsUsers = false,
} = {}) {
  const log: object[] = [];
  const write = (fields: object, message: string) => void log.push({ ...fields, message });
  const auth = new AccessControl({
    clock,
    store,
    expectsUsers,
    checkCommandRule,
    logger: { info: write, warn: write },
  });
  return { auth, store, log };
}
