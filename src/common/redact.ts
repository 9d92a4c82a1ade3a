/** Keeps the passwords in URLs out of messages and logs. */

export const REDACTED = '***';

/**
 * The password runs to the last `@`, since users forget to encode `@`, `/` and `#`. One slash is
 * enough, because resolving a URL as a path drops the other. The pattern leaves the `@` to
 * `hidePassword`, since backtracking to it would let a client's long argument stall a node.
 */
const URL_PASSWORD = /(:\/\/?[^\s:/"]{0,128}:)((?:\\.|[^\s"\\]){1,3072})/g;
/**
 * redis-cli takes `redis://secret@host` for a password, so a lone name is hidden too. Only in a Redis
 * URL can it include a slash: elsewhere, an `@` after one belongs to the path.
 */
const LONE_NAME = /(rediss?:\/\/?(?!\/)|:\/\/(?=[^\s/"]{1,256}@))((?:\\.|[^\s:"\\]){1,3072})/gi;
const QUERY_PASSWORD = /([?&](?:password|_token)=)(?:\\.|[^\s"'&\\])+/gi;

function hidePassword(match: string, start: string, rest: string): string {
  const end = rest.lastIndexOf('@');
  return end <= 0 ? match : start + REDACTED + rest.slice(end);
}

/** Replaces the password of each URL in `text`, which may be JSON. */
export const redactUrls = (text: string): string =>
  text
    .replace(URL_PASSWORD, hidePassword)
    .replace(LONE_NAME, hidePassword)
    .replace(QUERY_PASSWORD, `$1${REDACTED}`);
