// Capacity management as users see it: what-if, admission control and balancing.

import { DataLossModel } from '../../../ha/capacity/data-loss.ts';
import { whatIf } from '../../../ha/capacity/what-if.ts';
import { isDisarmed } from '../../../model/settings/settings.ts';
import { inSlices } from '../../../ports/slices.ts';
import type { WhatIfBody, WhatIfReply } from '../../../schema/cluster/capacity.ts';
import { sightOf } from '../../context/sight.ts';
import type { VmContext } from '../../services/vm/context.ts';
import { isOnline } from '../../services/vm/views.ts';
import { AdmissionControl } from './admission.ts';
import { Balancing } from './balancing.ts';
import { clusterModel } from './cluster-model.ts';
import { Forecaster } from './forecast.ts';
import { Loads } from './loads.ts';
import { snapshotSource } from './snapshot-source.ts';

export type Capacity = ReturnType<typeof createCapacity>;

/** The model knows neither the VMs nor the room beyond a split. */
function withinSight(reply: WhatIfReply, context: VmContext): WhatIfReply {
  const { beyond } = sightOf(context);
  if (beyond.length === 0) return reply;
  const { self } = context.peer;
  const failures = reply.failures.map((failure) => {
    const hidden = beyond.filter((host) => failure.hosts.includes(host));
    if (hidden.length === 0) return failure;
    const unknown = `${self} is cut off from ${hidden.join(', ')}, and cannot tell what this failure would cost. Ask on ${hidden[0]}.`;
    return { ...failure, unknown };
  });
  const limitation = `${self} is cut off from ${beyond.join(', ')}. VMs on that side, and VMs that are paused already, may be left out.`;
  return { ...reply, failures, limitation };
}

export function createCapacity(context: VmContext & { readonly admission: AdmissionControl }) {
  const { storage, ha, settings, clock } = context;
  const loads = new Loads(context);
  const balancing = new Balancing(context, loads);
  const forecaster = new Forecaster(context);
  const dataLosses = async (): Promise<DataLossModel> =>
    inSlices(clock, DataLossModel.of(await inSlices(clock, storage.dataSources())));
  return {
    dataLosses,
    admission: context.admission,
    balancing,
    forecast: () => forecaster.forecast(),
    model: () => inSlices(clock, clusterModel(context)),
    loads: () => loads.ofHosts(),
    /** Rejects with `unknown-host`, and with `bad-request` for an unknown site. */
    async whatIf(request: WhatIfBody): Promise<WhatIfReply> {
      const sites = new Map(storage.hosts().map(({ host, site }) => [host, site]));
      const members = ha
        .hosts()
        .map((it) => ({ host: it.host, site: sites.get(it.host) ?? null, isUp: isOnline(it) }));
      const data = await dataLosses();
      const work = whatIf(snapshotSource(context), members, request, data);
      const failures = await inSlices(clock, work);
      const reply = { isDisarmed: isDisarmed(settings, clock.wallTime()), failures };
      return withinSight(reply, context);
    },
  };
}
