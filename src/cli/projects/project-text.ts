// Projects as text.

import { quotaKinds, quotaNames, usageText } from '../../model/settings/projects.ts';
import type { ProjectReply } from '../../schema/access/projects.ts';
import { type Cell, dataCell } from '../shell/cells.ts';
import type { Io } from '../shell/io.ts';
import { tableOf } from '../shell/tables.ts';
import { type Used, usedCells } from '../tables/used-space.ts';

export function projectTable(io: Io, projects: readonly (ProjectReply & Used)[]): string {
  if (projects.length === 0)
    return 'There are no projects. Create one with `holdfast project create`.\n';
  const used = usedCells(projects);
  return tableOf(io, projects, (one) => ({
    NAME: one.name,
    VMS: one.vms,
    VCPUS: usageCell('cpus', one),
    MEMORY: usageCell('memoryBytes', one),
    DISK: usageCell('diskBytes', one),
    ...used(one),
  }));
}

function usageCell(kind: (typeof quotaKinds)[number], project: ProjectReply): Cell {
  const unit = kind === 'cpus' ? '' : ' (bytes)';
  const data = { [`*${unit}`]: project.used[kind], [`* QUOTA${unit}`]: project.quota[kind] };
  return dataCell(usageText(kind, project), data);
}

export function projectText(project: ProjectReply): string {
  const rows = {
    Name: project.name,
    VMs: project.vms,
    vCPUs: usageText('cpus', project),
    Memory: usageText('memoryBytes', project),
    Disk: usageText('diskBytes', project),
    Networks: project.networks,
    Filter: project.filter ?? [],
    Addresses: project.addresses ?? [],
    Images: project.images,
    Policies: project.policies,
    Storages: project.storages,
    Repositories: project.repositories,
    Pools: project.pools ?? [],
    Members: project.grants.map(({ kind, name, role }) => `${kind} ${name} (${role})`),
  };
  const lines = Object.entries(rows).map(
    ([key, value]) => `${`${key}:`.padEnd(15)}${[value].flat().join(', ') || '-'}\n`,
  );
  return lines.join('') + excessText(project);
}

/** What its VMs have beyond its present settings. */
export function excessText(project: ProjectReply): string {
  const { used, quota, violations } = project;
  const cards = violations.map(({ vm, nic, problem }) => `VM ${vm}: ${nic} ${problem}.\n`);
  return (
    cards.join('') +
    quotaKinds
      .filter((kind) => used[kind] > (quota[kind] ?? Infinity))
      .map(
        (kind) =>
          `It is above its ${quotaNames[kind]} quota. Its VMs keep what they have, and get no more.\n`,
      )
      .join('')
  );
}
