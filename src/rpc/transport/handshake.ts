/** The handshake, in which both ends of a stream present and validate an identity. */
import type { NodeId } from '../../shard/ids.js';
import type { HelloFrame } from '../codec/peer-codec.js';
import type { GrpcTransportOptions } from './options.js';
import type { Identity, RefusalReason } from './transport.js';

type HandshakeContext = Pick<GrpcTransportOptions, 'self' | 'identity' | 'checkPeer'>;

/** The highest protocol version both sides support, or null. */
export function commonVersion(a: Identity['versions'], b: Identity['versions']): number | null {
  const highest = Math.min(a.max, b.max);
  return highest >= Math.max(a.min, b.min) ? highest : null;
}

/** Builds this node's hellos and validates those of its peers. */
export class Handshaker {
  /** This node's `host:port`. Set once the port is bound. */
  advertise = '';
  readonly #context: HandshakeContext;
  #lastAttempt = 0;

  constructor(context: HandshakeContext) {
    this.#context = context;
  }

  /** Builds a hello for a welcome or a snapshot fetch. */
  hello(to: NodeId): HelloFrame {
    const { self: node, identity } = this.#context;
    return { ...identity, node, to, advertise: this.advertise, dialAttempt: 0 };
  }

  /** Builds a hello with a new dial attempt number. */
  dialHello(to: NodeId): HelloFrame {
    return { ...this.hello(to), dialAttempt: ++this.#lastAttempt };
  }

  /** Returns the reason to refuse a peer's hello, or null. */
  check(hello: HelloFrame, isUnauthenticated = false): RefusalReason | null {
    const { self, identity } = this.#context;
    if (hello.clusterId !== identity.clusterId) return 'wrong-cluster';
    if (hello.to !== self || hello.node === self) return 'wrong-node';
    if (commonVersion(identity.versions, hello.versions) === null) return 'no-common-version';
    const { to: _to, dialAttempt: _dialAttempt, ...peerHello } = hello;
    return this.#context.checkPeer(
      isUnauthenticated ? { ...peerHello, isUnauthenticated } : peerHello,
    );
  }
}
