// The firewall groups that only a VM has, as after a restore, and the way to make the VM follow the cluster again.

import type { FirewallOrphanReply as Orphan } from '../../../../src/schema/network/firewall.ts';
import { call, path } from '../../api/client.ts';
import { useResource } from '../../api/resource.ts';
import { Button } from '../../components/button.tsx';
import { Card } from '../../components/card.tsx';
import { Dialog, openDialog } from '../../components/dialog.tsx';
import { TextField, useForm } from '../../components/fields.tsx';
import { ErrorState, Loaded } from '../../components/states.tsx';
import { actionsColumn, type Column, Table } from '../../components/table.tsx';
import { given } from '../../given.ts';
import { editRefusal, type Group, reportGroup } from './group/group-changes.ts';
import { ruleWords } from './group/rule-values.ts';

function Rules({ title, rules }: { title: string; rules: Group['rules'] }) {
  return (
    <div>
      <h3>{title}</h3>
      {rules.length === 0 && <p class="muted">None</p>}
      {rules.map((rule, at) => (
        <p>
          {at + 1}. {ruleWords(rule)} <span class="muted">{rule.comment}</span>
        </p>
      ))}
    </div>
  );
}

function OrphanDialog({ orphan }: { orphan: Orphan }) {
  const { vm, name, project, rules } = orphan;
  const [{ groupName }, bind] = useForm({ groupName: orphan.group });
  const groups = useResource('GET /v1/firewall-groups', {});
  const namesakes = groups.data?.filter((one) => one.name === groupName) ?? [];
  const group = namesakes.find((one) => one.project === null || one.project === project);
  const isTaken = group === undefined && namesakes.length > 0;
  const differs = group !== undefined && JSON.stringify(group.rules) !== JSON.stringify(rules);
  async function adopt(): Promise<void> {
    const body = { name: groupName, rules, ...given({ project: project ?? undefined }) };
    if (group === undefined) await call('POST /v1/firewall-groups', { body });
    const adopted = await call('POST /v1/vms/:vm/firewall-orphans/:orphan/adopt', {
      vm,
      orphan: orphan.id,
      body: { group: groupName, replace: differs },
    });
    reportGroup(`${name} now follows firewall group ${groupName}`, adopted);
  }
  let outcome = `The cluster has no group ${groupName}. This creates one with the VM's rules.`;
  if (group)
    outcome = `The VM will follow the cluster's group ${groupName}, which has ${differs ? 'other' : 'the same'} rules.`;
  if (isTaken)
    outcome = `The cluster's group ${groupName} belongs to project ${namesakes[0]?.project}, and the VM does not. Choose another name.`;
  return (
    <Dialog
      title={`Orphaned group ${orphan.group} of ${name}`}
      submitLabel={group ? "Use the cluster's group" : 'Create the group'}
      isDestructive={differs}
      disabledReason={
        isTaken
          ? 'Choose another name.'
          : groups.data
            ? editRefusal({ project })
            : 'The groups have not loaded.'
      }
      onSubmit={adopt}
    >
      <TextField label="Name of the cluster's group" required {...bind('groupName')} />
      <Loaded resource={groups}>{() => <p>{outcome}</p>}</Loaded>
      <Rules title="The VM's rules" rules={rules} />
      {differs && <Rules title="The cluster's rules, which replace them" rules={group.rules} />}
    </Dialog>
  );
}

const columns: readonly Column<Orphan>[] = [
  { header: 'VM', cell: ({ name }) => <a href={path`/vms/${name}/hardware`}>{name}</a> },
  { header: 'Group', cell: ({ group }) => group },
  { header: 'Cards', secondary: true, cell: ({ cards }) => cards.join(', ') },
  { header: 'Rules', secondary: true, cell: ({ rules }) => rules.length },
  actionsColumn((orphan) => (
    <Button
      variant="quiet"
      label={`Review ${orphan.group} of ${orphan.name}`}
      onClick={() => openDialog(<OrphanDialog orphan={orphan} />)}
    >
      Review
    </Button>
  )),
];

export function Orphans() {
  const { data = [], error } = useResource('GET /v1/firewall-orphans', {});
  if (data.length === 0) return error?.status ? <ErrorState error={error} /> : null;
  return (
    <Card flush title="Orphaned groups">
      <Table
        label="Orphaned groups"
        columns={columns}
        rows={data}
        rowKey={({ vm, id }) => vm + id}
      />
      <p class="muted rule-note">
        Only these VMs have these groups, for example after a restore or a move to another project.
        Their rules stay in force, and no edit reaches them.
      </p>
    </Card>
  );
}
