/** Helpers for `host:port` addresses. IPv6 hosts are bracketed; parsing strips the brackets. */

export interface HostPort {
  readonly host: string;
  readonly port: number;
}

/** Parses user input. Returns null if it is not a valid address. */
export function parseAddress(text: string): HostPort | null {
  if (!/^(\[[0-9a-fA-F:.]+\]|[^\s:[\]/]+):\d{1,5}$/.test(text)) return null;
  const address = splitAddress(text);
  return address.port <= 65_535 ? address : null;
}

/** Splits a trusted address without validating it. Also accepts unbracketed IPv6 (`::1:80`). */
export function splitAddress(address: string): HostPort {
  const colon = address.lastIndexOf(':');
  return {
    host: address.slice(0, colon).replace(/^\[|\]$/g, ''),
    port: Number(address.slice(colon + 1)),
  };
}

/** The inverse of `splitAddress`. */
export const joinAddress = ({ host, port }: HostPort): string =>
  host.includes(':') ? `[${host}]:${port}` : `${host}:${port}`;

/** Removes the prefix with which a dual-stack socket reports an IPv4 host. */
export const unmapIpv4 = (host: string): string => host.replace(/^::ffff:/, '');

/**
 * Formats one end of a connection. Every port must spell a host alike, because limits apply per host.
 * A closed socket has neither a host nor a port.
 */
export const socketAddress = (host = 'unknown', port = 0): string =>
  joinAddress({ host: unmapIpv4(host), port });

/** Replaces the port, typically with the one the OS assigned. */
export const withPort = (address: string, port: number): string =>
  `${address.slice(0, address.lastIndexOf(':'))}:${port}`;

/** Whether the host is a loopback literal or `localhost`. Does not resolve names. */
export function isLoopback(address: string): boolean {
  const host = parseAddress(address)?.host;
  if (host === undefined) return false;
  return host === 'localhost' || host === '::1' || /^127(\.\d{1,3}){3}$/.test(host);
}

/** Whether the host is a wildcard such as `0.0.0.0`, which can be bound but not dialed. */
export const isWildcard = (host: string): boolean => /^(::ffff:)?[0:.]+$/i.test(host);
