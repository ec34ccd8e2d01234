// Capacity management as users see it: what-if, admission control and balancing.

import { inSlices } from '../../ha/capacity/slices.ts';
import { whatIf } from '../../ha/capacity/what-if.ts';
import type { HostLoad, WhatIf, WhatIfRequest } from '../../model/ha/capacity.ts';
import type { HostId } from '../../model/ids.ts';
import { isDisarmed } from '../../model/settings/settings.ts';
import type { ManagerContext } from '../context/manager.ts';
import { isOnline } from '../vm/views.ts';
import type { AdmissionControl } from './admission.ts';
import { Balancing } from './balancing.ts';
import { type Forecast, Forecaster } from './forecast.ts';
import { Loads } from './loads.ts';
import { snapshotSource } from './snapshot-source.ts';

export interface Capacity {
  /** Rejects with `unknown-host`, and with `bad-request` for an unknown site. */
  whatIf(request: WhatIfRequest): Promise<WhatIf>;
  /** What the cluster status says about the next failures. */
  forecast(): Promise<Forecast>;
  /** Of the hosts that have measured it. */
  loads(): Promise<ReadonlyMap<HostId, HostLoad>>;
  readonly admission: Pick<AdmissionControl, 'status' | 'set'>;
  readonly balancing: Pick<Balancing, 'plan' | 'move' | 'setAutomatic'>;
}

export function createCapacity(context: ManagerContext): Capacity {
  const { storage, ha, settings, clock } = context;
  const loads = new Loads(context);
  const balancing = new Balancing(context, loads);
  const forecaster = new Forecaster(context);
  return {
    admission: context.admission,
    balancing,
    forecast: () => forecaster.forecast(),
    loads: () => loads.ofHosts(),
    async whatIf(request) {
      const sites = new Map(storage.hosts().map(({ host, site }) => [host, site]));
      const members = ha
        .hosts()
        .map((it) => ({ host: it.host, site: sites.get(it.host) ?? null, isUp: isOnline(it) }));
      const failures = await inSlices(clock, whatIf(snapshotSource(context), members, request));
      return { isDisarmed: isDisarmed(settings, clock.wallTime()), failures };
    },
  };
}
