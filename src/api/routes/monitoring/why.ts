// Routes for explanations of the state of a VM, of a host or of the networks.

import {
  ClusterNetworksSchema,
  HostExplanationSchema,
  VmExplanationSchema,
} from '../../../schema/monitoring/why.ts';
import type { RouteTable } from '../route.ts';

export const whyRoutes = {
  'GET /v1/vms/:vm/why': {
    role: 'viewer',
    members: 'filtered',
    summary: 'Explain whether a VM runs and is protected, what it waits for, and what to do.',
    operationId: 'explainVm',
    reply: VmExplanationSchema,
  },
  'GET /v1/hosts/:host/why': {
    role: 'viewer',
    summary: 'Explain who sees a host, whether it takes VMs and data, and what to do.',
    operationId: 'explainHost',
    reply: HostExplanationSchema,
  },
  'GET /v1/cluster/networks': {
    role: 'viewer',
    summary: 'List the partitions of the HA network and of the storage network.',
    details: 'It asks every host that it reaches on either network what that host sees.',
    reply: ClusterNetworksSchema,
  },
} satisfies RouteTable;
