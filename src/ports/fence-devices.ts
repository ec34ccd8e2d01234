// The port that runs a fence agent. A call rejects with the agent's complaint, which never has the password, and ends
// within `fenceTimings.runMs`.

import type { FenceAgent } from '../model/ha/fence-agent.ts';

export interface FenceDevices {
  /** Changes nothing. */
  power(agent: FenceAgent): Promise<'on' | 'off'>;
  /** Resolves only when the device has reported that the power is off. The agent ends with `signal`, and with this
   * process. */
  switchOff(agent: FenceAgent, signal?: AbortSignal): Promise<void>;
}
