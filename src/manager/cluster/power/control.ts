// Forwards reboot, reset and device changes to the host that runs the VM.

import { haLimits } from '../../../ha/limits.ts';
import { HoldfastError } from '../../../model/errors.ts';
import { action, advise } from '../../../model/facts/action.ts';
import { shutdownGraceOf } from '../../../model/vm/shutdown-grace.ts';
import { typedPeer } from '../../../peer/typed-peer.ts';
import type { GuestControl } from '../../../runner/api.ts';
import type { VmView } from '../../../storage/api/storage.ts';
import type { ManagerMessages } from '../../messages.ts';
import type { VmContext } from '../../services/vm/context.ts';
import { assertRequestIsFresh } from '../../stalls.ts';

type Action = Exclude<keyof GuestControl, 'syncPortRules' | 'checkPortRules'>;

const actions: readonly Action[] = ['reboot', 'reset', 'syncCdrom', 'syncDevices'];
const answerTimeoutMs = haLimits.longestStartMs;

/** The returned function rejects with `not-running` if no host runs the VM. Only `syncDevices` has a result. */
export function createVmControl(
  context: VmContext,
): (view: VmView, action: Action) => Promise<readonly string[]> {
  const { storage, runner, views, timings } = context;
  const peer = typedPeer<ManagerMessages>(context.peer);

  for (const action of actions) {
    peer.serve(`manager.${action}`, async ({ vm, knowledge }) => {
      assertRequestIsFresh(context);
      storage.importEntries(knowledge);
      const problems = await runner[action](vm);
      return problems ? { vm, problems, knowledge: storage.exportEntries(vm) } : null;
    });
  }

  return async (view, verb) => {
    const { vm, name } = view;
    const at = views.running(view);
    if (at === null && views.powerWhenNotRunning(view) === 'off') {
      const hint = advise`Start it: ${action('POST /v1/vms/:vm/start', { vm: name })}.`;
      throw new HoldfastError('not-running', `VM ${name} is not running`, { hint });
    }
    if (at === null) {
      throw new HoldfastError('unreachable', `The host that last ran VM ${name} is offline`);
    }
    const request = { vm, knowledge: storage.exportEntries(vm) };
    const timeoutMs = answerTimeoutMs + shutdownGraceOf(view.spec, timings);
    const result = await peer.ask(at.host, `manager.${verb}`, request, timeoutMs);
    if (!result) return [];
    storage.importEntries(result.knowledge);
    return result.problems;
  };
}
