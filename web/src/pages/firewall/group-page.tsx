// One firewall group: its rules, and the VMs that use it.

import './firewall.css';
import { Pencil, Trash2 } from 'lucide-preact';
import { useLocation, useRoute } from 'preact-iso';
import { namesText } from '../../../../src/model/text/names-text.ts';
import { path } from '../../api/client.ts';
import { useResource } from '../../api/resource.ts';
import { isMember } from '../../api/session.ts';
import { Badge } from '../../components/badge.tsx';
import { Button } from '../../components/button.tsx';
import { confirm } from '../../components/dialog.tsx';
import { DialogButton } from '../../components/dialog-button.tsx';
import { Page } from '../../components/page.tsx';
import { EmptyState, Loaded, Notice } from '../../components/states.tsx';
import { type Column, fieldColumn, TableCard } from '../../components/table.tsx';
import { editRefusal, type Group, removeGroup, reportGroup } from './group/group-changes.ts';
import { RenameGroupDialog } from './group/group-dialogs.tsx';
import { RuleTable } from './group/rule-table.tsx';

const vmColumns: readonly Column<Group['vms'][number]>[] = [
  fieldColumn('VM', 'name', (name) => <a href={path`/vms/${name}/hardware`}>{name}</a>),
  { header: 'Cards', cell: ({ cards }) => cards.join(', ') },
  {
    header: 'Rules',
    sortBy: ({ isCurrent, loadFailure }) => Number(isCurrent && !loadFailure),
    cell({ isCurrent, guest, loadFailure }) {
      if (loadFailure) return <Badge tone="danger">Not loaded on {loadFailure.host}</Badge>;
      if (!isCurrent) return <Badge tone="warning">Older</Badge>;
      if (guest === 'unknown')
        return <Badge tone="warning">Unknown: its host does not answer</Badge>;
      return <Badge tone="good">Newest</Badge>;
    },
  },
];

function Actions({ group }: { group: Group }) {
  const { route } = useLocation();
  const refusal = editRefusal(group);
  const remove = () =>
    confirm({
      title: `Remove firewall group ${group.name}?`,
      body: 'Its rules are removed with it.',
      action: 'Remove',
      async run() {
        reportGroup(`Removed firewall group ${group.name}`, await removeGroup(group));
        route('/firewall', true);
      },
    });
  const inUse = group.vms.length > 0 ? 'Take it off the cards of its VMs first.' : null;
  return (
    <>
      <DialogButton
        icon={Pencil}
        disabledReason={refusal}
        dialog={<RenameGroupDialog group={group} />}
      >
        Rename
      </DialogButton>
      <Button icon={Trash2} disabledReason={refusal ?? inUse} onClick={remove}>
        Remove
      </Button>
    </>
  );
}

function Details({ group }: { group: Group }) {
  const behind = group.vms.flatMap(({ name, isCurrent }) => (isCurrent ? [] : name));
  const failures = new Map(
    group.vms.flatMap(({ loadFailure: it }) => (it ? [[it.host, it.reason] as const] : [])),
  );
  return (
    <>
      {behind.length > 0 && (
        <Notice tone="warning" title={`The newest rules have not reached ${namesText(behind)}`}>
          A VM keeps its older rules until its definition can be written. Its page says what it
          lacks.
        </Notice>
      )}
      {[...failures].map(([host, reason]) => (
        <Notice key={host} tone="danger" title={`${host} has failed to load the rules`}>
          {reason} The host keeps trying.
        </Notice>
      ))}
      <RuleTable key={group.id} group={group} />
      <TableCard
        title={isMember() ? 'Your VMs that use it' : 'VMs that use it'}
        columns={vmColumns}
        rows={group.vms}
        firstRows={100}
        rowKey={({ vm }) => vm}
        empty={
          <EmptyState title="None">
            Give a network card this group on the tab Hardware of its VM.
          </EmptyState>
        }
      />
    </>
  );
}

export function GroupPage() {
  const { group: nameOrId = '' } = useRoute().params;
  const resource = useResource('GET /v1/firewall-groups/:group', {
    group: nameOrId,
    everyMs: 5000,
  });
  const group = resource.data;
  const users = group?.project ? `The VMs of project ${group.project}` : 'Every VM';
  return (
    <Page
      title={group?.name ?? 'Firewall group'}
      parent={{ label: 'Firewall', href: '/firewall' }}
      subtitle={group && `${users} may use this firewall group.`}
      actions={group && <Actions group={group} />}
    >
      <Loaded resource={resource}>{(loaded) => <Details group={loaded} />}</Loaded>
    </Page>
  );
}
