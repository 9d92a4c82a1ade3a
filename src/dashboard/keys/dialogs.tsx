/** Dialogs that change a key. Every write is conditional, so it cannot overwrite an unseen change. */
import { type ApiError, request } from '../api.js';
import { ConfirmDialog, Field } from '../components/ui.js';
import { type Bytes, fromHex, fromText, percentEncode, toDisplay, toHex, toText } from './bytes.js';

export interface KeyRef {
  readonly database: number;
  readonly name: Bytes;
}

/** A key as the user saw it when opening a dialog. */
export interface KeyVersion extends KeyRef {
  readonly revision: number;
  /** Unix milliseconds by the browser's clock. */
  readonly expiresAt: number | null;
}

export const keyPath = ({ database, name }: KeyRef): string =>
  `kv/?key=${percentEncode(name)}&database=${database}`;

/** @param revision - The expected revision, or null if the key must not exist. */
async function write(
  target: KeyRef,
  revision: number | null,
  init: RequestInit,
  ttl = '',
): Promise<void> {
  if (['', '.', '..'].includes(toText(target.name) ?? 'binary')) {
    throw new Error('a browser cannot put this key in a URL; use the rkv command instead');
  }
  const headers = revision === null ? { 'if-none-match': '*' } : { 'if-match': `"${revision}"` };
  const query = ttl === '' || ttl === 'none' ? '' : `&ttl=${encodeURIComponent(ttl)}`;
  await request(keyPath(target) + query, { ...init, headers }).catch((error: ApiError) => {
    if (error.code !== 'CONDITION_FALSE') throw error;
    throw new Error(
      revision === null
        ? 'This key already exists.'
        : 'The key has changed since you opened it. Cancel to see its current value.',
    );
  });
}

const TtlField = ({ placeholder }: { placeholder: string }) => (
  <Field label="Time to live" name="ttl" autocomplete="off" placeholder={placeholder} />
);

const ttlOf = (fields: FormData): string => `${fields.get('ttl')}`.trim();

const NO_TTL = 'No expiry. Enter a duration such as 30s or 2h.';

type CreateProps = { database: number; onCreated(name: Bytes): void };

export function CreateDialog({ database, onCreated }: CreateProps) {
  async function create(fields: FormData): Promise<void> {
    const name = fromText(`${fields.get('name')}`);
    const body = `${fields.get('value')}`;
    await write({ database, name }, null, { method: 'PUT', body }, ttlOf(fields));
    onCreated(name);
  }
  return (
    <ConfirmDialog title="New key" action="Create" onConfirm={create}>
      <Field label="Name" name="name" class="mono" autocomplete="off" required />
      <label>
        Value
        <textarea name="value" rows={8} spellcheck={false} />
      </label>
      <TtlField placeholder={NO_TTL} />
    </ConfirmDialog>
  );
}

export function EditDialog({ target, value }: { target: KeyVersion; value: Bytes }) {
  const text = toText(value);
  const { expiresAt } = target;
  function save(fields: FormData): Promise<void> {
    const body = (text === null ? fromHex : fromText)(`${fields.get('value')}`);
    const remaining = expiresAt === null ? '' : `${Math.max(1, expiresAt - Date.now())}ms`;
    return write(target, target.revision, { method: 'PUT', body }, ttlOf(fields) || remaining);
  }
  return (
    <ConfirmDialog title={`Edit ${toDisplay(target.name)}`} action="Save" onConfirm={save}>
      <label>
        {text === null ? 'Value (hexadecimal)' : 'Value'}
        <textarea name="value" rows={12} spellcheck={false} defaultValue={text ?? toHex(value)} />
      </label>
      <TtlField
        placeholder={
          expiresAt === null ? NO_TTL : 'Unchanged. Enter a duration such as 30s, or none.'
        }
      />
    </ConfirmDialog>
  );
}

export const DeleteDialog = ({ target }: { target: KeyVersion }) => (
  <ConfirmDialog
    destructive
    title="Delete this key?"
    action="Delete key"
    onConfirm={() => write(target, target.revision, { method: 'DELETE' })}
  >
    <p class="muted">
      <code>{toDisplay(target.name)}</code> will be removed from database {target.database}. This
      cannot be undone.
    </p>
  </ConfirmDialog>
);
