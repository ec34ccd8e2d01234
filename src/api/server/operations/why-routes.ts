// Routes that explain the state of a VM, of a host or of the networks.

import type { Manager } from '../../../manager/api.ts';
import { HostParamsSchema } from '../../../schema/cluster/cluster.ts';
import {
  type ClusterNetworksReply,
  ClusterNetworksSchema,
  type HostExplanationReply,
  HostExplanationSchema,
  type VmExplanationReply,
  VmExplanationSchema,
} from '../../../schema/monitoring/why.ts';
import { VmParamsSchema } from '../../../schema/vm/vm-request.ts';
import type { App } from '../app.ts';

export function addWhyRoutes(app: App, manager: Manager): void {
  app.get(
    '/v1/vms/:vm/why',
    {
      schema: {
        summary: 'Explain whether a VM runs and is protected, what it waits for, and what to do.',
        params: VmParamsSchema,
        returns: VmExplanationSchema,
      },
    },
    ({ params }): Promise<VmExplanationReply> => manager.why.vm(params.vm),
  );
  app.get(
    '/v1/hosts/:host/why',
    {
      schema: {
        summary: 'Explain who sees a host, whether it takes VMs and data, and what to do.',
        params: HostParamsSchema,
        returns: HostExplanationSchema,
      },
    },
    ({ params }): Promise<HostExplanationReply> => manager.why.host(params.host),
  );
  app.get(
    '/v1/cluster/networks',
    {
      schema: {
        summary: 'List the partitions of the HA network and of the storage network.',
        details: 'It asks every host that it reaches on either network what that host sees.',
        returns: ClusterNetworksSchema,
      },
    },
    (): Promise<ClusterNetworksReply> => manager.why.networks(),
  );
}
