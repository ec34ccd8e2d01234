// The route table: every route of the API, declared once, in a file for each feature. The server binds its handlers to
// it; roles, audit, OpenAPI and the types of all calls derive from it.

import { accessRoutes } from './access/access.ts';
import { browserSessionRoutes } from './access/browser-session.ts';
import { ldapRoutes } from './access/ldap.ts';
import { projectRoutes } from './access/projects.ts';
import { signInRoutes } from './access/sign-in.ts';
import { addressRoutes } from './cluster/address.ts';
import { capacityRoutes } from './cluster/capacity.ts';
import { clusterRoutes } from './cluster/cluster.ts';
import { devicePoolRoutes } from './cluster/device-pools.ts';
import { deviceRoutes } from './cluster/devices.ts';
import { drillRoutes } from './cluster/drills.ts';
import { fenceAgentRoutes } from './cluster/fence-agents.ts';
import { haRoutes } from './cluster/ha.ts';
import { hostRoutes } from './cluster/hosts.ts';
import { maintenanceRoutes } from './cluster/maintenance.ts';
import { qualificationRoutes } from './cluster/qualifications.ts';
import { siteRoutes } from './cluster/sites.ts';
import { updateRoutes } from './cluster/update.ts';
import { emailRoutes } from './monitoring/email.ts';
import { historyRoutes } from './monitoring/history.ts';
import { monitoringRoutes } from './monitoring/monitoring.ts';
import { taskRoutes } from './monitoring/tasks.ts';
import { webhookRoutes } from './monitoring/webhooks.ts';
import { whyRoutes } from './monitoring/why.ts';
import { firewallRoutes } from './network/firewall.ts';
import { hostNetworkRoutes } from './network/host-networks.ts';
import { privateNetworkRoutes } from './network/private-networks.ts';
import { promotionRoutes } from './standby/promotion.ts';
import { standbyRoutes } from './standby/standbys.ts';
import { backupFileRoutes } from './storage/backup-files.ts';
import { backupJobRoutes } from './storage/backup-jobs.ts';
import { backupRoutes } from './storage/backups.ts';
import { cephRoutes } from './storage/ceph.ts';
import { diskRoutes } from './storage/disks.ts';
import { imageRoutes } from './storage/images.ts';
import { repositoryRoutes } from './storage/repositories.ts';
import { restoreRoutes } from './storage/restores.ts';
import { storageRoutes } from './storage/storage.ts';
import { batchRoutes } from './vm/batches.ts';
import { consoleRoutes } from './vm/console.ts';
import { definitionRoutes } from './vm/definitions.ts';
import { exportRoutes } from './vm/exports.ts';
import { guestAgentRoutes } from './vm/guest-agent.ts';
import { guestConversionRoutes } from './vm/guest-conversion.ts';
import { importRoutes } from './vm/imports.ts';
import { migrationRoutes } from './vm/migration.ts';
import { powerRoutes } from './vm/power.ts';
import { recoverRoutes } from './vm/recover.ts';
import { binRoutes } from './vm/recycle-bin.ts';
import { shareRoutes } from './vm/shares.ts';
import { snapshotRoutes } from './vm/snapshots.ts';
import { vmRoutes } from './vm/vms.ts';

export const generalRoutes = {
  ...clusterRoutes,
  ...capacityRoutes,
  ...hostRoutes,
  ...deviceRoutes,
  ...devicePoolRoutes,
  ...maintenanceRoutes,
  ...siteRoutes,
  ...fenceAgentRoutes,
  ...haRoutes,
  ...addressRoutes,
  ...updateRoutes,
  ...hostNetworkRoutes,
  ...drillRoutes,
  ...qualificationRoutes,
  ...whyRoutes,
  ...vmRoutes,
  ...powerRoutes,
  ...batchRoutes,
  ...definitionRoutes,
  ...exportRoutes,
  ...recoverRoutes,
  ...binRoutes,
  ...migrationRoutes,
  ...snapshotRoutes,
  ...guestConversionRoutes,
  ...importRoutes,
  ...imageRoutes,
  ...consoleRoutes,
  ...guestAgentRoutes,
  ...shareRoutes,
  ...firewallRoutes,
  ...privateNetworkRoutes,
  ...diskRoutes,
  ...storageRoutes,
  ...cephRoutes,
  ...backupRoutes,
  ...backupJobRoutes,
  ...backupFileRoutes,
  ...restoreRoutes,
  ...repositoryRoutes,
  ...standbyRoutes,
  ...promotionRoutes,
  ...taskRoutes,
  ...historyRoutes,
  ...webhookRoutes,
  ...emailRoutes,
  ...monitoringRoutes,
};

/** Only a server with users has these. */
export const remoteRoutes = {
  ...accessRoutes,
  ...projectRoutes,
  ...browserSessionRoutes,
  ...signInRoutes,
  ...ldapRoutes,
};

export type Routes = typeof generalRoutes & typeof remoteRoutes;
export type RouteKey = keyof Routes;
