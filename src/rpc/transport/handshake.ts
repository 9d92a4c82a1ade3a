/** Handshake validation, applied by both ends of a stream. */
import type { NodeId } from '../../common/ids.js';
import type { HelloFrame } from '../codec/peer-codec.js';
import type { PeerProcess } from './transport.js';
import type { Identity, PeerHello, RefusalReason } from './types.js';

export interface HandshakeContext {
  readonly self: NodeId;
  readonly identity: Identity;
  readonly checkPeer: (hello: PeerHello) => RefusalReason | null;
}

export function toPeerHello(hello: HelloFrame): PeerHello {
  const { to: _to, dialAttempt: _dialAttempt, ...rest } = hello;
  return rest;
}

/** The highest protocol version both sides support, or null. */
export function commonVersion(a: Identity['versions'], b: Identity['versions']): number | null {
  const highest = Math.min(a.max, b.max);
  return highest >= Math.max(a.min, b.min) ? highest : null;
}

/**
 * Returns the reason to refuse a hello, or null. `lastSeen` is the peer's previously connected
 * process, if any.
 */
export function validateHello(
  context: HandshakeContext,
  hello: HelloFrame,
  lastSeen: PeerProcess | null,
): RefusalReason | null {
  const { self, identity } = context;
  if (hello.clusterId !== identity.clusterId) return 'wrong-cluster';
  if (hello.to !== self || hello.node === self) return 'wrong-node';
  if (commonVersion(identity.versions, hello.versions) === null) return 'no-common-version';
  // Check identity first: a replaced disk also resets the boot count, and `wrong-disk` is the
  // clearer reason.
  const refusal = context.checkPeer(toPeerHello(hello));
  if (refusal !== null) return refusal;
  const isDifferentBoot = lastSeen?.diskId === hello.diskId && lastSeen.bootId !== hello.bootId;
  return isDifferentBoot && hello.bootCount <= lastSeen.bootCount ? 'old-boot' : null;
}
