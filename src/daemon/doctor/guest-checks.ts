// Checks what guests need of the machine: KVM, QEMU with its tools, and bridges.

import { devNull } from 'node:os';
import { join } from 'node:path';
import { HoldfastError } from '../../model/errors.ts';
import { updateAdvice, warnedDefectsOf } from '../../model/qemu/defects.ts';
import { createClock } from '../../platform/clock.ts';
import { runTool } from '../../platform/tool.ts';
import { type ProbeResult, probeAccelerator } from '../../qemu/accelerator.ts';
import { canUseVhost, vhostDevice } from '../../qemu/devices/vhost.ts';
import { jailProblem } from '../../qemu/jail/jailer.ts';
import { packetFilterProblem } from '../../qemu/network/filter/packet-filter.ts';
import { qemuFeatures } from '../../qemu/qemu-features.ts';
import { locate } from '../artifacts/artifacts.ts';
import { assertInstalled, isInstalled } from '../artifacts/prerequisites.ts';
import { jailSettings } from '../jail-settings.ts';
import { type IpInterface, machineLocal } from '../setup/machine-network.ts';
import { type Finding, findingsOf, installFix, type Subject } from './finding.ts';

const qemu = 'qemu-system-x86_64';

const helpers = [
  { program: 'qemu-img', purpose: 'importing and exporting images', cause: 'no-qemu-img' },
  {
    program: 'qemu-storage-daemon',
    purpose: 'reading and removing snapshots',
    cause: 'no-storage-daemon',
  },
  { program: 'xorriso', purpose: 'cloud-init', cause: 'no-xorriso' },
  { program: 'libzstd.so.1', purpose: 'backups', cause: 'no-zstd' },
] as const;

/** Takes the daemon's verdict if it has one, and otherwise runs the daemon's test. */
export async function checkKvm({ config, status, kernel }: Subject): Promise<Finding> {
  const { ok, warning, failed } = findingsOf('kvm');
  const configured = config?.hypervisor.accelerator ?? 'auto';
  if (config !== null && configured === 'tcg') {
    const fix = `Remove \`hypervisor.accelerator\` from ${config.file} and restart the daemon.`;
    return warning('KVM is turned off; guests are emulated, and many times slower', fix, 'kvm-off');
  }
  const own = status?.hosts.find(({ name }) => name === status.answeredBy)?.capabilities;
  if (configured === 'auto' && own?.accelerator === 'kvm') return ok('The daemon uses KVM');
  let { fallbackReason: reason, kvmDevice } = own ?? {};
  if (reason === undefined) {
    const clock = createClock();
    const result = await probeAccelerator({ qemu, kernel, clock }).finally(() => clock.stop());
    if (result.accelerator === 'kvm') return ok('A test guest booted with KVM');
    ({ reason, kvmDevice } = result);
  }
  return configured === 'kvm'
    ? failed(`The configuration requires KVM: ${reason}`, kvmFix(kvmDevice), 'no-kvm')
    : warning(`Guests are emulated, and many times slower: ${reason}`, kvmFix(kvmDevice), 'no-kvm');
}

function kvmFix(device: ProbeResult['kvmDevice']): string {
  if (device === 'denied') return 'Run as root, or as a member of the group `kvm`.';
  const nested = 'If this machine is a VM, give it nested virtualisation.';
  return device === 'missing'
    ? `Enable VT-x or AMD-V in the firmware, and run \`modprobe kvm_intel\` or \`modprobe kvm_amd\`. ${nested}`
    : `Check QEMU, and \`dmesg\` for errors of KVM. ${nested}`;
}

export async function checkVhost({ status }: Subject): Promise<Finding[]> {
  const own = status?.hosts.find(({ name }) => name === status.answeredBy)?.capabilities;
  if (own?.accelerator !== 'kvm' || (await canUseVhost('kvm'))) return [];
  const text = `${vhostDevice} cannot be opened; guests on a bridge have a slower network`;
  return [
    findingsOf('qemu').warning(
      text,
      'Run `modprobe vhost_net`, and run the daemon as root.',
      'no-vhost',
    ),
  ];
}

/** Only root can ask the kernel. */
export async function checkPacketFilter(): Promise<Finding[]> {
  const problem = process.getuid?.() === 0 ? await packetFilterProblem() : null;
  if (problem === null) return [];
  const text = `VMs with an address filter or a firewall cannot run here: ${problem}`;
  const fix = isInstalled('nft')
    ? 'Boot a kernel with CONFIG_NF_TABLES_BRIDGE, and run the daemon outside a container.'
    : installFix('nft');
  return [findingsOf('bridges').warning(text, fix, 'no-packet-filter')];
}

export async function checkQemu(): Promise<Finding[]> {
  const { warning } = findingsOf('qemu');
  const findings = [await checkEmulator()];
  for (const { program, purpose, cause } of helpers) {
    if (isInstalled(program)) continue;
    const text = `${program} is not installed; it is needed for ${purpose}`;
    findings.push(warning(text, installFix(program), cause));
  }
  return [...findings, ...checkGuard()];
}

/** Guests keep their QEMU through an update, so the installed one says nothing about them. */
export async function checkGuestsQemu({ status }: Subject): Promise<Finding[]> {
  return (status?.warnings ?? [])
    .filter(
      ({ code, subjects }) => code === 'qemu-defect' && subjects?.[0]?.name === status?.answeredBy,
    )
    .map(({ text, fix }) => findingsOf('qemu').warning(text, fix, 'guest-qemu-defects'));
}

/** An installation that ships no guard must be able to build it. */
function checkGuard(): Finding[] {
  try {
    assertInstalled('Building the guard', locate('guard').needs());
    return [];
  } catch (error) {
    if (!(error instanceof HoldfastError)) throw error;
    return [findingsOf('qemu').failed(error.message, error.hint, 'no-guard')];
  }
}

/** Finds nothing if the guard is not built yet, or if this process is not root: the daemon may be. */
export async function checkJail({ config }: Subject): Promise<Finding[]> {
  const { warning } = findingsOf('qemu');
  if (config?.hypervisor.jail === false) {
    const fix = `Remove \`hypervisor.jail\` from ${config.file} and restart the daemon.`;
    return [warning("The jail is turned off; QEMU runs as the daemon's user", fix, 'no-jail')];
  }
  if (process.getuid?.() !== 0) return [];
  const check = async (): Promise<string | null> =>
    jailProblem(join(locate('guard').folder, 'guard'), config === null ? {} : jailSettings(config));
  const problem = await check().catch(() => null);
  if (problem === null) return [];
  const fix =
    'Run the daemon outside a container, or give the container all capabilities and all uids.';
  return [warning(`QEMU runs as root: ${problem}`, fix, 'no-jail')];
}

async function checkEmulator(): Promise<Finding> {
  const { ok, warning, failed } = findingsOf('qemu');
  const fix = installFix(qemu);
  if (!isInstalled(qemu)) return failed(`${qemu} is not installed`, fix, 'no-qemu');
  try {
    const version = /version (\S+)/.exec(await runTool(qemu, ['--version']))?.[1] ?? '';
    const { machineTypes, qemuVersion = '' } = await qemuFeatures(qemu, 'tcg', devNull);
    const [newest] = machineTypes;
    if (newest === undefined)
      return failed(`QEMU ${version} is older than 6.1`, fix, 'qemu-unusable');
    const defects = warnedDefectsOf(qemuVersion);
    if (defects.length > 0) {
      const text = `QEMU ${version} has known defects, which endanger its guests: ${defects.join(', ')}`;
      return warning(text, updateAdvice(qemuVersion), 'qemu-defects');
    }
    return ok(`QEMU ${version}, machine types up to ${newest}`);
  } catch (error) {
    return failed((error as Error).message, fix, 'qemu-unusable');
  }
}

export function checkBridges({ status }: Subject, interfaces: readonly IpInterface[]): Finding[] {
  const { warning } = findingsOf('bridges');
  const bridges = interfaces.filter(
    ({ ifname, linkinfo }) => linkinfo?.info_kind === 'bridge' && !machineLocal.test(ifname),
  );
  const findings = bridges.map((bridge) => judgeBridge(bridge, interfaces));
  const missing = new Map<string, string[]>();
  for (const { name, capabilities } of status?.hosts ?? []) {
    if (name === status?.answeredBy) continue;
    for (const bridge of capabilities?.bridges ?? []) {
      if (machineLocal.test(bridge) || bridges.some(({ ifname }) => ifname === bridge)) continue;
      missing.set(bridge, [...(missing.get(bridge) ?? []), name]);
    }
  }
  const how = "with `holdfast network apply`, or in the host's own network configuration";
  for (const [bridge, hosts] of missing) {
    const text = `${bridge} is on ${hosts.join(', ')} but not here; VMs that use it cannot fail over to this host`;
    findings.push(warning(text, `Create ${bridge} ${how}.`, 'bridge-missing'));
  }
  if (findings.length > 0) return findings;
  return [
    warning(
      'There is no bridge; VMs can have only `--nic user`',
      `Create br0 ${how}.`,
      'no-bridge',
    ),
  ];
}

function judgeBridge(bridge: IpInterface, interfaces: readonly IpInterface[]): Finding {
  const { ok, warning } = findingsOf('bridges');
  const { ifname: name, mtu, flags, linkinfo } = bridge;
  const uplinks = interfaces.filter(
    (one) => one.master === name && one.linkinfo?.info_kind !== 'tun',
  );
  const names = uplinks.map(({ ifname }) => ifname).join(', ');
  if (!flags.includes('UP'))
    return warning(`${name} is down`, `Run \`ip link set ${name} up\`.`, 'bridge-down');
  if (uplinks.length === 0) {
    const fix = 'Connect it to a network card, or use another bridge for VMs.';
    return warning(`${name} has no uplink; its VMs cannot reach other machines`, fix, 'no-uplink');
  }
  if (!uplinks.some((one) => one.flags.includes('LOWER_UP'))) {
    return warning(
      `${name} has no carrier on ${names}`,
      'Check the cable and the switch port.',
      'no-carrier',
    );
  }
  if ((linkinfo?.info_data?.stp_state ?? 0) !== 0) {
    const fix = `Run \`ip link set ${name} type bridge stp_state 0\`, and set \`bridge_stp off\`.`;
    return warning(
      `${name} runs STP, which blocks a restarted VM for up to 30 s`,
      fix,
      'bridge-stp',
    );
  }
  return ok(`${name} with uplink ${names}, MTU ${mtu}`);
}
