// Routes for what-if, admission control, and the balancing of VMs and disks.

import {
  AdmissionRequestSchema,
  AdmissionSchema,
  AutoBalancingSchema,
  BalancePlanSchema,
  BalancingMoveRequestSchema,
  WhatIfRequestSchema,
  WhatIfSchema,
} from '../../../schema/cluster/capacity.ts';
import { ClusterModelSchema } from '../../../schema/cluster/model.ts';
import {
  AutoDiskBalancingSchema,
  DiskBalanceSchema,
  ReplicaMovesSchema,
} from '../../../schema/storage/disk-balance.ts';
import type { RouteTable } from '../route.ts';

export const capacityRoutes = {
  'POST /v1/cluster/what-if': {
    role: 'viewer',
    summary: 'Predict which VMs would be down if hosts failed.',
    details: 'This changes nothing. An empty request checks each host and each site in turn.',
    operationId: 'predictFailures',
    body: WhatIfRequestSchema,
    reply: WhatIfSchema,
    audit: 'none',
  },
  'GET /v1/cluster/model': {
    role: 'viewer',
    summary: 'Describe the cluster for a rehearsal.',
    details: 'The reply has no secrets, addresses or paths. The client runs the simulation.',
    reply: ClusterModelSchema,
  },
  'GET /v1/cluster/admission': {
    role: 'viewer',
    summary: 'Get the failover reserve and its state.',
    reply: AdmissionSchema,
    settingKeys: ['reserve'],
  },
  'PATCH /v1/cluster/admission': {
    role: 'admin',
    summary: 'Configure admission control.',
    body: AdmissionRequestSchema,
    reply: AdmissionSchema,
    settingKeys: ['reserve'],
  },
  'GET /v1/cluster/balance': {
    role: 'viewer',
    summary: 'Propose migrations that balance the load.',
    reply: BalancePlanSchema,
  },
  'POST /v1/cluster/balance/moves': {
    role: 'operator',
    summary: 'Carry out one proposed migration, and wait for its end.',
    details: 'It is refused if it would now break a rule or the failover reserve.',
    body: BalancingMoveRequestSchema,
    auditAs: 'migrate a VM for balance',
  },
  'PUT /v1/cluster/balance/auto': {
    role: 'admin',
    summary: 'Turn automatic balancing of VMs on or off.',
    body: AutoBalancingSchema,
    reply: AutoBalancingSchema,
    auditAs: {
      flag: 'vms',
      ifTrue: 'turn on automatic balancing of VMs',
      ifFalse: 'turn off automatic balancing of VMs',
    },
  },
  'GET /v1/cluster/balance/disks': {
    role: 'viewer',
    summary: 'Get the moves of replicas that would even out the devices, or are under way.',
    reply: DiskBalanceSchema,
  },
  'POST /v1/cluster/balance/disks': {
    role: 'admin',
    summary: 'Begin to carry out these moves.',
    operationId: 'balanceDisks',
    reply: DiskBalanceSchema,
    supports: ['task'],
    auditAs: 'start the balancing of disks',
  },
  'PUT /v1/cluster/balance/disks/auto': {
    role: 'admin',
    summary: 'Turn automatic balancing of disks on or off.',
    body: AutoDiskBalancingSchema,
    reply: AutoDiskBalancingSchema,
    auditAs: {
      flag: 'disks',
      ifTrue: 'turn on automatic balancing of disks',
      ifFalse: 'turn off automatic balancing of disks',
    },
  },
  'GET /v1/cluster/replica-moves': {
    role: 'viewer',
    summary: 'List the replicas that are moving to other devices or hosts.',
    reply: ReplicaMovesSchema,
  },
} satisfies RouteTable;
