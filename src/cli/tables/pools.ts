// Device pools, and the PCI and USB devices of hosts, as text.

import { busNames, idsText } from '../../model/passthrough/pool.ts';
import { append } from '../../model/primitives/multimap.ts';
import { namesText } from '../../model/text/names-text.ts';
import { printable } from '../../model/text/printable.ts';
import type { DevicePoolReply, HostDeviceReply } from '../../schema/cluster/device-pools.ts';
import type { VmReply } from '../../schema/vm/vm.ts';
import { listCell, namesCell } from '../shell/cells.ts';
import type { Io } from '../shell/io.ts';
import { pairs, tableOf, withNotes } from '../shell/tables.ts';

export function hostDeviceTable(
  io: Io,
  devices: readonly (HostDeviceReply & { readonly host: string })[],
  silentHosts: readonly string[],
): string {
  const table =
    devices.length === 0
      ? 'No PCI or USB device was found.\n'
      : tableOf(io, devices, (device) => ({
          HOST: device.host,
          ADDRESS: device.address,
          IDS: idsText(device),
          GROUP: device.iommuGroup ?? '-',
          POOL: device.pool ?? '-',
          'USED BY': device.usedBy?.name ?? '-',
          PASSABLE: device.obstacle === null ? 'yes' : 'no',
          NAME: printable(device.name),
        }));
  const reasons = new Map<string, string[]>();
  for (const { host, address, obstacle } of devices) {
    if (obstacle === null) continue;
    const key = `of ${host}: ${printable(obstacle.detail)}`;
    append(reasons, key, address);
  }
  return withNotes(table, [
    ...[...reasons].map(([reason, addresses]) => `${namesText(addresses)} ${reason}.`),
    ...silentHosts.map((host) => `${host} does not answer.`),
  ]);
}

export function poolTable(io: Io, pools: readonly DevicePoolReply[]): string {
  if (pools.length === 0)
    return 'There are no device pools. An admin creates one with `holdfast pool create`.\n';
  return tableOf(io, pools, ({ name, bus, description, devices, vms }) => ({
    NAME: name,
    BUS: busNames[bus],
    DEVICES: devices.length,
    FREE: devices.filter(({ state }) => state === 'free').length,
    USED: devices.filter(({ state }) => state === 'used').length,
    HOSTS: listCell([...new Set(devices.map(({ host }) => host))]),
    VMS: namesCell(vms),
    DESCRIPTION: printable(description) || '-',
  }));
}

export function poolText(
  io: Io,
  { name, bus, description, devices, vms }: DevicePoolReply,
): string {
  const head = pairs(io, [
    ['Name', name],
    ['Bus', busNames[bus]],
    ['Description', printable(description) || null],
    ['VMs', vms.map((vm) => vm.name).join(', ') || 'none'],
  ]);
  if (devices.length === 0) return `${head}\nIt has no devices.\n`;
  const hasSerials = devices.some(({ serial }) => serial);
  const table = tableOf(io, devices, (device) => ({
    HOST: device.host,
    ADDRESS: device.address,
    IDS: idsText(device),
    ...(hasSerials && { SERIAL: printable(device.serial ?? '-') }),
    STATE: device.state,
    'USED BY': device.usedBy?.name ?? '-',
    NAME: printable(device.name),
  }));
  const notes = devices.flatMap(({ host, address, state, problem }) => {
    if (state === 'unknown') return `${host} does not answer.`;
    return problem ? `${address} of ${host}: ${printable(problem)}.` : [];
  });
  return `${head}\n${withNotes(table, [...new Set(notes)])}`;
}

/** For `vm show`: what the running guest has for each request. */
export function passedLines(io: Io, { host, passedDevices = [] }: VmReply): string[] {
  return passedDevices.map(({ pool, address, isPresent }) => {
    if (address === null) return io.style('yellow', `${pool}: none was free, so it runs without`);
    const text = `${pool}: ${address} of ${host}`;
    return isPresent ? text : io.style('yellow', `${text}, which is pulled out`);
  });
}

/** What the VM's other settings cannot do for a guest with these devices. */
export function idleSettings({ name, spec }: VmReply): string[] {
  const { pci, usb, affinity, isolationResponse } = spec;
  return [
    (pci ?? usb) && affinity?.failback
      ? `${name} will not fail back, because a guest with a PCI or USB device cannot migrate`
      : [],
    pci && isolationResponse === 'pause'
      ? `${name} is killed, not paused, if it has a PCI device that can reach the outside`
      : [],
  ].flat();
}
