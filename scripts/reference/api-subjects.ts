// The pages of docs/reference/api/: which routes each has, and which types it describes.

import { accessRoutes } from '../../src/api/routes/access/access.ts';
import { browserSessionRoutes } from '../../src/api/routes/access/browser-session.ts';
import { ldapRoutes } from '../../src/api/routes/access/ldap.ts';
import { projectRoutes } from '../../src/api/routes/access/projects.ts';
import { signInRoutes } from '../../src/api/routes/access/sign-in.ts';
import { addressRoutes } from '../../src/api/routes/cluster/address.ts';
import { capacityRoutes } from '../../src/api/routes/cluster/capacity.ts';
import { clusterRoutes } from '../../src/api/routes/cluster/cluster.ts';
import { devicePoolRoutes } from '../../src/api/routes/cluster/device-pools.ts';
import { deviceRoutes } from '../../src/api/routes/cluster/devices.ts';
import { drillRoutes } from '../../src/api/routes/cluster/drills.ts';
import { fenceAgentRoutes } from '../../src/api/routes/cluster/fence-agents.ts';
import { haRoutes } from '../../src/api/routes/cluster/ha.ts';
import { hostRoutes } from '../../src/api/routes/cluster/hosts.ts';
import { maintenanceRoutes } from '../../src/api/routes/cluster/maintenance.ts';
import { qualificationRoutes } from '../../src/api/routes/cluster/qualifications.ts';
import { siteRoutes } from '../../src/api/routes/cluster/sites.ts';
import { updateRoutes } from '../../src/api/routes/cluster/update.ts';
import { emailRoutes } from '../../src/api/routes/monitoring/email.ts';
import { historyRoutes } from '../../src/api/routes/monitoring/history.ts';
import { monitoringRoutes } from '../../src/api/routes/monitoring/monitoring.ts';
import { taskRoutes } from '../../src/api/routes/monitoring/tasks.ts';
import { webhookRoutes } from '../../src/api/routes/monitoring/webhooks.ts';
import { whyRoutes } from '../../src/api/routes/monitoring/why.ts';
import { firewallRoutes } from '../../src/api/routes/network/firewall.ts';
import { hostNetworkRoutes } from '../../src/api/routes/network/host-networks.ts';
import { privateNetworkRoutes } from '../../src/api/routes/network/private-networks.ts';
import { promotionRoutes } from '../../src/api/routes/standby/promotion.ts';
import { standbyRoutes } from '../../src/api/routes/standby/standbys.ts';
import { backupFileRoutes } from '../../src/api/routes/storage/backup-files.ts';
import { backupJobRoutes } from '../../src/api/routes/storage/backup-jobs.ts';
import { backupRoutes } from '../../src/api/routes/storage/backups.ts';
import { cephRoutes } from '../../src/api/routes/storage/ceph.ts';
import { diskRoutes } from '../../src/api/routes/storage/disks.ts';
import { imageRoutes } from '../../src/api/routes/storage/images.ts';
import { repositoryRoutes } from '../../src/api/routes/storage/repositories.ts';
import { restoreRoutes } from '../../src/api/routes/storage/restores.ts';
import { storageRoutes } from '../../src/api/routes/storage/storage.ts';
import { batchRoutes } from '../../src/api/routes/vm/batches.ts';
import { consoleRoutes } from '../../src/api/routes/vm/console.ts';
import { definitionRoutes } from '../../src/api/routes/vm/definitions.ts';
import { exportRoutes } from '../../src/api/routes/vm/exports.ts';
import { guestAgentRoutes } from '../../src/api/routes/vm/guest-agent.ts';
import { guestConversionRoutes } from '../../src/api/routes/vm/guest-conversion.ts';
import { importRoutes } from '../../src/api/routes/vm/imports.ts';
import { migrationRoutes } from '../../src/api/routes/vm/migration.ts';
import { powerRoutes } from '../../src/api/routes/vm/power.ts';
import { recoverRoutes } from '../../src/api/routes/vm/recover.ts';
import { binRoutes } from '../../src/api/routes/vm/recycle-bin.ts';
import { shareRoutes } from '../../src/api/routes/vm/shares.ts';
import { snapshotRoutes } from '../../src/api/routes/vm/snapshots.ts';
import { vmRoutes } from '../../src/api/routes/vm/vms.ts';
import { link } from './markdown.ts';

export interface ApiSubject {
  readonly title: string;
  readonly contents: string;
  /** The page of docs/operating that explains the subject. */
  readonly guide: string;
  /** Parts of the route table. */
  readonly routes: readonly object[];
  /** Names of the types in api-types.ts. */
  readonly types?: readonly string[];
}

/** By the name of the page. */
export const apiSubjects: Readonly<Record<string, ApiSubject>> = {
  vms: {
    title: 'VMs',
    contents: 'List, create, change, start, stop and remove VMs',
    guide: 'vms.md',
    routes: [vmRoutes, powerRoutes, batchRoutes, recoverRoutes, binRoutes],
  },
  'vm-types': {
    title: 'Types of VMs',
    contents: 'The keys of a VM in requests and replies',
    guide: 'vms.md',
    routes: [],
    types: [
      'VM request',
      'VM change',
      'Disk request',
      'Network card',
      'cloud-init',
      'VM',
      'VM detail',
      'VM spec',
      'Assigned network card',
    ],
  },
  plans: {
    title: 'Plans',
    contents:
      'Check changes of VMs before you make them, and convert definitions of other products',
    guide: 'apply.md',
    routes: [definitionRoutes],
  },
  exports: {
    title: 'Exports',
    contents: "Get VM files, OVAs and the cluster's settings",
    guide: 'export.md',
    routes: [exportRoutes],
  },
  migrations: {
    title: 'Migrations',
    contents: 'Move running VMs to other hosts',
    guide: 'migration.md',
    routes: [migrationRoutes],
    types: ['Migration'],
  },
  snapshots: {
    title: 'Snapshots and clones',
    contents: 'Take snapshots, revert to them, and clone VMs',
    guide: 'snapshots.md',
    routes: [snapshotRoutes],
  },
  images: {
    title: 'Images and imports',
    contents: 'The image library, CD-ROM drives, and uploads of disks',
    guide: 'images.md',
    routes: [imageRoutes, importRoutes, guestConversionRoutes],
  },
  guests: {
    title: 'Consoles and the guest agent',
    contents: "Reach a guest's screen, serial console, logs and agent",
    guide: 'console.md',
    routes: [consoleRoutes, guestAgentRoutes],
  },
  shares: {
    title: 'File shares',
    contents: 'NFS shares, and their clients',
    guide: 'shares.md',
    routes: [shareRoutes],
    types: ['File share'],
  },
  'private-networks': {
    title: 'Private networks',
    contents: 'Networks that join VMs across hosts, and nothing else',
    guide: 'private-networks.md',
    routes: [privateNetworkRoutes],
    types: ['Private network'],
  },
  firewall: {
    title: 'Firewall groups',
    contents: 'Groups of firewall rules, and their counters',
    guide: 'firewall.md',
    routes: [firewallRoutes],
    types: ['Firewall rule', 'Firewall group'],
  },
  passthrough: {
    title: 'Device pools',
    contents: 'The PCI and USB devices of hosts, and pools of them',
    guide: 'passthrough.md',
    routes: [devicePoolRoutes],
    types: ['Device pool'],
  },
  storage: {
    title: 'Disks and storage',
    contents: 'Disks, objects, storage policies and Ceph storages',
    guide: 'storage.md',
    routes: [diskRoutes, storageRoutes, cephRoutes],
    types: ['Policy settings', 'Policy', 'Object', 'Named object', 'Component'],
  },
  backups: {
    title: 'Backups',
    contents: 'Make, schedule, verify and prune backups',
    guide: 'backup.md',
    routes: [backupRoutes, backupJobRoutes],
    types: ['Retention', 'Backup schedule', 'Backup job'],
  },
  restores: {
    title: 'Repositories and restores',
    contents: 'Backup repositories, and restores of VMs and of single files',
    guide: 'backup-restore.md',
    routes: [repositoryRoutes, restoreRoutes, backupFileRoutes],
  },
  standbys: {
    title: 'Standby VMs',
    contents: 'Keep copies of VMs in a second cluster, and fail over to them',
    guide: 'standby.md',
    routes: [standbyRoutes, promotionRoutes],
  },
  cluster: {
    title: 'Cluster',
    contents:
      'Status, capacity, balance, settings of HA, the cluster address, drills and qualifications',
    guide: 'capacity.md',
    routes: [
      clusterRoutes,
      capacityRoutes,
      haRoutes,
      addressRoutes,
      drillRoutes,
      qualificationRoutes,
    ],
    types: ['Upgrade status'],
  },
  hosts: {
    title: 'Hosts',
    contents: 'Hosts with their devices and sites, maintenance, shutdown and updates',
    guide: 'hosts.md',
    routes: [
      hostRoutes,
      deviceRoutes,
      maintenanceRoutes,
      siteRoutes,
      fenceAgentRoutes,
      updateRoutes,
    ],
    types: ['Host'],
  },
  'host-networks': {
    title: 'Host networks',
    contents: 'The ports, bonds, bridges and VLANs of the hosts',
    guide: 'host-networks.md',
    routes: [hostNetworkRoutes],
    types: [],
  },
  monitoring: {
    title: 'Monitoring',
    contents: 'Explanations, events, metrics, health checks and the OpenAPI document',
    guide: 'monitoring.md',
    routes: [whyRoutes, historyRoutes, monitoringRoutes],
    types: ['Event', 'History event'],
  },
  notifications: {
    title: 'Notifications',
    contents: 'Webhooks and email',
    guide: 'monitoring.md',
    routes: [webhookRoutes, emailRoutes],
  },
  tasks: {
    title: 'Tasks',
    contents: 'Follow and cancel long operations',
    guide: 'api.md#tasks',
    routes: [taskRoutes],
    types: ['Task'],
  },
  access: {
    title: 'Users and projects',
    contents: 'Remote access, logins, users, tokens and projects',
    guide: 'remote-access.md',
    routes: [accessRoutes, projectRoutes],
    types: ['Changed user', 'API token', 'New token', 'Revoked token', 'Project'],
  },
  'sign-in': {
    title: 'Signing in',
    contents: 'Sessions of browsers, single sign-on, LDAP and the second factor',
    guide: 'single-sign-on.md',
    routes: [browserSessionRoutes, signInRoutes, ldapRoutes],
  },
};

export function subjectOf(route: string): string {
  const found = Object.entries(apiSubjects).find(([, { routes }]) =>
    routes.some((table) => route in table),
  );
  if (found === undefined)
    throw new Error(`No page of scripts/reference/api-subjects.ts has the route ${route}`);
  return found[0];
}

/** A link to a route from a page of docs/reference. */
export const routeLink = (route: string): string =>
  link(route).replace('(#', `(api/${subjectOf(route)}.md#`);
