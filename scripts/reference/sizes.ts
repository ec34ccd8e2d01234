// docs/reference/sizes.md.

import { limits } from '../../src/model/limits.ts';
import { firewallLimits } from '../../src/model/network/firewall-group.ts';
import { privateNetworkLimits } from '../../src/model/network/private-networks.ts';
import { poolLimits } from '../../src/model/passthrough/pool.ts';
import { maxDevicesPerBus } from '../../src/model/passthrough/requests.ts';
import { formatSize } from '../../src/model/quantities.ts';
import { recordRoom } from '../../src/model/storage/record-room.ts';
import { maxTags } from '../../src/model/vm/machine-settings.ts';
import { maxNics } from '../../src/model/vm/nic.ts';
import { maxSnapshots } from '../../src/model/vm/snapshot.ts';
import { apiLimitsSection } from './api-limits.ts';
import { page, table } from './markdown.ts';

const sizes = {
  'Data devices of a host': limits.maxDevices,
  'Memory of a VM': `${formatSize(limits.minMemoryBytes)} to ${formatSize(limits.maxMemoryBytes)}`,
  'CPUs of a VM': `${limits.maxCpus}, and no more than its host has`,
  'Disks of a VM': limits.maxDisks,
  'Size of a disk': `${formatSize(limits.minDiskBytes)} to ${formatSize(limits.maxDiskBytes)}`,
  'Snapshots of a VM': maxSnapshots,
  'Network cards of a VM': maxNics,
  'Private networks': `${privateNetworkLimits.perProject} in a project, ${privateNetworkLimits.perCluster} in a cluster`,
  'Firewall groups': `${firewallLimits.groupsPerCard} on a card, ${firewallLimits.groupsPerProject} in a project, ${firewallLimits.groups} in a cluster`,
  'Rules of a firewall group': firewallLimits.rulesPerGroup,
  'Firewall rules as JSON': `${formatSize(firewallLimits.groupBytes)} in a group, ${formatSize(firewallLimits.vmBytes)} in a VM`,
  'PCI and USB devices of a VM': `${maxDevicesPerBus} of each`,
  'Device pools': `${poolLimits.pools}, with ${poolLimits.membersPerHost} devices of one host in all of them`,
  'Tags of a VM': maxTags,
  'Failures to tolerate': limits.maxFailuresToTolerate,
  Stripes: limits.maxStripes,
  'Policy names, including removed ones': limits.maxPolicies,
  'VMs that one VM starts after': limits.maxDependencies,
  'One value of metadata': formatSize(limits.maxMetadataValueBytes),
  'All metadata of a VM': formatSize(limits.maxMetadataBytes),
  "A VM's definition, snapshots and metadata together": `${formatSize(recordRoom.user)}; a snapshot takes about 600 bytes for each disk`,
  'Characters in a name': limits.maxNameLength,
};

const clusterSizes = {
  'Hosts, without witnesses': String(limits.maxHosts),
  'VMs of a cluster, including templates and standby VMs': limits.maxVms.toLocaleString('en-US'),
  'VMs that run on one host': String(limits.maxVmsOfHost),
};

export function sizesPage(): string {
  return page('Sizes', 'src/model/limits.ts', [
    table(
      ['Item', 'Limit'],
      Object.entries(sizes).map(([item, limit]) => [item, String(limit)]),
    ),
    'Names of VMs and hosts have letters, digits, hyphens, dots and underscores, with a letter or digit at each end. They are case-sensitive, and two cannot differ in case alone. Names of clusters, sites and policies have lower-case letters, digits and hyphens.',
    '## Clusters',
    'Holdfast is designed for these sizes. Beyond them nothing is refused, and HA still restarts every VM, but a daemon may react to a failure so slowly that guests are paused. The status then has the warning `beyond-size`, and `vm create` warns of too many VMs.',
    table(['Item', 'Size'], Object.entries(clusterSizes)),
    'A simulated cluster with 12 drives in each host is [measured](../performance.md#does-a-failure-stall-a-daemon) for such stalls: with 64 hosts and 8,000 VMs in the loss, rebuild and return of a host. The loss of a room, a cold start, updates and backups are measured only in smaller clusters. It runs the code of the daemons, without real drives, networks or guests. [Limits](../limits.md#sizes) says which clusters of real daemons were tested.',
    ...apiLimitsSection(),
  ]);
}
