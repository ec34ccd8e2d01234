// The cluster's named repositories.

import { Archive, KeyRound, Pencil, Plus, Stethoscope, Trash2 } from 'lucide-preact';
import type { ComponentChildren } from 'preact';
import { useState } from 'preact/hooks';
import { roundSize } from '../../../../../src/model/quantities.ts';
import { namesText } from '../../../../../src/model/text/names-text.ts';
import type { RepositoryReply } from '../../../../../src/schema/backup/repositories.ts';
import { call } from '../../../api/client.ts';
import { isMember } from '../../../api/session.ts';
import { Badge } from '../../../components/badge.tsx';
import { Button } from '../../../components/button.tsx';
import { confirm, openDialog } from '../../../components/dialog.tsx';
import { EmptyState } from '../../../components/states.tsx';
import { actionsColumn, type Column, TableCard } from '../../../components/table.tsx';
import { toast, toastError } from '../../../components/toast.tsx';
import { plural } from '../../../format.ts';
import { chooseRepository, forgetRepository } from '../chosen-repository.ts';
import { CheckDialog } from './check-dialog.tsx';
import { KeyDialog, SettingsDialog } from './named-dialogs.tsx';

const show = (repository: string): void => chooseRepository({ repository, keyFile: '' });

const nameColumn = (failures: readonly string[]): Column<RepositoryReply> => ({
  header: 'Name',
  cell({ name }) {
    const count = failures.filter((one) => one === name).length;
    return (
      <>
        <button
          type="button"
          class="backup-link"
          title="Show its backups"
          onClick={() => show(name)}
        >
          {name}
        </button>
        {count > 0 && (
          <div>
            <Badge tone="warning">{plural(count, 'backup')} to it failed</Badge>
          </div>
        )}
      </>
    );
  },
});

const factColumns: readonly Column<RepositoryReply>[] = [
  {
    header: 'Location',
    secondary: true,
    cell: ({ location, endpoint, temporaryCredentials }) => (
      <>
        {location ?? 'A directory'}
        {endpoint && <p class="muted">{endpoint}</p>}
        {temporaryCredentials && <p class="muted">Temporary credentials</p>}
      </>
    ),
  },
  { header: 'Encrypted', secondary: true, cell: ({ encrypted }) => (encrypted ? 'Yes' : 'No') },
  {
    header: 'Object Lock',
    secondary: true,
    cell: ({ lockDays }) => (lockDays ? plural(lockDays, 'day') : '–'),
  },
  {
    header: 'Bandwidth',
    secondary: true,
    cell: ({ maxBytesPerSecond: limit }) => (limit ? `${roundSize(limit)}/s` : '–'),
  },
];

/** The members of projects do not learn what uses a repository. */
const usageColumns: readonly Column<RepositoryReply>[] = [
  { header: 'Jobs', secondary: true, cell: ({ jobs = [] }) => namesText(jobs, 3) || '–' },
  { header: 'Schedules', secondary: true, cell: ({ schedules }) => schedules?.length ?? '–' },
];

function askToRemove(repository: string): void {
  confirm({
    title: `Remove repository ${repository}?`,
    body: 'The cluster forgets its key and credentials. Its backups stay.',
    action: 'Remove',
    async run() {
      await call('DELETE /v1/backup-repositories/:repository', { repository });
      forgetRepository(repository);
    },
  });
}

/** `failures` has the repository of each job or schedule and VM whose last backup has failed. */
export function NamedRepositories(props: {
  named: readonly RepositoryReply[];
  failures: readonly string[];
}) {
  const { named, failures } = props;
  const [report, setReport] = useState<ComponentChildren>(null);
  async function check(repository: string): Promise<void> {
    const result = await call('POST /v1/backup-repositories/:repository/check', { repository });
    setReport(<CheckDialog name={repository} result={result} onClose={() => setReport(null)} />);
  }
  function onSaved(name: string): void {
    toast(`Saved repository ${name}`);
    show(name);
    check(name).catch(toastError);
  }
  const edit = (current?: RepositoryReply) =>
    openDialog(<SettingsDialog current={current} onSaved={onSaved} />);
  function actions(one: RepositoryReply) {
    const { name } = one;
    const common = (verb: string) =>
      ({
        needs: 'PATCH /v1/backup-repositories/:repository',
        label: `${verb} repository ${name}`,
      }) as const;
    const changeKey = () => openDialog(<KeyDialog name={name} />);
    return (
      <div class="row backup-actions">
        {one.encrypted && (
          <Button {...common('Change the key of')} icon={KeyRound} onClick={changeKey} />
        )}
        <Button {...common('Check')} icon={Stethoscope} onClick={() => check(name)} />
        <Button {...common('Edit')} icon={Pencil} onClick={() => edit(one)} />
        <Button {...common('Remove')} icon={Trash2} onClick={() => askToRemove(name)} />
      </div>
    );
  }
  const add = (
    <Button icon={Plus} needs="POST /v1/backup-repositories" onClick={() => edit()}>
      Add repository
    </Button>
  );
  return (
    <>
      <TableCard
        title="Repositories"
        actions={add}
        columns={[
          nameColumn(failures),
          ...factColumns,
          ...(isMember() ? [] : [...usageColumns, actionsColumn(actions)]),
        ]}
        rows={named}
        empty={
          <EmptyState icon={Archive} title="No named repositories">
            {isMember()
              ? 'An admin can allow a project to use a repository.'
              : 'Add a share or an S3 bucket once, and then choose it by name.'}
          </EmptyState>
        }
      />
      {report}
    </>
  );
}
