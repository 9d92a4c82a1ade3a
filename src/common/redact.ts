/** Keeps the passwords in URLs out of messages and logs. */

export const REDACTED = '***';

/**
 * The password runs to the last `@`, since users forget to encode `@`, `/` and `#`. One slash is
 * enough, because resolving a URL as a path drops the other. The bounds keep the search linear.
 */
const URL_PASSWORD = /(:\/\/?[^\s:/"]{0,128}:)(?:\\.|[^\s"\\]){1,512}@/g;
const QUERY_PASSWORD = /([?&]password=)(?:\\.|[^\s"'&\\])+/gi;

/** Replaces the password of each URL in `text`, which may be JSON. */
export const redactUrls = (text: string): string =>
  text.replace(URL_PASSWORD, `$1${REDACTED}@`).replace(QUERY_PASSWORD, `$1${REDACTED}`);
