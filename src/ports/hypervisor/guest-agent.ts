// What a host can ask of a guest's agent. For freezing, see docs/internals/protocols/capture.md.

/** Neither call rejects, and both settle in bounded time. The driver keeps trying to thaw a guest that may be frozen, also
 * one that an earlier daemon has left. */
export interface GuestFreezer {
  /** From the request to freeze until the agent has confirmed the thaw. */
  readonly mayBeFrozen: boolean;
  /** Resolves with null when the guest is frozen, or with why it is not. `thaw` must follow in both cases. The guest is
   * thawed after `maxMs` at the latest. The agent has `waitMs` to freeze it; absent: 30 s. */
  freeze(maxMs: number, waitMs?: number): Promise<string | null>;
  /** Resolves with null if the guest had stayed frozen until this call, or with why that is not certain. */
  thaw(): Promise<string | null>;
}

export interface ProgramOutput {
  readonly base64: string;
  readonly isTruncated: boolean;
}

export interface ProgramEnd {
  readonly exitCode: number | null;
  readonly signal: number | null;
  readonly stdout: ProgramOutput;
  readonly stderr: ProgramOutput;
}

/** Users' commands. They travel between hosts in this form, as their outcomes do. */
export interface AgentCommands {
  info: { request: null; result: { version: string } };
  exec: {
    request: { program: string; args: readonly string[]; input: string };
    result: { pid: number };
  };
  /** Null while the program runs. The agent reports its end only once. */
  status: { request: { pid: number }; result: ProgramEnd | null };
  setPassword: { request: { user: string; password: string }; result: null };
}

/** `notNow`: the command was not sent. `lost`: it may have been carried out. `refused`: the agent reports an error. */
export type AgentOutcome<Name extends keyof AgentCommands = keyof AgentCommands> =
  | { readonly kind: 'done'; readonly result: AgentCommands[Name]['result'] }
  | { readonly kind: 'noAgent' }
  | { readonly kind: 'notNow' | 'lost' | 'refused'; readonly why: string };

export interface GuestAgent extends GuestFreezer {
  /** Sends the command at most once. Never rejects, and settles in bounded time. A freeze waits for it. */
  run<Name extends keyof AgentCommands>(
    name: Name,
    request: AgentCommands[Name]['request'],
  ): Promise<AgentOutcome<Name>>;
}
