/** Generic building blocks of the pages. */
import {
  type ComponentChildren,
  type ComponentProps,
  createContext,
  type RenderableProps,
} from 'preact';
import { useContext, useLayoutEffect, useRef, useState } from 'preact/hooks';
import type { Coverage } from '../../api/diagnostics.js';
import type { Denials } from '../../api/key-details.js';
import type { ApiError } from '../api.js';
import { useSubmit } from '../hooks.js';
import { Icon, type IconName } from './icon.js';

interface SectionProps {
  title: string;
  children: ComponentChildren;
}

export const Card = ({ title, aside, children }: SectionProps & { aside?: ComponentChildren }) => (
  <section class="card" aria-label={title}>
    <header>
      <h2>{title}</h2>
      {aside}
    </header>
    {children}
  </section>
);

/** With a `denial`, the button is disabled, and gives that as the reason. */
export const Button = ({
  class: style = '',
  denial,
  ...props
}: ComponentProps<'button'> & { denial?: string | null }) => (
  <button
    type="button"
    class={`button ${style}`}
    {...props}
    {...(denial && { disabled: true, title: denial })}
  />
);

export const DenialsContext = createContext<Denials>({ administer: null, create: null });

export const AdminButton = (props: ComponentProps<'button'>) => (
  <Button {...props} denial={useContext(DenialsContext).administer} />
);

/** States why nearby buttons are disabled, since a touch screen shows no tooltip. */
export const DenialNote = ({ denial }: { denial: string | null }) =>
  denial && <p class="note muted sentence">{denial}.</p>;

export const Field = ({ label, ...props }: { label: string } & ComponentProps<'input'>) => (
  <label>
    {label}
    <input {...props} />
  </label>
);

type BannerProps = RenderableProps<{ tone: 'warn' | 'bad'; role?: 'alert' }>;

export const Banner = ({ tone, children, role }: BannerProps) => (
  <div class={`banner ${tone}`} role={role}>
    <Icon name="alert" />
    {children}
  </div>
);

export const Table = ({ columns, children }: RenderableProps<{ columns: readonly string[] }>) => (
  <div class="scroll">
    <table>
      <thead>
        <tr>
          {columns.map((column) => (
            <th key={column}>{column}</th>
          ))}
        </tr>
      </thead>
      <tbody>{children}</tbody>
    </table>
  </div>
);

const TONES = Object.entries({
  good: ['ok', 'up', 'serving', 'done', 'ready'],
  warn: ['degraded', 'draining', 'frozen', 'disk-full', 'unknown'],
  bad: ['unavailable', 'disconnected', 'down', 'no-leader', 'failed'],
  busy: [
    'joining',
    'splitting',
    'merging',
    'moving',
    'running',
    'staging',
    'committing',
    'filling',
  ],
});

/** Shows the state of the cluster, a node, a shard, an index, a job or a command. */
export function Badge({ state }: { state: string }) {
  const [tone = ''] = TONES.find(([, states]) => states.includes(state)) ?? [];
  return (
    <span class={`badge ${tone}`}>{state === 'ok' ? 'healthy' : state.replace('-', ' ')}</span>
  );
}

export const EmptyState = ({ icon, title, children }: SectionProps & { icon: IconName }) => (
  <div class="empty">
    <Icon name={icon} />
    <h3>{title}</h3>
    <p class="muted">{children}</p>
  </div>
);

export const Loading = () => (
  <div class="loading" role="status" aria-label="Loading">
    <div />
    <div />
    <div />
  </div>
);

export const ErrorBanner = ({ error }: { error: Pick<Error, 'message'> | null }) =>
  error && (
    <Banner tone="bad" role="alert">
      <p class="sentence">{error.message}</p>
    </Banner>
  );

interface ListingProps extends SectionProps {
  note: string;
  list: Coverage | null;
  error: ApiError | null;
}

/** A card for a list that is gathered from all nodes. Names the nodes that did not respond. */
export function NodeListing({ title, note, list, error, children }: ListingProps) {
  if (error?.code === 'NOT_ALLOWED') {
    return (
      <EmptyState icon="alert" title="This page needs the admin right">
        Access was denied: {error.message}.
      </EmptyState>
    );
  }
  const missing = list?.unreachable.map((node) => `node ${node}`).join(', ');
  return (
    <Card title={title} aside={list && <span class="muted">{note}</span>}>
      <ErrorBanner error={error} />
      {missing && (
        <ErrorBanner error={{ message: `${missing} did not respond, so this list is partial.` }} />
      )}
      {list ? children : !error && <Loading />}
    </Card>
  );
}

/** Navigates a cursor-based listing. `cursors` holds the cursor of each page after the first. */
export function Pager({
  cursors,
  next,
  onChange,
}: {
  cursors: string[];
  next: string | null;
  onChange(cursors: string[]): void;
}) {
  if (cursors.length === 0 && next === null) return null;
  return (
    <footer class="pager">
      <span class="muted">Page {cursors.length + 1}</span>
      <Button
        class="push"
        disabled={cursors.length === 0}
        onClick={() => onChange(cursors.slice(0, -1))}
      >
        Previous
      </Button>
      <Button
        disabled={next === null}
        onClick={() => next !== cursors.at(-1) && onChange([...cursors, next!])}
      >
        Next
      </Button>
    </footer>
  );
}

interface DialogProps extends SectionProps {
  action: string;
  destructive?: boolean;
  /** The dialog closes when this resolves, and shows the error if it rejects. */
  onConfirm(fields: FormData): Promise<unknown>;
}

const OnDialogClosed = createContext((): void => undefined);

/** Returns the open `ConfirmDialog`, which the caller must render, and a function that opens one. */
export function useDialog(onClosed?: () => void) {
  const [content, open] = useState<ComponentChildren>(null);
  function close(): void {
    open(null);
    onClosed?.();
  }
  return [content && <OnDialogClosed value={close}>{content}</OnDialogClosed>, open] as const;
}

/** A modal form. The native element traps and restores focus, and closes on Escape. */
export function ConfirmDialog({ title, action, destructive, onConfirm, children }: DialogProps) {
  const dialog = useRef<HTMLDialogElement>(null);
  useLayoutEffect(() => dialog.current?.showModal(), []);
  const { busy, error, submit } = useSubmit(async (fields) => {
    await onConfirm(fields);
    dialog.current?.close();
  });
  return (
    <dialog
      ref={dialog}
      aria-label={title}
      onClose={useContext(OnDialogClosed)}
      onCancel={(event) => busy && event.preventDefault()}
    >
      <form onSubmit={submit}>
        <h2>{title}</h2>
        {children}
        <ErrorBanner error={error} />
        <footer>
          <Button disabled={busy} onClick={() => dialog.current?.close()}>
            Cancel
          </Button>
          <Button type="submit" class={destructive ? 'danger' : 'primary'} disabled={busy}>
            {action}
          </Button>
        </footer>
      </form>
    </dialog>
  );
}
