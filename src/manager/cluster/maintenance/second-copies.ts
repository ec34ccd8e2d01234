// Tells a host that is about to stop whether the writes of running VMs would keep two copies without it.

import { hasPartialReplicas } from '../../../model/settings/settings.ts';
import { isReadOnlyObject } from '../../../model/snapshots/dependence.ts';
import { someOf, type Work } from '../../../ports/slices.ts';
import type { ObjectView } from '../../../storage/api/storage.ts';
import type { HostContext } from '../../context/host.ts';

/** Whether a partial replica for one of this host's replicas is being filled. With `orMissing`, also whether one has yet to be made. */
export function* awaitsPartialReplica(context: HostContext, orMissing: boolean): Work<boolean> {
  const { self, ha, storage, settings } = context;
  if (!hasPartialReplicas(settings)) return false;
  const awaits = ({ components, partials = [] }: ObjectView): boolean => {
    const active = components.filter(({ state }) => state === 'active');
    return active.some(({ host, stripe }) => {
      if (host !== self || active.filter((one) => one.stripe === stripe).length !== 2) return false;
      const partial = partials.find((one) => one.stripe === stripe);
      return partial === undefined ? orMissing : partial.state === 'incomplete';
    });
  };
  const running = ha.hosts().flatMap((host) => host.running.map(({ vm }) => vm));
  return yield* someOf(yield* storage.vmsStoredOn([self], running), (vm) => {
    const spec = storage.vm(vm)?.spec;
    if (spec === undefined) return false;
    return storage.objects(vm).some((one) => awaits(one) && !isReadOnlyObject(spec, one.name));
  });
}
