import { FINDING_SEVERITY, type Finding } from '../../api/status.js';
import { Banner } from './ui.js';

/** Renders the parts between backticks as code. */
const withCode = (text: string) =>
  text.split('`').map((part, i) => (i % 2 === 0 ? part : <code key={part}>{part}</code>));

export const FindingBanner = ({ kind, summary, remedy, hotKey }: Finding) => (
  <Banner tone={FINDING_SEVERITY[kind] === 'critical' ? 'bad' : 'warn'}>
    <p>
      <strong>{summary}</strong>{' '}
      {hotKey && (
        <>
          The key is <code>{'key' in hotKey ? hotKey.key : `base64 ${hotKey.keyBase64}`}</code> in
          database {hotKey.database}.{' '}
        </>
      )}
      {withCode(remedy)}
    </p>
  </Banner>
);

export const FindingNote = ({ summary, remedy }: Finding) => (
  <p class="note muted">
    {summary} {withCode(remedy)}
  </p>
);
