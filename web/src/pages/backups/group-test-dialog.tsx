// The dialog that tests the newest backups of several VMs together.

import type { BackupReply } from '../../../../src/schema/backup/backups.ts';
import { call } from '../../api/client.ts';
import { Dialog } from '../../components/dialog.tsx';
import { CheckField, useForm } from '../../components/fields.tsx';
import { HoldField, reportOutcomes } from '../vms/outcomes.tsx';
import { type RepositoryForm, repositoryKeys } from './backup-values.ts';
import { SalvageField } from './salvage-field.tsx';

export function GroupTestDialog(props: { at: RepositoryForm; backups: readonly BackupReply[] }) {
  const names = new Map(props.backups.map((one) => [one.vm, one.currentName ?? one.vmName]));
  const [{ vms, hold, salvage }, bind] = useForm({ vms: [] as string[], hold: '', salvage: false });
  const choose = (vm: string, isChosen: boolean): void =>
    bind('vms').onChange(isChosen ? [...vms, vm] : vms.filter((one) => one !== vm));
  async function test(): Promise<void> {
    const body = {
      ...repositoryKeys(props.at),
      vms,
      holdMs: Number(hold) * 60_000,
      ...(salvage && { salvage }),
    };
    reportOutcomes(await call('POST /v1/backups/group-test', { body }), 'passed');
  }
  return (
    <Dialog
      title="Test several backups together"
      submitLabel="Test"
      disabledReason={vms.length === 0 ? 'Choose at least one VM.' : null}
      onSubmit={test}
    >
      <p>
        Temporary copies of the newest backups boot in their start order. They keep their addresses,
        and reach only each other.
      </p>
      {[...names]
        .sort(([, a], [, b]) => a.localeCompare(b))
        .map(([vm, name]) => (
          <CheckField
            key={vm}
            label={name}
            value={vms.includes(vm)}
            onChange={(isChosen) => choose(vm, isChosen)}
          />
        ))}
      {props.backups.some(({ lacks }) => lacks) && <SalvageField {...bind('salvage')} />}
      <HoldField {...bind('hold')} />
    </Dialog>
  );
}
