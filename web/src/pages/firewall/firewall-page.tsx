// The list of firewall groups.

import './firewall.css';
import { BrickWall } from 'lucide-preact';
import { path } from '../../api/client.ts';
import { useResource } from '../../api/resource.ts';
import { Badge } from '../../components/badge.tsx';
import { CreateButton } from '../../components/dialog-button.tsx';
import { Page } from '../../components/page.tsx';
import { EmptyState } from '../../components/states.tsx';
import { type Column, fieldColumn, TableCard } from '../../components/table.tsx';
import type { Group } from './group/group-changes.ts';
import { CreateGroupDialog } from './group/group-dialogs.tsx';
import { ruleWords } from './group/rule-values.ts';
import { Orphans } from './orphans.tsx';

function FirstRule({ rules: [first, ...more] }: Group) {
  if (first === undefined) return <span class="muted">None</span>;
  return (
    <>
      {ruleWords(first)} {more.length > 0 && <span class="muted">and {more.length} more</span>}
    </>
  );
}

function Vms({ vms }: Group) {
  const behind = vms.filter(({ isCurrent }) => !isCurrent).length;
  return (
    <>
      {vms.length} {behind > 0 && <Badge tone="warning">{behind} with older rules</Badge>}
    </>
  );
}

const columns: readonly Column<Group>[] = [
  {
    header: 'Group',
    sortBy: ({ name }) => name,
    cell: ({ id, name }) => <a href={path`/firewall/${id}`}>{name}</a>,
  },
  fieldColumn('Project', 'project', (project) => project ?? <span class="muted">None</span>),
  { header: 'Rules', secondary: true, sortBy: ({ rules }) => rules.length, cell: FirstRule },
  { header: 'VMs', sortBy: ({ vms }) => vms.length, cell: Vms },
];

export function FirewallPage() {
  const create = (
    <CreateButton needs="POST /v1/firewall-groups" dialog={<CreateGroupDialog />}>
      Create group
    </CreateButton>
  );
  return (
    <Page
      title="Firewall"
      subtitle="Groups of rules for network cards. They follow a VM to every host."
      actions={create}
    >
      <TableCard
        label="Firewall groups"
        columns={columns}
        rows={useResource('GET /v1/firewall-groups', {})}
        empty={
          <EmptyState icon={BrickWall} title="No firewall groups">
            Create a group, add its rules, and give it to a card on the tab Hardware of a VM.
          </EmptyState>
        }
      />
      <Orphans />
    </Page>
  );
}
