// Examines whether this machine is fit to be a host. The checks change nothing, and need neither a configuration nor a
// daemon; with those they say more.

import { type Member, openMembers } from '../../platform/net/members.ts';
import { within } from '../../platform/time-limit.ts';
import { statePaths } from '../config.ts';
import { readMachineNetwork } from '../setup/machine-network.ts';
import { checkBonds } from './bond-checks.ts';
import { checkBridgedTraffic } from './bridged-traffic-checks.ts';
import { checkCeph } from './ceph-checks.ts';
import { checkCgroups } from './cgroup-checks.ts';
import { checkClock } from './clock-checks.ts';
import { checkEncryption } from './encryption-checks.ts';
import { type CheckName, type Finding, findingsOf, installFix, type Subject } from './finding.ts';
import { checkFirmware, checkTpm } from './firmware-checks.ts';
import {
  checkBridges,
  checkGuestsQemu,
  checkJail,
  checkKvm,
  checkPacketFilter,
  checkQemu,
  checkVhost,
} from './guest-checks.ts';
import { checkMtu, checkNetworkFiles, checkPorts, checkRoundTrips } from './network-checks.ts';
import { checkPassthrough } from './passthrough-checks.ts';
import { checkFstab, checkStorage } from './storage-checks.ts';
import { checkPanic, checkRaid, checkSmartd, checkWatchdog } from './system-checks.ts';
import { SystemFiles } from './system-files.ts';

export interface Check {
  readonly name: CheckName;
  /** Completes "checking ...". */
  readonly title: string;
  readonly limitMs?: number;
  readonly run: () => Promise<Finding | Finding[]>;
}

const defaultLimitMs = 60_000;
/** Longer than the two test guests may take to boot. */
const kvmLimitMs = 150_000;

const machine = () =>
  readMachineNetwork().catch((error: Error) => {
    throw new CannotCheck(error.message, installFix('ip'));
  });

const skip = async (name: CheckName, why: string) => findingsOf(name).skipped(why);

function guestChecks(subject: Subject): Check[] {
  const { config } = subject;
  if (config !== null && (config.kind !== 'full' || config.hypervisor.driver !== 'qemu')) {
    const why = 'This host runs no QEMU guests';
    const names = ['kvm', 'qemu', 'bridges'] as const;
    return names.map((name) => ({ name, title: name, run: () => skip(name, why) }));
  }
  const bridges = async () => checkBridges(subject, (await machine()).interfaces);
  return [
    { name: 'kvm', title: 'KVM', limitMs: kvmLimitMs, run: () => checkKvm(subject) },
    { name: 'qemu', title: 'QEMU', run: checkQemu },
    { name: 'qemu', title: "the guests' QEMU", run: () => checkGuestsQemu(subject) },
    { name: 'qemu', title: 'vhost-net', run: () => checkVhost(subject) },
    { name: 'qemu', title: 'the firmware', run: checkFirmware },
    { name: 'qemu', title: 'swtpm', run: () => checkTpm(subject) },
    { name: 'qemu', title: 'the jail', run: () => checkJail(subject) },
    { name: 'qemu', title: 'the cgroups', run: () => checkCgroups(subject) },
    { name: 'bridges', title: 'the bridges', run: bridges },
    {
      name: 'bridges',
      title: 'the traffic on the bridges',
      run: () => checkBridgedTraffic(subject),
    },
    { name: 'bridges', title: 'the packet filter', run: checkPacketFilter },
    {
      name: 'passthrough',
      title: 'the device pools',
      run: async () => checkPassthrough(subject, new SystemFiles()),
    },
  ];
}

function systemChecks(subject: Subject): Check[] {
  const files = new SystemFiles();
  const bonds = async () => checkBonds(subject, await machine(), files);
  return [
    { name: 'bridges', title: "the network's files", run: () => checkNetworkFiles() },
    { name: 'bonds', title: 'the bonds', run: bonds },
    { name: 'watchdog', title: 'the watchdog', run: async () => checkWatchdog(files) },
    { name: 'panic', title: 'the reboot after a panic', run: async () => checkPanic(files) },
    { name: 'smartd', title: 'the smartd hook', run: async () => checkSmartd(files) },
    { name: 'raid', title: 'the software RAID', run: async () => checkRaid(files) },
  ];
}

/** Run one after the other, so that none disturbs the times that another measures. */
export function checksOf(subject: Subject): Check[] {
  const withPeers =
    (name: CheckName, check: (peers: readonly Member[]) => Promise<Finding[]>) => async () => {
      const peers = await peersOf(subject);
      return peers.length > 0 ? check(peers) : skip(name, 'No other host is known');
    };
  const ports = async () =>
    subject.isUnknown
      ? skip('ports', "The host's addresses are unknown without its configuration")
      : checkPorts(subject, await machine());
  const mtu = withPeers('mtu', async (peers) => checkMtu(subject, peers, await machine()));
  return [
    ...guestChecks(subject),
    { name: 'file-system', title: 'the file systems', run: () => checkStorage(subject) },
    { name: 'fstab', title: '/etc/fstab', run: () => checkFstab(subject) },
    { name: 'encryption', title: 'the encryption', run: () => checkEncryption(subject) },
    { name: 'ports', title: 'the ports', run: ports },
    {
      name: 'round-trip',
      title: 'the round trips',
      run: withPeers('round-trip', (peers) => checkRoundTrips(peers, subject.config?.kind)),
    },
    { name: 'mtu', title: 'the MTU', run: mtu },
    { name: 'clock', title: 'the clock', run: () => checkClock(subject) },
    ...systemChecks(subject),
    { name: 'ceph', title: 'Ceph', run: () => checkCeph(subject) },
  ];
}

/** A check that throws or hangs becomes a finding. */
export async function runCheck({
  name,
  title,
  limitMs = defaultLimitMs,
  run,
}: Check): Promise<Finding[]> {
  const late = new CannotCheck(
    `no result within ${limitMs / 1000} s`,
    'Look for load with `uptime` and for hung devices with `dmesg`, and run the command again.',
  );
  const found = await within(limitMs, run(), late).catch((error: Error) => {
    const fix =
      error instanceof CannotCheck ? error.fix : 'Correct that, and run the command again.';
    return findingsOf(name).failed(`Cannot check ${title}: ${error.message}`, fix, 'check-failed');
  });
  return [found].flat();
}

async function peersOf({ config }: Subject): Promise<Member[]> {
  if (config === null) return [];
  const members = await openMembers(statePaths(config.dataDir).members);
  return members.list().filter(({ name }) => name !== config.name);
}

class CannotCheck extends Error {
  readonly fix: string;
  constructor(message: string, fix: string) {
    super(message);
    this.fix = fix;
  }
}
