// The port of a guest's QEMU guest agent. It takes one connection at a time, so the poller gives way to its other users.

import type { GuestAgent } from '../../ports/hypervisor/guest-agent.ts';
import { AgentPoller, type AgentPollerOptions } from './agent-poller.ts';
import { Freezer, type FreezerOptions } from './freezer.ts';

interface AgentPortOptions extends AgentPollerOptions, Omit<FreezerOptions, 'polling'> {}

export class AgentPort implements GuestAgent {
  readonly #poller: AgentPoller;
  readonly #freezer: Freezer;

  constructor(options: AgentPortOptions) {
    this.#poller = new AgentPoller(options);
    this.#freezer = new Freezer({ ...options, polling: this.#poller });
  }

  get mayBeFrozen(): boolean {
    return this.#freezer.mayBeFrozen;
  }

  get isAgentBusy(): boolean {
    return this.#freezer.isAgentBusy;
  }

  /** Begins to poll, after thawing a guest that an earlier daemon has left frozen. */
  start(): void {
    if (this.mayBeFrozen) void this.thaw();
    else this.#poller.start();
  }

  stop(): void {
    this.#poller.stop();
    this.#freezer.disconnect();
  }

  onReset(): void {
    this.#poller.forgetAddresses();
    this.#freezer.forget();
  }

  freeze(maxMs: number): Promise<string | null> {
    return this.#freezer.freeze(maxMs);
  }

  thaw(): Promise<string | null> {
    return this.#freezer.thaw();
  }
}
