// The receiving end of start and stop requests: hands them to this host's runner. It also passes on the power-offs that
// the runner cannot record.

import type { HaHostView } from '../../../ha/api.ts';
import { HoldfastError, isError } from '../../../model/errors.ts';
import { ruleSubjects } from '../../../model/ha/rule-subjects.ts';
import { typedPeer } from '../../../peer/typed-peer.ts';
import type { HostContext } from '../../context/host.ts';
import type { ManagerMessages } from '../../messages.ts';
import { isOnHaNetwork, isOnline } from '../../services/vm/views.ts';
import { assertRequestIsFresh } from '../../stalls.ts';

export function servePowerRequests(context: HostContext): void {
  const { storage, ha, runner, timings } = context;
  const peer = typedPeer<ManagerMessages>(context.peer);
  const self = peer.self;

  peer.serve('manager.start', async ({ vm, knowledge, force }, { from, isAwaited }) => {
    assertRequestIsFresh(context);
    storage.importEntries(knowledge);
    // The requester cannot know of an operation that is still taking the lock.
    if (runner.operations.busyWith(vm) !== null) await runner.operations.makeWay(vm, 'start');
    // The runner lists the VM before this handler returns, so of two rivals that arrive at once, the second is refused.
    const refusal = ha.ruleRefusal(vm);
    if (refusal !== null) {
      const view = storage.vm(vm);
      const text = `VM ${view?.name ?? vm} cannot start on ${self}: ${refusal}`;
      const subjects = view === null ? undefined : ruleSubjects(storage)(view);
      throw new HoldfastError('rule-violation', text, { subjects });
    }
    const isRequester = (one: HaHostView) => one.host === from && isOnHaNetwork(one, timings);
    const isWanted = () => from === self || (isAwaited() && ha.hosts().some(isRequester));
    return await runner.start(vm, { byHa: false, isWanted, needsImagesAlone: !force });
  });

  peer.serve('manager.place', ({ vm, knowledge, except }) => {
    storage.importEntries(knowledge);
    return ha.place(vm, except);
  });

  peer.serve('manager.unplace', async ({ vm }) => ha.unplace(vm));

  peer.serve('manager.makeWay', async ({ vm }) => {
    await runner.operations.makeWay(vm, 'start');
    return { vm, knowledge: storage.exportEntries(vm) };
  });

  peer.serve('manager.stop', async ({ vm, force }) => {
    const { wasKilled } = await runner.stopVm(vm, { force });
    if (runner.isHere(vm)) return 'stopping';
    return wasKilled ? 'killed' : 'off';
  });

  peer.serve('manager.keepOff', ({ vm, epoch }) => runner.keepOff(vm, epoch));

  runner.onUnrecorded(async (vm, epoch) => {
    for (const { host } of ha.hosts().filter((one) => one.host !== self && isOnline(one))) {
      try {
        await peer.ask(host, 'manager.keepOff', { vm, epoch }, timings.changeTimeoutMs);
        return true;
      } catch (error) {
        if (isError(error, 'not-running')) return true; // it is not protected any more
      }
    }
    return false;
  });
}
