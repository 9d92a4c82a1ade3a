/** The work in progress: jobs and long commands. Both can be stopped. */
import { isFinished, type JobStatus } from '../../api/jobs.js';
import type { LongCommandList, LongCommandStatus } from '../../api/status.js';
import { post } from '../api.js';
import {
  AdminButton,
  Badge,
  Card,
  ConfirmDialog,
  EmptyState,
  ErrorBanner,
  Loading,
  NodeListing,
  Table,
  useDialog,
} from '../components/ui.js';
import { formatBytes, formatCount, formatDuration, plural } from '../format.js';
import { useResource } from '../hooks.js';
import { fromBase64, fromText, toDisplay } from '../keys/bytes.js';

function describeJob(job: JobStatus): string {
  if (isFinished(job)) return job.error ?? '–';
  const parts = [job.step];
  if (job.bytesTotal > 0)
    parts.push(`${formatBytes(job.bytesDone)} of ${formatBytes(job.bytesTotal)}`);
  if (job.etaMs !== null) parts.push(`${formatDuration(job.etaMs)} left`);
  return parts.join(' · ');
}

export function JobsPage() {
  const { data, error } = useResource<{ jobs: JobStatus[] }>('jobs');
  const jobs = data?.jobs.toSorted((a, b) => b.id - a.id);
  const [dialog, openDialog] = useDialog();
  const stop = ({ id, kind }: JobStatus) =>
    openDialog(
      <ConfirmDialog
        destructive
        title={`Stop job ${id}?`}
        action="Stop job"
        onConfirm={() => post(`jobs/${id}/cancel`)}
      >
        <p class="muted">The unfinished part of this {kind} is rolled back.</p>
      </ConfirmDialog>,
    );
  return (
    <Card title="Active and recent jobs">
      <ErrorBanner error={error} />
      {!jobs && !error && <Loading />}
      {jobs?.length === 0 && (
        <EmptyState icon="jobs" title="No jobs yet">
          Splits, merges, moves and drains appear here with their progress.
        </EmptyState>
      )}
      {jobs && jobs.length > 0 && (
        <Table columns={['Job', 'Kind', 'State', 'Shards', 'Progress', 'Details', '']}>
          {jobs.map((job) => (
            <tr key={job.id}>
              <th>Job {job.id}</th>
              <td class="sentence">{job.kind}</td>
              <td>
                <Badge state={job.state} />
              </td>
              <td class="wrap">{job.shards.join(', ')}</td>
              <td>
                <progress value={job.progress} aria-label={`Progress of job ${job.id}`} />
                {Math.floor(job.progress * 100)}%
              </td>
              <td class="muted wrap">{describeJob(job)}</td>
              <td class="actions">
                {!isFinished(job) && <AdminButton onClick={() => stop(job)}>Stop</AdminButton>}
              </td>
            </tr>
          ))}
        </Table>
      )}
      {dialog}
    </Card>
  );
}

function describeKey({ key, keyBase64 }: LongCommandStatus): string {
  if (key !== undefined) return toDisplay(fromText(key));
  return keyBase64 === undefined ? '–' : toDisplay(fromBase64(keyBase64));
}

function describeCommand(command: LongCommandStatus): string {
  const { phase, lockedKeys, stagedChunks, appliedChunks } = command;
  if (phase === 'queued') return 'Waiting for a worker';
  const locks = `${plural(lockedKeys, 'key')} locked`;
  if (stagedChunks === 0) return locks;
  const chunks = plural(stagedChunks, 'chunk');
  return phase === 'committing'
    ? `${locks} · ${formatCount(appliedChunks)} of ${chunks} applied`
    : `${locks} · ${chunks} staged`;
}

export function CommandsPage() {
  const { data: list, error, refresh } = useResource<LongCommandList>('commands');
  const [dialog, openDialog] = useDialog();
  const stop = ({ id, name }: LongCommandStatus) =>
    openDialog(
      <ConfirmDialog
        destructive
        title={`Stop command ${id}?`}
        action="Stop command"
        onConfirm={() => post(`commands/${id}/cancel`).then(refresh)}
      >
        <p class="muted">This {name.toUpperCase()} writes nothing, and its client gets an error.</p>
      </ConfirmDialog>,
    );
  const note = list?.omitted ? `${formatCount(list.omitted)} more queued` : '';
  return (
    <NodeListing title="Long commands" note={note} list={list} error={error}>
      {list?.commands.length === 0 && (
        <EmptyState icon="commands" title="No long commands">
          Scripts and commands that need more than about 20 ms appear here while they run.
        </EmptyState>
      )}
      {list && list.commands.length > 0 && (
        <Table columns={['ID', 'Node', 'Command', 'Key', 'User', 'Phase', 'Age', 'Progress', '']}>
          {list.commands.map((command) => (
            <tr key={command.id}>
              <th>{command.id}</th>
              <td>{command.node}</td>
              <td title={command.script ?? undefined}>
                {command.name.toUpperCase()}{' '}
                <span class="muted">{command.script?.slice(0, 8)}</span>
              </td>
              <td class="wrap">{describeKey(command)}</td>
              <td>{command.user}</td>
              <td>
                <Badge state={command.phase} />
              </td>
              <td>{formatDuration(command.ageMs)}</td>
              <td class="muted wrap">{describeCommand(command)}</td>
              <td class="actions">
                {command.phase !== 'committing' && (
                  <AdminButton onClick={() => stop(command)}>Stop</AdminButton>
                )}
              </td>
            </tr>
          ))}
        </Table>
      )}
      {dialog}
    </NodeListing>
  );
}
