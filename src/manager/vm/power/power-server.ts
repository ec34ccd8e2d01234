// The receiving end of start and stop requests: hands them to this host's runner. It also passes on the power-offs that
// the runner cannot record.

import type { Ha, HaHostView } from '../../../ha/api.ts';
import { HoldfastError, isError } from '../../../model/errors.ts';
import type { Timings } from '../../../model/limits.ts';
import type { Peer } from '../../../peer/peer.ts';
import { failing } from '../../../peer/replies.ts';
import { typedPeer } from '../../../peer/typed-peer.ts';
import type { Clock } from '../../../ports/clock.ts';
import type { Runner } from '../../../runner/api.ts';
import type { StorageCatalog } from '../../../storage/api/storage.ts';
import type { ManagerMessages } from '../../messages.ts';
import type { Upgrade } from '../../settings/upgrade.ts';
import { isOnHaNetwork, isOnline } from '../views.ts';

export function servePowerRequests(options: {
  readonly peer: Peer;
  readonly storage: Pick<StorageCatalog, 'importEntries' | 'exportEntries' | 'vm'>;
  readonly upgrade: Pick<Upgrade, 'level'>;
  readonly ha: Ha;
  readonly runner: Runner;
  readonly clock: Clock;
  readonly timings: Timings;
}): void {
  const { storage, ha, runner, clock, timings } = options;
  const peer = typedPeer<ManagerMessages>(options.peer);
  const self = peer.self;

  peer.on('manager.start', (from, { vm, knowledge }, _payload, reply) => {
    // After a stall, drop queued requests: the caller may have retried elsewhere.
    if (ha.hasStalledSince(clock.now())) {
      reply.fail(new HoldfastError('unreachable', `The daemon of ${self} was stalled; try again`));
      return;
    }
    storage.importEntries(knowledge);
    // The runner lists the VM before this handler returns, so of two rivals that arrive at once, the second is refused.
    const refusal = options.upgrade.level >= 2 ? ha.ruleRefusal(vm) : null;
    if (refusal !== null) {
      const text = `VM ${storage.vm(vm)?.name ?? vm} cannot start on ${self}: ${refusal}`;
      reply.fail(new HoldfastError('rule-violation', text));
      return;
    }
    const isRequester = (one: HaHostView) => one.host === from && isOnHaNetwork(one, timings);
    const isWanted = () => from === self || (reply.isAwaited() && ha.hosts().some(isRequester));
    runner.start(vm, { byHa: false, isWanted }).then((epoch) => reply.ok(epoch), failing(reply));
  });

  peer.on('manager.makeWay', (_from, { vm }, _payload, reply) => {
    const answer = () => reply.ok({ vm, knowledge: storage.exportEntries(vm) });
    runner.operations.makeWay(vm, 'start').then(answer, failing(reply));
  });

  peer.on('manager.stop', (_from, { vm, force }, _payload, reply) => {
    const answer = () => reply.ok(runner.isHere(vm) ? 'stopping' : 'off');
    runner.stopVm(vm, { force }).then(answer, failing(reply));
  });

  peer.on('manager.keepOff', (_from, { vm, epoch }, _payload, reply) => {
    runner.keepOff(vm, epoch).then(() => reply.ok(null), failing(reply));
  });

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
