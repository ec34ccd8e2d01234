// Routes for a guest's agent (docs/operating/guest-agent.md). None is replayable: no host may keep output or passwords.

import { agentLimits } from '../../../model/vm/guest-agent.ts';
import {
  AgentInfoSchema,
  AgentPingSchema,
  ExecReplySchema,
  ExecRequestSchema,
  GuestPasswordSchema,
} from '../../../schema/vm/guest-agent.ts';
import type { RouteTable } from '../route.ts';

const timeout = `timeoutMs (at most ${agentLimits.maxTimeoutMs})`;

export const guestAgentRoutes = {
  'POST /v1/vms/:vm/agent/ping': {
    role: 'operator',
    members: 'checked',
    checks: { temporary: 'skip' },
    summary: 'Check that the guest agent answers.',
    details:
      'The agent routes fail with `not-running`, `conflict` (the guest runs no agent, or it reports an error), `timeout` or `outcome-unknown`.',
    body: AgentPingSchema,
    reply: AgentInfoSchema,
    auditAs: 'ping the guest agent of a VM',
  },
  'POST /v1/vms/:vm/agent/exec': {
    role: 'operator',
    members: 'checked',
    checks: { temporary: 'skip' },
    summary: 'Run a program in the guest, and wait for its end.',
    details: 'The status is 200 whatever its exit code. A timeout does not end the program.',
    body: ExecRequestSchema,
    maxBodyBytes: 256 * 1024,
    secretBody: `program, and optionally args (strings), input (at most ${agentLimits.maxInputLength} characters) and ${timeout}`,
    reply: ExecReplySchema,
    auditAs: 'run a program in a VM',
  },
  'POST /v1/vms/:vm/agent/set-password': {
    role: 'operator',
    members: 'checked',
    checks: { temporary: 'skip' },
    summary: 'Set the password of a user of the guest.',
    operationId: 'setVmAgentPassword',
    body: GuestPasswordSchema,
    secretBody: `user and password (1 to 256 characters each), and optionally ${timeout}`,
    auditAs: 'set the password of a user in a VM',
  },
} satisfies RouteTable;
