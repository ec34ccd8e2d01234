// Schemas for sites: their hosts, and their maintenance.

import { Type } from 'typebox';
import { limits } from '../../model/limits.ts';
import {
  boolean,
  closed,
  Flag,
  field,
  flag,
  type Infer,
  integer,
  Name,
  optional,
  orNull,
  text,
  textOrNull,
  texts,
} from '../common.ts';
import { MaintenanceStatusSchema, StuckVms } from './maintenance.ts';

export const SiteParamsSchema = closed({ site: field(Name, 'Name of the site.') });

export const SiteSchema = closed({
  name: text('Name of the site.'),
  hosts: texts('Its hosts, with its witnesses.'),
  absentHosts: texts('Those that the answering host does not reach on the HA network.'),
  vms: integer('Number of VMs that run on the others.'),
  memoryBytes: integer('The memory that the others offer to VMs.'),
  maintenance: boolean('The site is in maintenance.'),
});
export type SiteReply = Infer<typeof SiteSchema>;

export const HostSiteRequestSchema = closed({
  site: field(orNull(Name), 'Name of the site, which may be new. Null: the host is in no site.'),
  otherHosts: optional(
    Type.Array(Name, { maxItems: limits.maxHosts }),
    'More hosts that get this site. If the change is refused, no host changes.',
    'none',
  ),
  force: flag(
    "Also take the last host out of the preferred site or of one that a VM requires, or make the VMs' required rules contradict each other.",
  ),
});
export type HostSiteBody = Infer<typeof HostSiteRequestSchema>;

export const HostSiteSchema = closed({
  host: text('Name of the host.'),
  site: textOrNull('Its site.'),
  warnings: optional(
    Type.Array(Type.String()),
    'The settings and required placement rules that the change breaks. Absent if there are none.',
  ),
});
export type HostSiteReply = Infer<typeof HostSiteSchema>;

export const SiteMaintenanceRequestSchema = closed({
  on: field(Flag, 'Begin or end the maintenance.'),
  force: flag('Begin it even if objects or running VMs depend on the site.'),
  allowRestart: flag(
    'Shut down the VMs with PCI or USB devices, so that HA starts them in another site.',
    'unchanged',
  ),
});
export type SiteMaintenanceBody = Infer<typeof SiteMaintenanceRequestSchema>;

export const SiteMaintenanceSchema = closed({
  site: text('Name of the site.'),
  on: boolean('It is in maintenance.'),
  stuck: optional(StuckVms, 'Before a maintenance: the VMs that no other site can take now.'),
  hosts: field(Type.Array(MaintenanceStatusSchema), 'The maintenance of each of its hosts.'),
});
export type SiteMaintenanceReply = Infer<typeof SiteMaintenanceSchema>;
