// The context of a feature: the host, and all parts of the manager that features share.

import { Listings } from '../backup/repository/listings.ts';
import { AdmissionControl } from '../capacity/admission.ts';
import { Survivals } from '../capacity/survival.ts';
import { createCaptures } from '../capture/captures.ts';
import { Forwarding } from '../forward/forwarding.ts';
import { ImageSources } from '../images/sources.ts';
import { createStatus } from '../status.ts';
import { TaskDispatcher } from '../tasks/dispatcher.ts';
import { VmPower } from '../vm/power/power.ts';
import type { HostContext } from './host.ts';
import { createVmContext } from './vm.ts';

export type ManagerContext = ReturnType<typeof createManagerContext>;

export function createManagerContext(host: HostContext) {
  const context = createVmContext(host);
  const admission = new AdmissionControl(context);
  return {
    ...context,
    ...createStatus(context),
    admission,
    survivals: new Survivals(context),
    power: new VmPower(context, admission),
    captures: createCaptures(context),
    listings: new Listings(context),
    imageSources: new ImageSources(context),
    dispatcher: new TaskDispatcher(context),
    forwarding: new Forwarding(context),
  };
}
