// What the steps of a lab run act on, and how they send their users' requests.

import type { Step } from '../scenario/scenario.ts';
import type { Reply } from '../scenario/verdicts.ts';
import type { LabCluster } from './cluster.ts';

export interface World {
  readonly cluster: LabCluster;
  readonly signal: AbortSignal;
  /** The id of a VM. */
  idOf(vm: string): string;
  trace(text: string): void;
  replied(step: Step, reply: Reply): void;
}

/** Reports the reply when it comes. `call` resolves with what `who` sees. */
export function follow(world: World, step: Step, who: string, call: Promise<string>): void {
  const report = (isError: boolean, text: string): void => {
    world.trace(`${who} ${isError ? 'gets an error' : 'sees'}: ${text}`);
    world.replied(step, { isError, text });
  };
  call.then(
    (seen) => report(false, seen),
    (error: unknown) => report(true, error instanceof Error ? error.message : String(error)),
  );
}
