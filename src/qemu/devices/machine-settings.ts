// What a VM's machine settings add to QEMU's command line: the needs of Windows, CPU topology, balloon, watchdog and
// generation id.

import { createHash } from 'node:crypto';
import { minuteMs, zoneNamed } from '../../model/calendar/local-time.ts';
import { aboutVm } from '../../model/errors.ts';
import { type Topology, uuidOf } from '../../model/vm/machine-settings.ts';
import type { MachineSettings } from '../../model/vm/settings/values.ts';
import type { GuestLaunch } from '../../ports/guests.ts';
import { guestFailed } from '../run-files.ts';
import type { Accelerator } from './cpu.ts';
import { device, optionValue } from './options.ts';
import { fixedAddresses } from './pci.ts';

export const balloonId = 'balloon';
export const balloonPollSeconds = 2;

/** Those that depend on no feature of the host's processor, and do not prevent a migration (QEMU's
 * docs/system/i386/hyperv.rst). */
const enlightenments = [
  ...['relaxed', 'vapic', 'time', 'vpindex', 'runtime', 'synic', 'stimer', 'reset', 'ipi'].map(
    (name) => `hv-${name}=on`,
  ),
  'hv-spinlocks=0x1fff',
];

/** To be appended to the value of `-cpu`. Only KVM implements the interfaces of Hyper-V. */
export function cpuFlags({ settings }: GuestLaunch, accelerator: Accelerator): string[] {
  return settings?.os === 'windows' && accelerator === 'kvm' ? enlightenments : [];
}

/** With the vCPUs that may be added: sockets if the VM has a topology, else cores. */
export function possibleTopology({
  cpus,
  settings = {},
}: Pick<GuestLaunch, 'cpus' | 'settings'>): Topology {
  const { maxCpus = cpus, topology } = settings;
  const { cores = maxCpus, threads = 1 } = topology ?? {};
  return { sockets: maxCpus / (cores * threads), cores, threads };
}

/** Each NUMA node is a socket, unless the VM has a topology. Desktop editions of Windows use only one or two sockets. */
export function smpOption({ cpus, settings = {} }: GuestLaunch): string {
  if (settings.maxCpus !== undefined) {
    return optionValue(String(cpus), {
      maxcpus: settings.maxCpus,
      ...possibleTopology({ cpus, settings }),
    });
  }
  const sockets = settings.numaNodes ?? (settings.os === 'windows' ? 1 : null);
  const even = sockets === null ? {} : { sockets, cores: cpus / sockets, threads: 1 };
  return optionValue(String(cpus), settings.topology ?? even);
}

/** Windows expects local time, and counts the clock's interrupts, so lost ones are made up for. */
export function rtcOption({ settings }: GuestLaunch): string {
  if (settings?.os === 'windows') return 'base=localtime,driftfix=slew';
  return settings?.timeZone === undefined ? 'base=utc' : 'base=localtime';
}

/** QEMU's environment for the VM's time zone. QEMU reads the local time only when it starts. From then on the guest
 * follows daylight saving by itself, and a migration carries the clock along. So the zone's present offset is enough,
 * and neither the host nor the jail needs the zone's file. */
export function zoneEnvironment(
  { name, settings }: GuestLaunch,
  wallTimeMs: number,
): { TZ?: string } {
  if (settings?.timeZone === undefined) return {};
  const zone = zoneNamed(settings.timeZone);
  if (zone === null)
    throw guestFailed(aboutVm(name, `this host knows no time zone ${settings.timeZone}`));
  const now = Math.floor(wallTimeMs / minuteMs);
  const east = zone(now) - now;
  // POSIX counts westwards.
  return {
    TZ: `RTC${east > 0 ? '-' : '+'}${Math.floor(Math.abs(east) / 60)}:${Math.abs(east) % 60}`,
  };
}

/** An expired watchdog pauses the guest until a daemon has noticed: an event would be lost while none runs. */
export function optionalDevices({ balloon, watchdog }: MachineSettings = {}): string[] {
  const polling = { 'guest-stats-polling-interval': balloonPollSeconds };
  return [
    ...(balloon === true
      ? device('virtio-balloon-pci', { id: balloonId, addr: fixedAddresses.balloon, ...polling })
      : []),
    ...(watchdog === true
      ? [...device('i6300esb', { addr: fixedAddresses.watchdog }), '-action', 'watchdog=pause']
      : []),
  ];
}

/** What QEMU would choose otherwise, to the harm of some guests. The type `q35` is the newest that this QEMU has, and a
 * migration's target gets it by its full name. */
export function pinnedDefaults(machineType: string, qemuVersion = ''): string[] {
  const version = /(\d+)\.(\d+)$/.exec(machineType) ?? /^(\d+)\.(\d+)/.exec(qemuVersion) ?? [];
  const [major = 0, minor = 0] = version.slice(1).map(Number);
  const offersUso = major > 8 || (major === 8 && minor >= 2);
  const globals = [
    // After a sleep, the power button of a guest with SeaBIOS no longer works.
    ...['disable_s3', 'disable_s4'].map((name) => `ICH9-LPC.${name}=1`),
    // A guest that has accepted UDP segmentation cannot migrate to a host with Linux 6.1.
    ...(offersUso ? ['host_uso', 'guest_uso4', 'guest_uso6'] : []).map(
      (name) => `virtio-net-device.${name}=off`,
    ),
  ];
  // Under SeaBIOS, Windows does not find the 64-bit entry point of these two types, and so has no UUID.
  const hidesUuid = major === 8 && (minor === 1 || minor === 2);
  return [
    ...globals.flatMap((value) => ['-global', value]),
    ...(hidesUuid ? ['-machine', 'smbios-entry-point-type=32'] : []),
  ];
}

/** The derivation must never change: a guest takes another id for a sign that it was restored. */
export function generationDevice({ vm, generation }: GuestLaunch): string[] {
  if (generation === undefined) return [];
  const digest = createHash('sha256').update(`${vm} ${generation}`).digest('hex');
  return device('vmgenid', { guid: uuidOf(digest.slice(0, 32)) as string });
}
