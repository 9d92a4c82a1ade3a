import { ERRORS } from '../../src/common/errors.js';
import { inlineCode, markdownTable } from '../lib/markdown.js';

/** Returns the Markdown blocks of docs/reference/errors.md. */
export function errorReference(): string[] {
  return [
    'Every error has a stable code and one of four kinds.',
    markdownTable(
      ['Kind', 'Meaning'],
      [
        ['refused', 'The request was not applied.'],
        ['unknown', 'The request may or may not have been applied.'],
        ['usage', 'The request or configuration is invalid. Correct it before retrying.'],
        ['fatal', 'The process cannot continue safely.'],
      ],
    ),
    markdownTable(
      ['Code', 'Kind', 'Retryable', 'CLI exit code', 'Meaning'],
      Object.entries(ERRORS).map(([code, spec]) => [
        inlineCode(code),
        spec.kind,
        spec.retryable ? 'yes' : 'no',
        spec.exitCode,
        spec.help,
      ]),
    ),
  ];
}
