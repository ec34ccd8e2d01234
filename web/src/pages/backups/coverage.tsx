// The ages of backups: of one VM, and of all, with the worst first.

import { Archive } from 'lucide-preact';
import type { VmReply } from '../../../../src/schema/vm/vm.ts';
import { path } from '../../api/client.ts';
import { useResource } from '../../api/resource.ts';
import { Card, Facts } from '../../components/card.tsx';
import { EmptyState } from '../../components/states.tsx';
import { type Column, TableCard } from '../../components/table.tsx';
import { LastBackup, LastTested } from './backup-ages.tsx';

const maxRows = 50;

const rank = ({ backups, power }: VmReply): number =>
  backups?.lastGoodAt ?? (power === 'running' ? -1 : 0);

const excludedText = ({ spec }: VmReply): string =>
  spec.disks.flatMap(({ name, backup }) => (backup === false ? name : [])).join(', ');

const columns: readonly Column<VmReply>[] = [
  { header: 'VM', cell: ({ name }) => <a href={path`/vms/${name}/backups`}>{name}</a> },
  { header: 'Last good backup', cell: (vm) => <LastBackup vm={vm} /> },
  { header: 'Last tested backup', secondary: true, cell: (vm) => <LastTested vm={vm} /> },
];

/** `plans`: the names of the jobs and schedules that are not paused, each with its VM. */
export function Coverage({
  plans,
}: {
  plans?: readonly { vm: string; name: string }[] | undefined;
}) {
  const namesOf = (one: VmReply): string => {
    if (plans === undefined || one.spec.standby) return '–';
    const names = plans.flatMap(({ vm, name }) => (vm === one.id ? name : [])).join(', ');
    const without = excludedText(one) && ` (without ${excludedText(one)})`;
    return names === '' ? 'Nothing' : names + without;
  };
  const { data, error } = useResource('GET /v1/vms', { everyMs: 10_000 });
  const worst = data?.toSorted((a, b) => rank(a) - rank(b)).slice(0, maxRows);
  return (
    <TableCard
      title="Longest without a backup"
      label="Ages"
      columns={[...columns, { header: 'Backed up by', secondary: true, cell: namesOf }]}
      rows={{ data: worst, error }}
      empty={<EmptyState icon={Archive} title="No VMs" />}
    />
  );
}

export function VmCoverage({ vm }: { vm: VmReply }) {
  const test = vm.backups?.lastTest;
  const excluded = excludedText(vm);
  return (
    <Card title="Status">
      <Facts
        items={[
          ['Last good backup', <LastBackup vm={vm} />],
          ['Last tested backup', <LastTested vm={vm} />],
          excluded !== '' && ['Left out of backups', excluded],
          typeof test?.error === 'string' && ['Failed test', `${test.backup}: ${test.error}`],
        ]}
      />
    </Card>
  );
}
