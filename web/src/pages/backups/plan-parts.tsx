// What the tables of jobs and of schedules have in common.

import { Pause, Pencil, Play, Trash2 } from 'lucide-preact';
import type { ComponentChildren, VNode } from 'preact';
import type { BackupScheduleReply as Schedule } from '../../../../src/schema/backup/schedules.ts';
import { path } from '../../api/client.ts';
import type { Need } from '../../api/session.ts';
import { NotedBadge, type Word } from '../../components/badge.tsx';
import { Button } from '../../components/button.tsx';
import { openDialog } from '../../components/dialog.tsx';
import type { Column } from '../../components/table.tsx';
import { fieldColumn } from '../../components/table.tsx';
import { timeOrDash } from '../../format.ts';
import { keepText, repositoryFormOf } from './backup-values.ts';
import { chooseRepository } from './chosen-repository.ts';

const states: Readonly<Record<Schedule['state'] | 'waiting', Word>> = {
  new: ['Not run yet', 'neutral'],
  ok: ['OK', 'good'],
  waiting: ['Waiting', 'neutral'],
  running: ['Running', 'info'],
  failed: ['Failed', 'danger'],
  paused: ['Paused', 'warning'],
  missed: ['Missed', 'danger'],
};

export const planState = (state: keyof typeof states, note: ComponentChildren) => (
  <NotedBadge word={states[state]} note={note} />
);

export const vmColumn: Column<{ readonly vmName: string }> = fieldColumn(
  'VM',
  'vmName',
  (vmName) => <a href={path`/vms/${vmName}/backups`}>{vmName}</a>,
);

export const lastBackupColumn: Column<Pick<Schedule, 'lastSuccessAt'>> = {
  header: 'Last backup',
  secondary: true,
  sortBy: ({ lastSuccessAt }) => lastSuccessAt ?? 0,
  cell: ({ lastSuccessAt }) => timeOrDash(lastSuccessAt),
};

type Target = Pick<Schedule, 'keep' | 'repository' | 'keyFile'>;

function repositoryLink(at: Target) {
  const show = () => chooseRepository(repositoryFormOf(at));
  return (
    <button type="button" class="backup-link" title="Show its backups" onClick={show}>
      {at.repository}
    </button>
  );
}

export const targetColumns: readonly Column<Target>[] = [
  { header: 'Keeps', secondary: true, cell: ({ keep }) => keepText(keep) },
  { header: 'Repository', secondary: true, cell: repositoryLink },
];

export type PlanVerb = 'run' | 'pause' | 'resume';

export function PlanActions(props: {
  /** Such as `job nightly`. */
  subject: string;
  needs: Need;
  /** What a run needs, if that is less. */
  runNeeds?: Need;
  isPaused: boolean;
  post: (verb: PlanVerb) => Promise<unknown>;
  editor: VNode;
  onRemove: () => void;
}) {
  const { subject, needs, post } = props;
  const common = (verb: string) =>
    ({ variant: 'quiet', needs, label: `${verb} ${subject}` }) as const;
  return (
    <div class="row backup-actions">
      {props.isPaused ? (
        <Button {...common('Resume')} icon={Play} onClick={() => post('resume')}>
          Resume
        </Button>
      ) : (
        <>
          <Button
            {...common('Run')}
            needs={props.runNeeds ?? needs}
            icon={Play}
            onClick={() => post('run')}
          />
          <Button {...common('Pause')} icon={Pause} onClick={() => post('pause')} />
        </>
      )}
      <Button {...common('Edit')} icon={Pencil} onClick={() => openDialog(props.editor)} />
      <Button {...common('Remove')} icon={Trash2} onClick={props.onRemove} />
    </div>
  );
}
