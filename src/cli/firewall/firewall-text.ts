// Firewall groups as text.

import { ruleText } from '../../model/network/rule-text.ts';
import { roundSize } from '../../model/quantities.ts';
import { counted } from '../../model/text/counted.ts';
import { namesText } from '../../model/text/names-text.ts';
import type {
  FirewallCountersReply,
  FirewallGroupReply,
  FirewallGroupSaved,
  FirewallOrphanReply,
} from '../../schema/network/firewall.ts';
import { dataCell, namesCell } from '../shell/cells.ts';
import type { Io } from '../shell/io.ts';
import { pairs, tableOf, textLines, withNotes } from '../shell/tables.ts';

export type CountedGroup = FirewallGroupReply & { readonly counters: FirewallCountersReply | null };

const vmsNamed = 10;

export function groupTable(
  io: Io,
  groups: readonly FirewallGroupReply[],
  orphans: readonly FirewallOrphanReply[],
): string {
  const isShared = (name: string) => groups.filter((one) => one.name === name).length > 1;
  const table =
    groups.length === 0
      ? 'There are no firewall groups. Create one with `holdfast firewall create`.\n'
      : tableOf(io, groups, ({ id, name, project, rules, vms }) => ({
          NAME: isShared(name) ? `${name} (${id})` : name,
          PROJECT: project ?? '-',
          RULES: rules.length,
          VMS: namesCell(vms),
        }));
  const vms = namesText([...new Set(orphans.map(({ name }) => name))]);
  const note = `Groups that only a VM has are in force on ${vms}. \`holdfast firewall orphans\` shows them.`;
  return withNotes(table, orphans.length === 0 ? [] : [note]);
}

function lagText({ isCurrent, guest, loadFailure }: FirewallGroupReply['vms'][number]): string {
  if (loadFailure) return `, but ${loadFailure.host} has failed to load the rules`;
  if (!isCurrent) return ', still with older rules';
  return guest === 'unknown' ? ', perhaps with older rules: its host does not answer' : '';
}

export function groupText(io: Io, group: CountedGroup): string {
  const { name, project, rules, vms, counters } = group;
  const users = vms.map((vm) => `${vm.name} (${vm.cards.join(', ')})${lagText(vm)}`);
  const head = pairs(io, [
    ['Name', name],
    ['Project', project],
    ['VMs', users.length === 0 ? 'none' : users],
  ]);
  const rows = (counters?.rules ?? rules).map((rule, at) => {
    const count = counters?.rules[at];
    const counts = count && {
      PACKETS: count.packets,
      BYTES: dataCell(roundSize(count.bytes), { '*': count.bytes }),
    };
    return { '#': at + 1, ...counts, RULE: ruleText(rule) };
  });
  const table = rows.length === 0 ? 'It has no rules.\n' : tableOf(io, rows, (row) => row);
  const { silentHosts = [] } = counters ?? {};
  const note = `The counts lack those of ${namesText(silentHosts)}, which did not answer.`;
  const failures = new Set(
    vms.flatMap(({ loadFailure: it }) => (it ? `On ${it.host}: ${it.reason}` : [])),
  );
  return `${head}\n${withNotes(table, [...failures, ...(silentHosts.length === 0 ? [] : [note])])}`;
}

export function orphansText(io: Io, orphans: readonly FirewallOrphanReply[]): string {
  if (orphans.length === 0) return 'There are no orphaned firewall groups.\n';
  const lines = orphans.flatMap(({ name, group, rules }) =>
    (rules.length === 0 ? ['-'] : rules.map(ruleText)).map((RULE) => ({
      VM: name,
      GROUP: group,
      RULE,
    })),
  );
  const note = 'Make one a group of the cluster with `holdfast firewall adopt GROUP`.';
  return withNotes(
    tableOf(io, lines, (line) => line),
    [note],
  );
}

/** Says which VMs have a change. */
export function reachText(
  io: Io,
  { vms, behind }: Pick<FirewallGroupSaved, 'vms' | 'behind'>,
): string {
  const reached = vms.filter(({ vm }) => behind.every((one) => one.vm !== vm));
  const [running = 0, idle = 0] = ['running', 'none'].map(
    (state) => reached.filter(({ guest }) => guest === state).length,
  );
  const known = [
    ...(running > 0 ? [`It is in force on ${counted(running, 'VM')}.\n`] : []),
    ...(idle > 0 ? [`${counted(idle, 'VM')} will have it from the next start.\n`] : []),
  ].join('');
  if (behind.length === 0) return known;
  const title = `${counted(behind.length, 'VM')} may not have the change yet, and will get it without further action:`;
  const rest = behind.slice(vmsNamed).map(({ name }) => name);
  return `${known}${io.style('yellow', title)}\n${textLines([
    ...behind.slice(0, vmsNamed).map(({ name, reason }) => `  ${name}: ${reason}`),
    rest.length > 0 && `  and ${namesText(rest)}`,
  ])}`;
}
