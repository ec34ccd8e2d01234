// Examines whether this machine is fit to be a host. The checks change nothing, and need neither a configuration nor a
// daemon; with those they say more.

import { type Member, openMembers } from '../../platform/net/members.ts';
import { statePaths } from '../config.ts';
import { readMachineNetwork } from '../setup/machine-network.ts';
import { checkCeph } from './ceph-checks.ts';
import { type CheckName, type Finding, findingsOf, installFix, type Subject } from './finding.ts';
import { checkFirmware } from './firmware-checks.ts';
import { checkBridges, checkJail, checkKvm, checkQemu } from './guest-checks.ts';
import { checkMtu, checkPorts, checkRoundTrips } from './network-checks.ts';
import { checkStorage } from './storage-checks.ts';

type Check = () => Promise<Finding[]>;

/** Runs one check after the other, so that none disturbs the times that another measures. */
export async function examine(subject: Subject): Promise<Finding[]> {
  const { config } = subject;
  const machine = () =>
    readMachineNetwork().catch((error: Error) => {
      throw new CannotCheck(error.message, installFix('ip'));
    });
  const forGuests = (name: CheckName, check: Check): [CheckName, Check] => {
    const isNeeded =
      config === null || (config.kind === 'full' && config.hypervisor.driver === 'qemu');
    return [
      name,
      isNeeded ? check : async () => [findingsOf(name).skipped('This host runs no QEMU guests')],
    ];
  };
  const withPeers = (
    name: CheckName,
    check: (peers: readonly Member[]) => Promise<Finding[]>,
  ): [CheckName, Check] => [
    name,
    async () => {
      const peers = await peersOf(subject);
      return peers.length > 0 ? check(peers) : [findingsOf(name).skipped('No other host is known')];
    },
  ];
  const checks: [CheckName, Check][] = [
    forGuests('kvm', () => checkKvm(subject)),
    forGuests('qemu', async () => [
      ...(await checkQemu()),
      ...checkFirmware(),
      ...(await checkJail(subject)),
    ]),
    forGuests('bridges', async () => checkBridges(subject, (await machine()).interfaces)),
    ['file-system', () => checkStorage(subject)],
    [
      'ports',
      async () =>
        subject.isUnknown
          ? [
              findingsOf('ports').skipped(
                "The host's addresses are unknown without its configuration",
              ),
            ]
          : checkPorts(subject, await machine()),
    ],
    withPeers('round-trip', checkRoundTrips),
    withPeers('mtu', async (peers) => checkMtu(subject, peers, await machine())),
    ['ceph', () => checkCeph(subject)],
  ];
  const findings: Finding[] = [];
  for (const [name, check] of checks) {
    findings.push(...(await check().catch((error: Error) => [cannotCheck(name, error)])));
  }
  return findings;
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

function cannotCheck(name: CheckName, error: Error): Finding {
  const fix = error instanceof CannotCheck ? error.fix : 'Correct that, and run the command again.';
  return findingsOf(name).failed(`Cannot check this: ${error.message}`, fix);
}
