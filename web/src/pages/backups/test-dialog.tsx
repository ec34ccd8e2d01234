// The dialog that tests a backup, with the screenshot of its last test.

import type { BackupReply } from '../../../../src/schema/backup/backups.ts';
import { call } from '../../api/client.ts';
import { useResource } from '../../api/resource.ts';
import { Dialog } from '../../components/dialog.tsx';
import { NumberField, useForm } from '../../components/fields.tsx';
import { reportTask } from '../../components/outcome.tsx';
import { formatDuration, formatTime } from '../../format.ts';
import { type RepositoryForm, repositoryKeys } from './backup-values.ts';
import { SalvageField } from './salvage-field.tsx';

export function TestDialog({ at, backup }: { at: RepositoryForm; backup: BackupReply }) {
  const [{ minutes, salvage }, bind] = useForm({ minutes: '10', salvage: false });
  const keys = repositoryKeys(at);
  const screenshot = useResource('GET /v1/backups/:backup/screenshot', {
    backup: backup.id,
    query: keys,
    everyMs: Infinity,
  });
  async function test(): Promise<void> {
    const body = {
      ...keys,
      backup: backup.id,
      timeoutMs: Number(minutes) * 60_000,
      ...(salvage && { salvage }),
    };
    reportTask(
      await call('POST /v1/backups/test', { body }),
      ({ vmName, bootMs }) => `The backup of ${vmName} has booted in ${formatDuration(bootMs)}`,
    );
  }
  return (
    <Dialog
      title={`Test the backup of ${backup.vmName} from ${formatTime(backup.createdAt)}`}
      submitLabel="Test"
      onSubmit={test}
    >
      <p>
        It is booted in a temporary VM without network, and passes when the guest agent answers.
      </p>
      <NumberField
        label="Minutes to wait for the agent"
        min={1}
        max={1440}
        required
        {...bind('minutes')}
      />
      {backup.lacks && <SalvageField {...bind('salvage')} />}
      {screenshot.data && (
        <>
          <p class="muted">The display at the end of its last test:</p>
          <img
            class="backup-screenshot"
            alt="The guest's display"
            src={`data:image/png;base64,${screenshot.data.png}`}
          />
        </>
      )}
    </Dialog>
  );
}
