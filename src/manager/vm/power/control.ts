// Forwards reboot, reset and device changes to the host that runs the VM.

import type { Ha } from '../../../ha/api.ts';
import { haLimits } from '../../../ha/limits.ts';
import { asHoldfastError, HoldfastError } from '../../../model/errors.ts';
import type { Timings } from '../../../model/limits.ts';
import type { Peer } from '../../../peer/peer.ts';
import { failing } from '../../../peer/replies.ts';
import { typedPeer } from '../../../peer/typed-peer.ts';
import type { Clock } from '../../../ports/clock.ts';
import type { GuestControl } from '../../../runner/api.ts';
import type { StorageCatalog, VmView } from '../../../storage/api/storage.ts';
import type { ManagerMessages } from '../../messages.ts';
import type { VmViews } from '../views.ts';

type Action = keyof GuestControl;

const actions: readonly Action[] = ['reboot', 'reset', 'syncCdrom', 'syncDevices'];
const answerTimeoutMs = haLimits.longestStartMs;

/** The returned function rejects with `not-running` if no host runs the VM. Only `syncDevices` has a result. */
export function createVmControl(options: {
  readonly peer: Peer;
  readonly storage: StorageCatalog;
  readonly ha: Ha;
  readonly runner: GuestControl;
  readonly views: VmViews;
  readonly clock: Clock;
  readonly timings: Timings;
}): (view: VmView, action: Action) => Promise<readonly string[]> {
  const { storage, ha, runner, views, clock, timings } = options;
  const peer = typedPeer<ManagerMessages>(options.peer);

  for (const action of actions) {
    peer.on(`manager.${action}`, (_from, { vm, knowledge }, _payload, reply) => {
      // After a stall, drop queued requests: the caller may have given up long ago.
      if (ha.hasStalledSince(clock.now())) {
        throw new HoldfastError('unreachable', `The daemon of ${peer.self} was stalled; try again`);
      }
      storage.importEntries(knowledge);
      runner[action](vm).then((problems) => {
        const result = problems ? { vm, problems, knowledge: storage.exportEntries(vm) } : null;
        reply.ok(result);
      }, failing(reply));
    });
  }

  return async (view, action) => {
    const { vm, name } = view;
    const at = views.running(view);
    if (at === null && views.powerWhenNotRunning(view) === 'off') {
      const todo = `Start it: \`holdfast vm start ${name}\`.`;
      throw new HoldfastError('not-running', `VM ${name} is not running`, { todo });
    }
    if (at === null) {
      throw new HoldfastError('unreachable', `The host that last ran VM ${name} is offline`);
    }
    const request = { vm, knowledge: storage.exportEntries(vm) };
    const timeoutMs = answerTimeoutMs + timings.powerOffGraceMs;
    const result = await peer
      .ask(at.host, `manager.${action}`, request, timeoutMs)
      .catch((error: unknown) => {
        if (!asHoldfastError(error).message.includes('knows no message')) throw error;
        const text = `VM ${name} is running on ${at.host}, whose release of Holdfast does not support this`;
        throw new HoldfastError('upgrade-required', text, { todo: `Upgrade ${at.host}.` });
      });
    if (!result) return [];
    storage.importEntries(result.knowledge);
    return result.problems;
  };
}
