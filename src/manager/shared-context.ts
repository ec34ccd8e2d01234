// The context of a feature: the host, and all parts of the manager that features share.

import { AdmissionControl } from './cluster/capacity/admission.ts';
import { Survivals } from './cluster/capacity/survival.ts';
import { VmPower } from './cluster/power/power.ts';
import { type HostContext, loggingAs } from './context/host.ts';
import { hostInfos } from './host-infos.ts';
import { CopyUpdater } from './network/firewall/copy-updater.ts';
import type { HostInfo } from './replies.ts';
import { createCaptures } from './services/dispatch/captures.ts';
import { TaskDispatcher } from './services/dispatch/dispatcher.ts';
import { Forwarding } from './services/forward/forwarding.ts';
import { createImageSources } from './services/images/sources.ts';
import { Listings } from './services/repositories/listings.ts';
import { Rivals } from './services/rivals/rivals.ts';
import { UsedSpace } from './services/space/used-space.ts';
import { createVmContext } from './services/vm/context.ts';

export type ManagerContext = ReturnType<typeof createManagerContext>;

export function createManagerContext(host: HostContext) {
  const context = createVmContext(host);
  const groupCopies = new CopyUpdater(loggingAs(host, 'firewall'));
  const admission = new AdmissionControl(context);
  const hosts = (): HostInfo[] => hostInfos(context);
  return {
    ...context,
    hosts,
    reportedHosts: (): HostInfo[] => hostInfos(context, context.containment),
    groupCopies,
    admission,
    survivals: new Survivals(context),
    power: new VmPower(context, admission),
    captures: createCaptures(context),
    listings: new Listings(context),
    imageSources: createImageSources(context),
    dispatcher: new TaskDispatcher(context),
    usedSpace: new UsedSpace(host, hosts),
    rivals: new Rivals(context),
    forwarding: new Forwarding(context),
  };
}
