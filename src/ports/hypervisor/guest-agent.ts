// What a host can ask of a guest's agent. For freezing, see docs/internals/protocols/capture.md.

/** Neither call rejects, and both settle in bounded time. The driver keeps trying to thaw a guest that may be frozen, also
 * one that an earlier daemon has left. */
export interface GuestFreezer {
  /** From the request to freeze until the agent has confirmed the thaw. */
  readonly mayBeFrozen: boolean;
  /** The agent is within its time for a freeze or its thaw, and sends no heartbeats meanwhile. */
  readonly isAgentBusy: boolean;
  /** Resolves with null when the guest is frozen, or with why it is not. `thaw` must follow in both cases. The guest is
   * thawed after `maxMs` at the latest. */
  freeze(maxMs: number): Promise<string | null>;
  /** Resolves with null if the guest had stayed frozen until this call, or with why that is not certain. */
  thaw(): Promise<string | null>;
}

export type GuestAgent = GuestFreezer;
