// A VM's machine type, processor and PCI addresses. They are chosen so that every host can run it, and some host must.

import type { HaHostView } from '../../../../ha/api.ts';
import { cpuChoiceOf, offeredModels, unmetCpu } from '../../../../model/cpu/cpu.ts';
import { HoldfastError } from '../../../../model/errors.ts';
import { action, advise } from '../../../../model/facts/action.ts';
import { withSiteHosts } from '../../../../model/ha/affinity.ts';
import {
  footprintOf,
  footprintText,
  hasMemory,
  hypervisorOf,
  roomOf,
  sizingOf,
} from '../../../../model/ha/footprint.ts';
import { isPrivateBridge } from '../../../../model/network/private-networks.ts';
import { counted } from '../../../../model/text/counted.ts';
import {
  type HostCapabilities,
  type Offer,
  unmetRequirement,
  unmetText,
} from '../../../../model/vm/capabilities.ts';
import { legacyHardware, newHardware, withCards, withCpu } from '../../../../model/vm/hardware.ts';
import { isBridged, type Nic } from '../../../../model/vm/nic.ts';
import { hardDisks, objectDisks, requirementsOf, type VmSpec } from '../../../../model/vm/vm.ts';
import type { HostContext } from '../../../context/host.ts';
import {
  addressedBytes,
  type CpuRequest,
  chooseCpu,
  type Hypervisors,
  hypervisorsOf,
  maxNarrowMemoryBytes,
  offersOf,
} from '../cpu.ts';
import { withDiskPlaces } from '../layout.ts';
import type { Part } from '../part.ts';
import { touchesFirmware } from './firmware.ts';

interface HardwareRequest extends CpuRequest {
  readonly machineType?: string;
}

type Hosts = readonly Pick<HaHostView, 'host' | 'offer'>[];

export const hardwarePart: Part = {
  create(base, request, { context, layout }) {
    const spec = withDiskPlaces(withNewHardware(base, request, hypervisorsOf(context)), layout);
    assertSomeHostCanRun(spec, context.ha.hosts());
    return withSpareNicPorts(spec);
  },
  change(changed, change, { context, touches, before = changed }) {
    const hosts = context.ha.hosts();
    const touchesCards = touches('nics', 'addNics');
    const touchesModel = touches('machineType', 'cpuModel', 'cpuFlags');
    let spec = touchesCards || touchesModel ? withChangedHardware(changed, change, hosts) : changed;
    if (touchesCards) spec = withSpareNicPorts(spec);
    const isLarge = [before, spec].some((one) => addressedBytes(one) > maxNarrowMemoryBytes);
    const touchesCpu =
      touches('cpuModel', 'cpuFlags') ||
      change.topology ||
      (isLarge && touches('memoryBytes', 'maxMemoryBytes'));
    if (touchesCpu && spec.hardware) {
      const cpu = chooseCpu(spec, change, hypervisorsOf(context), spec.hardware);
      spec = { ...spec, hardware: withCpu(spec.hardware, cpu) };
    }
    if (touchesCards || touchesModel || touchesCpu || change.nicSecurity || touchesFirmware(change))
      assertSomeHostCanRun(spec, hosts);
    const isResized = Object.keys({ ...sizingOf(before), ...sizingOf(spec) }).some(
      (key) => key in change,
    );
    if (isResized || change.topology || change.affinity) assertSomeHostIsLargeEnough(spec, context);
    return spec;
  },
  copy: ({ hardware }) =>
    hardware ? { machineType: hardware.machineType, ...cpuChoiceOf(hardware) } : {},
  fit(request, { context, source, notes }) {
    if (source.saved === undefined) return request;
    const offers = context.ha.hosts().flatMap(({ offer }) => offer ?? []);
    return withOfferedHardware(request, offers, (what, value) =>
      notes.push(`It has the default ${what}, because no host offers ${value}`),
    );
  },
};

/** Returns a new VM's definition with the best hardware; without, if no host runs virtual machines. */
function withNewHardware(spec: VmSpec, wanted: HardwareRequest, hosts: Hypervisors): VmSpec {
  const machineType = wanted.machineType ?? commonMachineType(hosts.offers);
  if (machineType === null) return spec;
  const cpu = chooseCpu(spec, wanted, hosts);
  const bare = newHardware(machineType, cpu.cpuModel, { disks: diskNames(spec), nics: [] });
  const hardware = { ...withCards(withCpu(bare, cpu), spec.nics ?? []), nicQueueLimit: 8 };
  return { ...spec, hardware, drives: [...new Set(['cdrom' as const, ...(spec.drives ?? [])])] };
}

/** The newest of the machine types that most hosts have; null if no host runs virtual machines. */
function commonMachineType(offers: readonly Offer[]): string | null {
  const count = (type: string): number =>
    offers.filter(({ machineTypes }) => machineTypes.includes(type)).length;
  const version = (type: string): number => {
    const [major = 0, minor = 0] =
      type
        .replace(/^pc-q35-/, '')
        .match(/\d+/g)
        ?.map(Number) ?? [];
    return major * 1000 + minor;
  };
  const types = [...new Set(offers.flatMap(({ machineTypes }) => machineTypes))];
  return types.sort((a, b) => count(b) - count(a) || version(b) - version(a))[0] ?? null;
}

function diskNames(spec: VmSpec): string[] {
  return hardDisks(spec.disks).map(({ name }) => name);
}

/** Returns the definition with hardware that has its cards. A VM of release 0.1.0 keeps what its guest knows. */
export function withChangedHardware(spec: VmSpec, wanted: HardwareRequest, hosts: Hosts): VmSpec {
  const machineType =
    wanted.machineType ?? spec.hardware?.machineType ?? commonMachineType(offersOf(hosts));
  if (machineType === null) return spec;
  const before = spec.hardware ?? legacyHardware(machineType, diskNames(spec));
  return { ...spec, hardware: withCards({ ...before, machineType }, spec.nics ?? []) };
}

/** For a VM from another cluster: leaves out what no host offers, so that it gets the default, and reports that. */
export function withOfferedHardware<Request extends HardwareRequest>(
  request: Request,
  offers: readonly HostCapabilities[],
  report: (what: string, value: string) => void,
): Omit<Request, keyof HardwareRequest> & HardwareRequest {
  const { machineType, cpuModel, baseCpuFlags = [], cpuFlags = [], ...rest } = request;
  if (machineType === undefined || cpuModel === undefined) return request;
  let able = offers;
  function isKept(what: string, value: string, has: (offer: HostCapabilities) => boolean): boolean {
    const having = able.filter(has);
    if (having.length === 0) report(what, value);
    else able = having;
    return having.length > 0;
  }
  const hasType = isKept('machine type', machineType, (it) =>
    it.machineTypes.includes(machineType),
  );
  const removed = cpuFlags.filter((flag) => baseCpuFlags.includes(flag.replace(/^-/, '+')));
  const model = { cpuModel, baseCpuFlags, cpuFlags: removed };
  const name = baseCpuFlags.length === 0 ? cpuModel : `${cpuModel} with its flags`;
  const hasModel = isKept('CPU model', name, (it) => unmetCpu(model, it) === null);
  const flags = cpuFlags.filter((flag) =>
    isKept('CPU flag', flag, (it) => unmetCpu({ cpuFlags: [flag] }, it) === null),
  );
  return {
    ...rest,
    ...(hasType && { machineType }),
    ...(hasModel && cpuChoiceOf({ cpuModel, baseCpuFlags })),
    ...(flags.length > 0 && { cpuFlags: flags }),
  };
}

/** Names the versions of a model that hosts do have. A bare name is version 1, which microcode updates often rule out. */
function similarModelsHint({ hardware }: VmSpec, hosts: Hosts): string {
  const wanted = hardware?.cpuModel ?? '';
  const models = new Set(hosts.flatMap(({ offer }) => (offer ? offeredModels(offer) : [])));
  if (wanted === '' || models.has(wanted)) return '';
  const stem = wanted.replace(/-(v\d+|noTSX|IBRS|IBPB).*/, '').toLowerCase();
  const similar = [...models].filter((model) => model.toLowerCase().startsWith(stem));
  return similar.length === 0 ? '' : `Similar models: ${similar.slice(-6).join(', ')}. `;
}

/** A VM gets free ports when it is created, or when its cards change anyway. */
function withSpareNicPorts(spec: VmSpec): VmSpec {
  if (spec.hardware === undefined) return spec;
  return { ...spec, hardware: { ...spec.hardware, spareNicPorts: 2 } };
}

/** Throws if no host has all that the VM requires. Access to its storage may come and go, and is not checked. */
function assertSomeHostCanRun(spec: VmSpec, hosts: Hosts): void {
  // A private bridge may come only with the VM.
  const isPrivate = (nic: Nic): boolean => isBridged(nic) && isPrivateBridge(nic.bridge);
  const nics = spec.nics?.filter((nic) => !isPrivate(nic)) ?? [];
  const all = requirementsOf({ ...spec, disks: objectDisks(spec.disks), snapshots: [] });
  const { bridges: own = [], bridgeMtus = {} } = requirementsOf({ ...spec, nics }) ?? {};
  const requires = all && { ...all, bridges: own, bridgeMtus };
  if (hosts.some(({ offer }) => unmetRequirement(requires, offer) === null)) return;
  const online = hosts.filter(({ offer }) => offer !== undefined);
  const why = unmetText(requires, online) ?? 'no host that runs VMs is online';
  const offered = new Set(online.flatMap(({ offer }) => offer?.bridges ?? []));
  const bridges = [...offered].filter((one) => !isPrivateBridge(one)).sort();
  const existing =
    bridges.length === 0 ? 'No host has a bridge' : `Existing bridges: ${bridges.join(', ')}`;
  const lacks = (what: 'bridges' | 'vlanBridges'): boolean =>
    online.some(({ offer }) => requires?.[what]?.some((one) => !offer?.[what].includes(one)));
  const lacksBridge = lacks('bridges');
  const hint = lacksBridge
    ? `Create the bridge on the hosts, or name another. ${existing}.`
    : lacks('vlanBridges')
      ? 'Turn it on, on each host: `ip link set BRIDGE type bridge vlan_filtering 1`.'
      : `${similarModelsHint(spec, online)}\`holdfast host show NAME\` lists what a host offers.`;
  const details = lacksBridge ? ({ kind: 'missing-bridge' } as const) : undefined;
  throw new HoldfastError('bad-request', `No host can run VM ${spec.name}: ${why}`, {
    hint,
    details,
  });
}

/** Throws if no host that the VM may run on is large enough for it, even when empty. A protected VM that runs would
 * otherwise look protected, and not come back after its next failure. */
export function assertSomeHostIsLargeEnough(spec: VmSpec, { ha, hostSites }: HostContext): void {
  const { name, cpus } = spec;
  const hosts = ha.hosts();
  const affinity = spec.affinity && withSiteHosts(spec.affinity, hostSites());
  const only = affinity?.required === true ? affinity.hosts : [];
  const bound = hosts.filter(({ host }) => only.includes(host));
  const allowed = bound.length > 0 ? bound : hosts;
  const mayFit = (host: HaHostView): boolean =>
    host.silentForMs === null ||
    (cpus <= host.cpus && hasMemory(roomOf(host), footprintOf([spec], host.offer)));
  if (allowed.some(mayFit)) return;
  const where = bound.length > 0 ? `none of ${only.join(', ')} has` : 'none has';
  const need = `${counted(cpus, 'CPU')} and ${footprintText(spec, hypervisorOf(hosts), 'of')}`;
  const hint = advise`${action('GET /v1/hosts')} shows the size of each host.`;
  throw new HoldfastError('bad-request', `No host can run VM ${name}: ${where} ${need}`, { hint });
}
