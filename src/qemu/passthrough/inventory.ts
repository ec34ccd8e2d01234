// One scan of the host's PCI and USB devices, with the reason why each cannot be passed.

import { access, constants } from 'node:fs/promises';
import type { DeviceIdentity, DeviceObstacle } from '../../model/passthrough/host-device.ts';
import { runTool } from '../../platform/tool.ts';
import { type Claim } from '../machine-launch.ts';
import { type FoundDevice, locate, looksLike } from './assignments.ts';
import { findHostUses, type UseSearch, unknownUses } from './host-uses.ts';
import {
  cardOf,
  isolationObstacle,
  natureObstacle,
  type PciFunction,
  pciClassOf,
  reachesOutside,
  readFunction,
  slotOf,
} from './pci-cards.ts';
import { isWithin, type SystemTree } from './system-tree.ts';
import { isUsbAddress, readUsbDevice, type UsbDevice } from './usb-devices.ts';

export const vfioDriver = '/sys/bus/pci/drivers/vfio-pci';

export interface Scan {
  readonly members: readonly DeviceIdentity[];
  /** The members, and the devices that guests have. */
  readonly wanted: readonly DeviceIdentity[];
  /** Otherwise only `wanted` are examined, and few other devices are listed. */
  readonly isComplete: boolean;
  /** What guests have plugged in. Their own use of it is no obstacle. */
  readonly held: readonly Claim[];
  readonly earlier: readonly FoundDevice[];
}

/** A device, and the obstacle that is told only if the host does not use it. */
interface Candidate {
  readonly device: FoundDevice;
  readonly lesser: DeviceObstacle | null;
}

/** Such a device may join a pool before the next scan. */
const unexamined: DeviceObstacle = { kind: 'unknown', detail: 'it has not been examined yet' };

export async function scanDevices(search: UseSearch, scan: Scan): Promise<FoundDevice[]> {
  const candidates = [...(await scanPci(search.tree, scan)), ...(await scanUsb(search.tree, scan))];
  const devices = candidates.map(({ device }) => device);
  const wanted = scan.wanted.flatMap((one) => locate(one, devices) ?? []);
  const isHeld = ({ claim }: FoundDevice): boolean =>
    scan.held.some(({ address, node }) => address === claim.address && node === claim.node);
  const examined = (scan.isComplete ? devices : wanted).filter(
    (device) => device.obstacle === null && !isHeld(device),
  );
  const folders = examined.flatMap(({ claim }) => claim.paths);
  const uses = await findHostUses(search, folders).catch((error: Error) =>
    unknownUses(folders, error),
  );
  return candidates.map(({ device, lesser }) => {
    if (device.obstacle !== null || isHeld(device)) return device;
    if (!examined.includes(device)) return { ...device, obstacle: unexamined };
    const contains = (path: string) => device.claim.paths.some((own) => isWithin(path, own));
    const use = uses.find(({ path }) => contains(path));
    if (use?.kind === 'unknown' && lesser === notRoot) {
      const detail = `${notRoot.detail}; ${use.detail}`;
      return { ...device, obstacle: { kind: 'unknown', detail } };
    }
    if (use !== undefined) return { ...device, obstacle: { kind: use.kind, detail: use.detail } };
    const below = wanted.find(({ claim: { paths } }) =>
      paths.some((it) => contains(it) && !device.claim.paths.includes(it)),
    );
    if (below === undefined) return { ...device, obstacle: lesser };
    const detail = `the device ${below.address} behind it is in a pool, or a guest has it`;
    return { ...device, obstacle: { kind: 'in-use', detail } };
  });
}

async function scanPci(tree: SystemTree, { wanted, isComplete }: Scan): Promise<Candidate[]> {
  const slots = wanted.filter(({ bus }) => bus === 'pci').map(({ address }) => slotOf(address));
  if (slots.length === 0 && !isComplete) return [];
  const addresses = (await tree.names('/sys/bus/pci/devices')) ?? [];
  const functions: PciFunction[] = [];
  for (const address of addresses.filter((it) => isComplete || slots.includes(slotOf(it)))) {
    const found = await readFunction(tree, address);
    if (found !== null) functions.push(found);
  }
  const lockdown = (await tree.text('/sys/kernel/security/lockdown')) ?? '[none]';
  const surroundings = { addresses, isLockedDown: !lockdown.includes('[none]') };
  const ofHost = (await privilegeObstacle(tree, 'pci')) ?? (await driverObstacle(tree));
  return functions.map((one) => {
    const { address, vendor, product, driver } = one;
    const card = cardOf(
      one,
      functions.filter((it) => slotOf(it.address) === slotOf(address)),
    );
    const shared = {
      bus: 'pci',
      address,
      vendor,
      product,
      reachesOutside: reachesOutside(card),
    } as const;
    const groups = [...new Set(card.flatMap(({ group }) => group ?? []))];
    const device = {
      ...shared,
      name: '',
      deviceClass: pciClassOf(one),
      driver,
      iommuGroup: one.group,
      functions: card.filter((it) => it !== one).map((it) => it.address),
      obstacle: natureObstacle(one),
      claim: { ...shared, groups, paths: card.map(({ path }) => path) },
    };
    const ofCard = ofHost === notRoot ? null : isolationObstacle(one, card, surroundings);
    return { device, lesser: ofCard ?? ofHost };
  });
}

async function scanUsb(tree: SystemTree, scan: Scan): Promise<Candidate[]> {
  if (!scan.isComplete && !scan.wanted.some(({ bus }) => bus === 'usb')) return [];
  const known = scan.earlier.map((device) => ({ ...device, node: device.claim.node ?? '' }));
  const found: UsbDevice[] = [];
  for (const address of (await tree.names('/sys/bus/usb/devices'))?.filter(isUsbAddress) ?? []) {
    const device = await readUsbDevice(tree, address, known);
    if (device !== null) found.push(device);
  }
  const ofHost = await privilegeObstacle(tree, 'usb');
  const hub = { kind: 'infrastructure', detail: 'it is a hub' } as const;
  const present = found.map((one) => ({ ...one, bus: 'usb' as const }));
  return found.map(({ path, node, name, deviceClass, driver, ...identity }) => {
    const shared = { ...identity, bus: 'usb', reachesOutside: false } as const;
    const claim = { ...shared, node, groups: [], paths: [path] };
    const obstacle = deviceClass === 'hub' ? hub : null;
    const facts = { name, deviceClass, driver, iommuGroup: null, functions: [] };
    const areSeveral = (all: readonly DeviceIdentity[]) =>
      all.filter((one) => looksLike(one, shared)).length > 1;
    const hadTwin = scan.earlier.some((one) => one.hasTwin === true && looksLike(one, shared));
    const hasTwin = hadTwin || areSeveral(scan.members) || areSeveral(present);
    return { device: { ...shared, ...facts, obstacle, claim, hasTwin }, lesser: ofHost };
  });
}

const notRoot: DeviceObstacle = {
  kind: 'no-driver',
  detail: 'the daemon may not change drivers: it is not root, or /sys is read-only',
};

function privilegeObstacle(tree: SystemTree, bus: string): Promise<DeviceObstacle | null> {
  return access(tree.path(`/sys/bus/${bus}/drivers_probe`), constants.W_OK).then(
    () => null,
    () => notRoot,
  );
}

async function driverObstacle(tree: SystemTree): Promise<DeviceObstacle | null> {
  if ((await tree.names(vfioDriver)) !== null) return null;
  return runTool('modprobe', ['--dry-run', 'vfio-pci']).then(
    () => null,
    (error: Error) => ({
      kind: 'no-driver',
      detail: `vfio-pci cannot be loaded: ${error.message}`,
    }),
  );
}
