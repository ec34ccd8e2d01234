// Sends the request of a step to a host, as its user would, and writes the reply to the trace.

import type { Manager } from '../../manager/api.ts';
import type { Reply } from '../../scenario/verdicts.ts';
import type { Machine } from '../world/machine.ts';
import type { World } from '../world/world.ts';

/** Never rejects, and stays pending if the host dies first. Null: the step is no request, or no host responds. */
export type Request = Promise<Reply> | null;

/** `via`: the host that is asked; null: the first that responds. `call` resolves with what `who` sees. */
export function ask(
  world: World,
  who: string,
  via: string | null,
  call: (manager: Manager, machine: Machine) => Promise<string>,
): Request {
  const machine = world.answering(via);
  if (machine === null || machine.host === null) {
    world.tell(`no host responds to ${who}`);
    return null;
  }
  return call(machine.host.manager, machine).then(
    (text) => {
      world.tell(`${who} sees: ${text}`);
      return { isError: false, text };
    },
    (error: unknown) => {
      const text = error instanceof Error ? error.message : String(error);
      world.tell(`${who} gets an error: ${text}`);
      return { isError: true, text };
    },
  );
}
