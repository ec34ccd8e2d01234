// Checks and changes the pools that a VM's definition names.

import { action, advise } from '../../model/facts/action.ts';
import { type DeviceBus, deviceBuses } from '../../model/passthrough/host-device.ts';
import { busNames } from '../../model/passthrough/pool.ts';
import {
  type DeviceRequest,
  type DeviceSettings,
  maxDevicesPerBus,
  requestsOf,
} from '../../model/passthrough/requests.ts';
import { allows, notAllowed } from '../../model/settings/projects.ts';
import { namesText } from '../../model/text/names-text.ts';
import { nearest } from '../../model/text/nearest.ts';
import type { VmSpec } from '../../model/vm/vm.ts';
import type { HostContext } from '../context/host.ts';
import type { VmChange } from '../requests.ts';
import { refused } from '../vm/refused.ts';
import { assertSettingsKnown } from './members.ts';

type Context = Pick<HostContext, 'self' | 'settings'>;

const changeKeys = { pci: ['addPci', 'removePci'], usb: ['addUsb', 'removeUsb'] } as const;

/** Call it before a change is forwarded: a host of an older release would store these fields unchecked. */
export function assertRequestLevel(change: VmChange, upgrade: HostContext['upgrade']): void {
  const keys = deviceBuses.flatMap((bus) => [bus, ...changeKeys[bus]]);
  if (keys.some((key) => change[key]?.length)) upgrade.require('passthrough');
}

/** Removals come first, so that one change can make a request optional. */
export function withChangedRequests(spec: VmSpec, change: VmChange): VmSpec {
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
    return { ...changed, [bus]: requests };
  }, spec);
}

/** A VM may keep a pool that the cluster lacks, as after a restore. */
export function assertPoolsExist(
  context: Context,
  spec: VmSpec,
  before: DeviceSettings = {},
): void {
  const had = requestsOf(before);
  for (const request of requestsOf(spec)) {
    if (had.some(({ bus, pool }) => bus === request.bus && pool === request.pool)) continue;
    assertPoolExists(context, request, spec.project);
  }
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
