// The kinds of resource, by their name in a configuration.

import { devicePoolResource } from './device-pool.ts';
import { firewallGroupResource } from './firewall-group.ts';
import { grantResource } from './grant.ts';
import { hostNetworksResource } from './host-networks.ts';
import { hostSiteResource } from './host-site.ts';
import { imageResource } from './image.ts';
import { jobResource } from './job.ts';
import { policyResource } from './policy.ts';
import { privateNetworkResource } from './private-network.ts';
import { projectResource } from './project.ts';
import type { Resource } from './resource.ts';
import { scheduleResource } from './schedule.ts';
import { storageResource } from './storage.ts';
import { vmResource } from './vm/vm.ts';

export const resources: Readonly<Record<string, Resource>> = Object.fromEntries(
  [
    vmResource,
    imageResource,
    policyResource,
    storageResource,
    scheduleResource,
    jobResource,
    projectResource,
    grantResource,
    firewallGroupResource,
    devicePoolResource,
    hostNetworksResource,
    privateNetworkResource,
    hostSiteResource,
  ].map((resource) => [resource.type, resource]),
);
