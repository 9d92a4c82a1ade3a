/** The generated table of error codes in docs/api.md: what a caller can meet. */
import { renewPart } from './part.mjs';

const PART = { name: 'errors', script: 'docs:commands' };

const line = ([code, { kind, retryable, exitCode, help }]) =>
  `| \`${code}\` | ${kind} | ${retryable ? 'yes' : 'no'} | ${exitCode} | ${help} |`;

/**
 * `page` with the table of error codes renewed.
 * @param {string} page
 * @param {Readonly<Record<string, object>>} errors the rows of src/common/errors.ts
 * @returns {string}
 */
export function renewErrors(page, errors) {
  const head = ['| code | kind | retryable | exit code | meaning |', '|---|---|---|---|---|'];
  return renewPart(page, PART, [...head, ...Object.entries(errors).map(line)].join('\n'));
}
