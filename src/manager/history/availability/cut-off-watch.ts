// Records when a guest of this host is cut off from one of its networks, which the events of the host's faults do not say.

import { cutOff, networksOf, networkText } from '../../../model/ha/guest-networks.ts';
import type { VmId } from '../../../model/ids.ts';
import type { HostContext } from '../../context/host.ts';

const pollMs = 1000;
/** A shorter fault gets no events, so that a flapping link does not flood the history. VMs leave a host only later. */
const reportAfterMs = 3000;

export function watchCutOffGuests(context: HostContext): void {
  const { clock, timers, runner, storage, emit } = context;
  let known = new Map<VmId, { readonly sinceMs: number; isReported: boolean }>();

  function poll(): void {
    timers.atTick(pollMs, poll);
    const offer = runner.offer();
    if (known.size === 0 && !offer?.networkFaults?.length) return;
    const before = known;
    known = new Map();
    for (const view of runner.running().flatMap(({ vm }) => storage.vm(vm) ?? [])) {
      const [network] = cutOff(offer, networksOf(view.activeSpec.nics));
      const state = before.get(view.vm) ?? { sinceMs: clock.now(), isReported: false };
      if (network === undefined) {
        if (state.isReported)
          emit('vm.reconnected', `VM ${view.name} has its networks again`, view);
        continue;
      }
      known.set(view.vm, state);
      const forMs = Math.round(clock.now() - state.sinceMs);
      if (state.isReported || forMs < reportAfterMs - pollMs / 2) continue;
      state.isReported = true;
      emit('vm.cutOff', `VM ${view.name} is cut off from ${networkText(network)}`, view, { forMs });
    }
  }

  timers.atTick(pollMs, poll);
}
