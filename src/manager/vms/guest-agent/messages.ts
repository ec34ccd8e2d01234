// The message that takes one command to a guest's agent.

import type { VmId } from '../../../model/ids.ts';
import type { Message } from '../../../peer/typed-peer.ts';
import type { AgentCommands, AgentOutcome } from '../../../ports/hypervisor/guest-agent.ts';

export interface GuestAgentMessages {
  'guestAgent.run': Message<AgentCall, AgentOutcome>;
}

export interface AgentCall<Name extends keyof AgentCommands = keyof AgentCommands> {
  readonly vm: VmId;
  readonly name: Name;
  readonly request: AgentCommands[Name]['request'];
}
