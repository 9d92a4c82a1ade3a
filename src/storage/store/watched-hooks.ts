/**
 * The node's hooks as the store calls them: a failed write is told once, whoever meets it first,
 * and the groups with a wrong row are remembered, for those found before anybody listened.
 */
import type { GroupId } from '../../common/ids.js';
import type { NodeStateHooks } from './types.js';

/**
 * Wraps the hooks so that `onFatal` fires at most once, and so that corruption found before the
 * replicas start is remembered in `corrupt`.
 */
function wrapHooks(hooks: NodeStateHooks, corrupt: Map<GroupId, string>): NodeStateHooks {
  let fatalReported = false;
  return {
    onFlushed: (groups) => hooks.onFlushed(groups),
    onDrained: () => hooks.onDrained(),
    onCorrupt(group, reason) {
      if (!corrupt.has(group)) corrupt.set(group, reason);
      hooks.onCorrupt(group, reason);
    },
    onFatal(error) {
      if (fatalReported) return;
      fatalReported = true;
      hooks.onFatal(error);
    },
  };
}
