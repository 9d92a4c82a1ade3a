/** Addresses are `host:port`; a host of IPv6 stands in brackets, which are not part of it. */

export interface HostPort {
  readonly host: string;
  readonly port: number;
}

/** The gate for what people write: null when it is no address. */
export function parseAddress(text: string): HostPort | null {
  if (!/^(\[[0-9a-fA-F:.]+\]|[^\s:[\]/]+):\d{1,5}$/.test(text)) return null;
  const address = splitAddress(text);
  return address.port <= 65_535 ? address : null;
}

/** Of an address that has been checked, or that the system gave: `::1:80`, too. */
export function splitAddress(address: string): HostPort {
  const colon = address.lastIndexOf(':');
  return {
    host: address.slice(0, colon).replace(/^\[|\]$/g, ''),
    port: Number(address.slice(colon + 1)),
  };
}

/** The same host with another port: the one that the system chose. */
export const withPort = (address: string, port: number): string =>
  `${address.slice(0, address.lastIndexOf(':'))}:${port}`;

/**
 * Loopback by the words alone: no name service is asked, so only what is surely loopback passes.
 */
export function isLoopback(address: string): boolean {
  const host = parseAddress(address)?.host;
  if (host === undefined) return false;
  return host === 'localhost' || host === '::1' || /^127(\.\d{1,3}){3}$/.test(host);
}

/** Every address of the machine at once: to listen on, not to dial. */
export const isWildcard = (host: string): boolean => /^(::ffff:)?[0:.]+$/i.test(host);
