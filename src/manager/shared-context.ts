// The context of a feature: the host, and all parts of the manager that features share.

import { AdmissionControl } from './capacity/admission.ts';
import { Survivals } from './capacity/survival.ts';
import { type HostContext, loggingAs } from './context/host.ts';
import { createCaptures } from './dispatch/captures.ts';
import { TaskDispatcher } from './dispatch/dispatcher.ts';
import { CopyUpdater } from './firewall/copy-updater.ts';
import { Forwarding } from './forward/forwarding.ts';
import { hostInfos } from './host-infos.ts';
import { ImageSources } from './images/sources.ts';
import { VmPower } from './power/power.ts';
import type { HostInfo } from './replies.ts';
import { Listings } from './repositories/listings.ts';
import { Rivals } from './rivals/rivals.ts';
import { createVmContext } from './vm/context.ts';

export type ManagerContext = ReturnType<typeof createManagerContext>;

export function createManagerContext(host: HostContext) {
  const context = createVmContext(host);
  const groupCopies = new CopyUpdater(loggingAs(host, 'firewall'));
  const admission = new AdmissionControl(context);
  return {
    ...context,
    hosts: (): HostInfo[] => hostInfos(context),
    groupCopies,
    admission,
    survivals: new Survivals(context),
    power: new VmPower(context, admission),
    captures: createCaptures(context),
    listings: new Listings(context),
    imageSources: new ImageSources(context),
    dispatcher: new TaskDispatcher(context),
    rivals: new Rivals(context),
    forwarding: new Forwarding(context),
  };
}
