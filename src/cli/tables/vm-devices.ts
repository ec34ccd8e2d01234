// A VM's network cards, hardware, cloud-init settings and pending changes, as text for people.

import { withoutSecurity } from '../../model/network/card-security.ts';
import { withoutLabel } from '../../model/vm/device-labels/labels.ts';
import { hardwareKeys } from '../../model/vm/settings/values.ts';
import type { NicRequestBody } from '../../schema/vm/devices.ts';
import type { VmReply } from '../../schema/vm/vm.ts';
import type { Session } from '../shell/session.ts';
import type { Pair } from '../shell/tables.ts';
import { inline } from '../shell/terminal.ts';
import { counted } from '../shell/texts.ts';
import { machineRows, machineStartSettings, settingRows } from './machine.ts';

type Spec = VmReply['spec'];
type Nic = NonNullable<Spec['nics']>[number];

/** In the syntax of `--nic`, so that it can be copied into `vm set`. */
export function nicText(nic: Nic): string {
  const { label, bridge, vlan, mac, model, mtu, queues, forwards = [], restrict } = nic;
  return [
    ...(nic.privateNetwork === undefined ? [] : [`private=${nic.privateNetwork}`]),
    bridge === undefined ? 'user' : `bridge=${bridge}`,
    ...(vlan === undefined ? [] : [`vlan=${vlan}`]),
    ...(nic.vlans === undefined ? [] : [`vlans=${nic.vlans.join()}`]),
    ...forwards.map(({ protocol, hostAddress, hostPort, guestPort }) => {
      return `forward=${protocol === 'udp' ? 'udp:' : ''}${hostAddress}:${hostPort}:${guestPort}`;
    }),
    ...(restrict === true ? ['restrict=yes'] : []),
    ...[`mac=${mac}`, `model=${model}`],
    ...(mtu === undefined ? [] : [`mtu=${mtu}`]),
    ...(nic.guestName === undefined ? [] : [`guest-name=${nic.guestName}`]),
    ...(queues === undefined ? [] : [`queues=${queues}`]),
    ...(label === undefined ? [] : [`label=${label}`]),
    ...securityParts(nic),
  ].join(',');
}

/** With `isRequest`, absent addresses may yet come from cloud-init. A firewall without groups has only its defaults,
 * because `firewall=none` means no firewall. */
export function securityParts(card: NicRequestBody, isRequest = false): string[] {
  const { filter, addresses, floating, allow, firewall } = card;
  const hasNone = filter === 'ip' && (addresses === undefined ? !isRequest : !addresses.length);
  const values = {
    filter,
    ip: hasNone ? 'none' : addresses,
    floating,
    allow,
    firewall: firewall?.groups,
    in: firewall && (firewall.in ?? 'drop'),
    out: firewall && (firewall.out ?? 'allow'),
  };
  return Object.entries(values).flatMap(([key, all = []]) =>
    [all].flat().map((one) => `${key}=${one}`),
  );
}

function cloudInitText({
  sshKeys = [],
  ip = {},
  userData,
  unattend,
}: NonNullable<Spec['cloudInit']>): string {
  const addresses = Object.entries(ip).map(([nic, config]) => {
    if (config === 'dhcp') return `${nic} dhcp`;
    return `${nic} ${config.address}${config.gateway === undefined ? '' : ` via ${config.gateway}`}`;
  });
  const keys = counted(sshKeys.length, 'SSH key');
  const files = [userData !== undefined && 'user data', unattend !== undefined && 'answer file'];
  return [keys, ...addresses, ...files].filter(Boolean).join(', ');
}

export function deviceRows(vm: VmReply): Pair[] {
  const { spec } = vm;
  const { hardware, bootOrder, nics = [], cloudInit } = spec;
  const drive = (name: string): string | undefined => {
    const cdrom = spec.disks.find((disk) => disk.name === name);
    if (cdrom === undefined) return undefined;
    const state = 'ejected' in cdrom && cdrom.ejected ? 'ejected' : 'inserted';
    return 'source' in cdrom ? `${state}, from ${String(cdrom.source)}` : state;
  };
  return [
    ['Boot order', bootOrder?.join(', ')],
    ['CD-ROM', drive('cdrom')],
    ['CD-ROM 2', drive('cdrom2')],
    ['Firmware', spec.firmware && (spec.secureBoot ? 'UEFI with secure boot' : 'UEFI')],
    ['TPM', spec.tpm && '2.0'],
    ...settingRows(spec, hardwareKeys),
    ['Base CPU flags', hardware?.baseCpuFlags?.join(' ')],
    ...machineRows(vm),
    ...nics.map((nic): Pair => [nic.name, nicText(nic)]),
    ['cloud-init', cloudInit && cloudInitText(cloudInit)],
  ];
}

/** The settings that wait for a start, each under the name that people know. */
function startSettings(spec: Spec): Map<string, string | undefined> {
  return new Map([
    ...machineStartSettings(spec),
    ['boot', spec.boot],
    ['base CPU flags', spec.hardware?.baseCpuFlags?.join(',')],
    ...(spec.nics ?? []).map(
      (nic) => [nic.name, nicText(withoutSecurity(withoutLabel(nic)))] as const,
    ),
  ]);
}

/** One line for each setting that the running guest does not have yet, such as `memory: 1GiB -> 2GiB`. */
export function pendingLines({ spec, pending }: VmReply): string[] {
  const values = pending.map(({ field, active }) => [field, active ?? undefined]);
  const now = startSettings({ ...spec, ...(Object.fromEntries(values) as Partial<Spec>) });
  const next = startSettings(spec);
  const lines = [...new Set([...now.keys(), ...next.keys()])]
    .filter((name) => now.get(name) !== next.get(name))
    .map((name) => `${name}: ${now.get(name) ?? 'none'} -> ${next.get(name) ?? 'none'}`);
  const hasNewSeed = pending.some(({ field }) => field === 'cloudInitRevision');
  return hasNewSeed ? [...lines, `cloud-init: ${cloudInitText(spec.cloudInit ?? {})}`] : lines;
}

export function changedText(vm: VmReply): string {
  const pending = pendingLines(vm).map((line) => `  ${inline(line)}\n`);
  if (pending.length === 0) return `Changed VM ${vm.name}.\n`;
  const until = `Pending until its next start (\`holdfast vm reboot ${vm.name}\`):`;
  return `Changed VM ${vm.name}. ${until}\n${pending.join('')}`;
}

/** Prints the warning of a reply, such as what the running guest has not got after a change. */
export function warnOfLag(session: Session, { warning }: VmReply): void {
  if (warning !== undefined) session.tell(`warning: ${inline(warning)}`);
}
