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
