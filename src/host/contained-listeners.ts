// The store and the runner as the modules above them subscribe to them: a listener's exception reaches neither its caller
// nor the other listeners. HA subscribes directly, and so stops the daemon at an unknown error.

import type { Jobs } from '../ports/jobs.ts';
import type { Runner } from '../runner/api.ts';
import type { Storage } from '../storage/api/storage.ts';

export function containedStorage<Store extends Storage>(storage: Store, { failures }: Jobs): Store {
  const watchCatalog: Storage['watchCatalog'] = (listener) =>
    storage.watchCatalog((vm) => failures.contain('catalog-listener', vm, () => listener(vm)));
  const watchMetadata: Storage['watchMetadata'] = (service, listener) =>
    storage.watchMetadata(service, (vms) => {
      try {
        listener(vms);
      } catch (error) {
        failures.note('metadata-listener', '', error);
        // The other VMs of the batch must not be left out.
        for (const vm of vms) failures.contain('metadata-listener', vm, () => listener([vm]));
      }
    });
  return Object.assign(Object.create(storage) as Store, { watchCatalog, watchMetadata });
}

export function containedRunner(runner: Runner, jobs: Jobs): Runner {
  const name = 'guest-listener';
  return Object.assign(Object.create(runner) as Runner, {
    onChange: (listener) => runner.onChange(jobs.listener(name, listener)),
    onPoweredOn: (listener) => runner.onPoweredOn(jobs.listener(name, listener)),
    onPoweredOff: (listener) => runner.onPoweredOff(jobs.listener(name, listener)),
  } satisfies Partial<Runner>);
}
