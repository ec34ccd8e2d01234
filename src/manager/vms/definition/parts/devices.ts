// A VM's requests for PCI and USB devices. A copy keeps each request whose pool this cluster has.

import { action, advise } from '../../../../model/facts/action.ts';
import { type DeviceBus, deviceBuses } from '../../../../model/passthrough/host-device.ts';
import { requestText } from '../../../../model/passthrough/immobility.ts';
import { busNames } from '../../../../model/passthrough/pool.ts';
import {
  type DeviceRequest,
  maxDevicesPerBus,
  requestsOf,
  storedRequests,
} from '../../../../model/passthrough/requests.ts';
import { allows, notAllowed } from '../../../../model/settings/projects.ts';
import { namesText } from '../../../../model/text/names-text.ts';
import { nearest } from '../../../../model/text/nearest.ts';
import type { VmSpec } from '../../../../model/vm/vm.ts';
import { assertSettingsKnown } from '../../../cluster/pools/members.ts';
import { deviceCount } from '../../../cluster/pools/supply.ts';
import type { HostContext } from '../../../context/host.ts';
import { refused } from '../../../refused.ts';
import type { VmChange } from '../../../requests.ts';
import { needs } from '../origins.ts';
import type { Part } from '../part.ts';
import { withSettings } from './settings.ts';

export const devicesPart: Part = {
  change: withChangedRequests,
  check(spec, { context, origin, before = {} }) {
    // A VM may keep a pool that the cluster lacks, as after a revert.
    const isNew = (request: DeviceRequest): boolean =>
      !requestsOf(before).some(({ bus, pool }) => bus === request.bus && pool === request.pool);
    if (!needs(origin, 'pools')) return;
    for (const request of requestsOf(spec).filter(isNew))
      assertPoolExists(context, request, spec.project);
  },
  fit(request, { context, options, notes }) {
    const mapped = new Map(Object.entries(options.pools ?? {}));
    const kept = requestsOf(request).flatMap((own) => {
      const pool = mapped.has(own.pool) ? mapped.get(own.pool) : own.pool;
      if (pool && deviceCount(context.settings, { ...own, pool }) !== null) return { ...own, pool };
      const why = pool ? `there is no ${busNames[own.bus]} pool ${pool}` : 'it is mapped to none';
      notes.push(`It lacks the original's ${requestText(own).replace(/^a /, '')}, because ${why}`);
      return [];
    });
    return withSettings(request, storedRequests(kept), deviceBuses);
  },
};

type Context = Pick<HostContext, 'self' | 'settings'>;

const changeKeys = { pci: ['addPci', 'removePci'], usb: ['addUsb', 'removeUsb'] } as const;

/** Removals come first, so that one change can make a request optional. */
function withChangedRequests(spec: VmSpec, change: VmChange): VmSpec {
  return deviceBuses.reduce((changed, bus) => {
    const [add, remove] = changeKeys[bus];
    if ((change[add] ?? change[remove]) === undefined) return changed;
    const requests = [...(spec[bus] ?? [])];
    for (const text of change[remove] ?? []) {
      const at = requests.lastIndexOf(requests.includes(text) ? text : `${text}:optional`);
      if (at < 0) {
        const hint = requests.length === 0 ? '' : `It has ${requests.join(', ')}.`;
        throw refused(remove, `VM ${spec.name} has no ${busNames[bus]} device ${text}`, hint);
      }
      requests.splice(at, 1);
    }
    requests.push(...(change[add] ?? []));
    if (requests.length > maxDevicesPerBus)
      throw refused(add, `a VM has at most ${maxDevicesPerBus} ${busNames[bus]} devices`);
    return withSettings(changed, { [bus]: requests }, [bus]);
  }, spec);
}

export function assertPoolsExist(context: Context, spec: VmSpec): void {
  for (const request of requestsOf(spec)) assertPoolExists(context, request, spec.project);
}

function assertPoolExists(context: Context, { bus, pool }: DeviceRequest, project = ''): void {
  const { settings } = context;
  const stored = settings.get('project', project);
  const allowed = stored === null ? ['*'] : (stored.pools ?? []);
  // First, so that the member of a project learns nothing of other pools.
  if (!allows(allowed, pool)) throw notAllowed(project, `the device pool ${pool}`, allowed);
  const found = settings.get('devicePool', pool);
  if (found?.bus === bus) return;
  if (found !== null) {
    const text = `${pool} is a pool of ${busNames[found.bus]} devices`;
    throw refused(bus, text, `Name it in \`${found.bus}\` (--${found.bus}).`);
  }
  assertSettingsKnown(context);
  const names = [...settings.all('devicePool')].flatMap(([name, one]) =>
    one.bus === bus && allows(allowed, name) ? name : [],
  );
  throw refused(bus, `there is no device pool ${pool}`, suggestion(pool, bus, names));
}

function suggestion(pool: string, bus: DeviceBus, names: readonly string[]) {
  const meant = nearest(pool, names);
  if (meant !== null) return `Did you mean ${meant}?`;
  if (names.length > 0) return `Pools of ${busNames[bus]} devices: ${namesText(names)}.`;
  return advise`An admin must create it first. ${action('GET /v1/device-pools')} lists the pools.`;
}
