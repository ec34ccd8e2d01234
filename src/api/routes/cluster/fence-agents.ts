// Routes for a host's fence agent. None of them switches anything off.

import {
  FenceAgentChangeSchema,
  FenceAgentRemovalSchema,
  FenceAgentRequestSchema,
  FenceAgentSchema,
  FenceAgentTestSchema,
} from '../../../schema/cluster/fence-agents.ts';
import type { RouteTable } from '../route.ts';

const settingKeys = ['fenceAgent'];

export const fenceAgentRoutes = {
  'GET /v1/hosts/:host/fence-agent': {
    role: 'admin',
    summary: 'Get the fence agent of a host.',
    reply: FenceAgentSchema,
    settingKeys,
  },
  'PUT /v1/hosts/:host/fence-agent': {
    role: 'admin',
    needs: 'fenceAgents',
    summary: 'Set the fence agent of a host.',
    details:
      'HA may then switch the host off when it is silent. The agent is saved and then tested, so read `problem` in the reply.',
    body: FenceAgentRequestSchema,
    secretBody:
      'the name of a supported `agent`, its `address`, `username` and `password`, and texts as `options`',
    reply: FenceAgentChangeSchema,
    settingKeys,
  },
  'DELETE /v1/hosts/:host/fence-agent': {
    role: 'admin',
    summary: 'Remove the fence agent of a host.',
    reply: FenceAgentRemovalSchema,
    settingKeys,
  },
  'POST /v1/hosts/:host/fence-agent/test': {
    role: 'admin',
    summary: 'Test the fence agent of a host.',
    details: 'Up to four other hosts ask the agent for the power state. Nothing is switched off.',
    operationId: 'testFenceAgent',
    reply: FenceAgentTestSchema,
  },
} satisfies RouteTable;
