// Handlers for a guest's agent.

import type { Manager } from '../../../manager/api.ts';
import type { guestAgentRoutes } from '../../routes/vm/guest-agent.ts';
import type { Handlers } from '../handlers.ts';

export function guestAgentHandlers(manager: Manager): Handlers<typeof guestAgentRoutes> {
  return {
    'POST /v1/vms/:vm/agent/ping': ({ params, body }) =>
      manager.guestAgents.ping(params.vm, body.timeoutMs),
    'POST /v1/vms/:vm/agent/exec': async ({ params, body }) => {
      const { exitCode, signal, stdout, stderr } = await manager.guestAgents.exec(params.vm, body);
      return {
        exitCode,
        signal,
        stdout: Buffer.from(stdout.base64, 'base64').toString(),
        stderr: Buffer.from(stderr.base64, 'base64').toString(),
        stdoutTruncated: stdout.isTruncated,
        stderrTruncated: stderr.isTruncated,
      };
    },
    'POST /v1/vms/:vm/agent/set-password': ({ params, body }) =>
      manager.guestAgents.setPassword(params.vm, body),
  };
}
