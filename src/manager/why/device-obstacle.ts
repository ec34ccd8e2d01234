// Explains a VM for which no host has the PCI or USB devices free. Only the advice names the VMs that have them, each
// with its subject, so the member of a project reads the cause and no foreign name.

import { noDeviceText } from '../../ha/placement/no-host.ts';
import type { Target } from '../../ha/placement/placement.ts';
import { vmSubject } from '../../model/facts/subject.ts';
import { added, missingCount, requiredDevices } from '../../model/passthrough/counts.ts';
import { deviceBuses } from '../../model/passthrough/host-device.ts';
import { requestsOf } from '../../model/passthrough/requests.ts';
import { restartPriorities } from '../../model/vm/vm.ts';
import type { Advice } from '../../schema/monitoring/why.ts';
import { byCommand, byHand, type Obstacle, run } from './finding.ts';
import type { VmFacts } from './vm-facts.ts';

const maxHolders = 4;

/** `suited`: the targets that could run the VM if they had the room. Null if one of them has its devices. */
export function deviceObstacle(
  facts: VmFacts,
  suited: readonly Target[],
): Pick<Obstacle, 'reason' | 'awaited' | 'cause' | 'actions'> | null {
  const cause = noDeviceText(facts.need, suited);
  if (cause === null) return null;
  const pools = Object.keys(requiredDevices([facts.need]) ?? {});
  const actions = [
    ...suited.flatMap((target) => holdersOn(facts, target)).slice(0, maxHolders),
    byHand(`Add a device to pool ${pools.join(' or ')}`),
    makeOptional(facts),
  ];
  return { reason: 'capacity', awaited: 'a device', cause, actions };
}

/** A stop is proposed only if it suffices, and never of a VM that outranks this one or that it starts after. */
function holdersOn({ rivals, need, view }: VmFacts, target: Target): Advice[] {
  const { host, running, freeDevices } = target;
  const wanted = requiredDevices([need]);
  const missing = missingCount(freeDevices, wanted);
  return running.flatMap(({ vm }): Advice[] => {
    const holder = rivals.get(vm);
    const held = (holder?.passedDevices ?? []).filter(({ address }) => address !== null);
    const freed = held.reduce((all, { pool }) => added(all, { [pool]: 1 }), freeDevices);
    const left = missingCount(freed, wanted);
    if (holder?.host !== host || left === missing) return [];
    const { name, spec } = holder;
    const rank = restartPriorities.indexOf(spec.priority);
    const isSpared =
      rank < restartPriorities.indexOf(view.spec.priority) || view.spec.after?.includes(name);
    const has = `${name}, which has such a device on ${host}`;
    const advice =
      left > 0 || isSpared === true
        ? run(`See ${has}`, 'GET /v1/vms/:vm', { vm: name })
        : run(`Stop ${has}, but only if you can spare it`, 'POST /v1/vms/:vm/stop', { vm: name });
    return [{ ...advice, subjects: [vmSubject({ vm, name })] }];
  });
}

function makeOptional({ need, ref }: VmFacts): Advice {
  const flags = deviceBuses.flatMap((bus) =>
    requestsOf({ [bus]: need[bus] }).map(({ pool }) => `--${bus} ${pool}:optional`),
  );
  return byCommand('Let it start without the device', `vm set ${ref} ${flags.join(' ')}`);
}
