// Checks that the machine returns by itself from a hang or a crash, and reacts to a failing drive. The cluster is safe
// without these, so nothing here fails. See docs/operating/host-os.md.

import { arrayDiagnosis } from '../../model/monitoring/redundancy.ts';
import { isDegraded, redundantArrays } from '../upkeep/redundancy.ts';
import { type Finding, findingsOf } from './finding.ts';
import type { SystemFiles } from './system-files.ts';

const manual = 'See "Operating system" in the manual.';
const hookFolder = '/etc/smartmontools/run.d';

export function checkWatchdog(files: SystemFiles): Finding {
  const { ok, skipped, warning } = findingsOf('watchdog');
  const all = files.names('/sys/class/watchdog').map((name) => {
    const read = (file: string) => files.text(`/sys/class/watchdog/${name}/${file}`);
    const identity = read('identity') ?? name;
    const isHardware = identity !== 'Software Watchdog';
    return { name, identity, isHardware, state: read('state'), timeout: read('timeout') };
  });
  const hardware = all.filter(({ isHardware }) => isHardware);
  const active = hardware.find(({ state }) => state === 'active');
  if (active !== undefined)
    return ok(`${active.identity} resets this machine if it hangs for ${active.timeout} s`);
  const [first = all[0]] = hardware;
  const load = `Load the driver of the board's watchdog, if it has one. ${manual}`;
  if (first === undefined) return skipped('This machine has no watchdog', load);
  if (first.state === null) return skipped(`The kernel does not tell if ${first.name} is in use`);
  if (!first.isHardware)
    return warning(
      'There is only the software watchdog, which needs a working kernel',
      load,
      'software-watchdog',
    );
  const device = first.name === 'watchdog0' ? '' : ` and \`WatchdogDevice=/dev/${first.name}\``;
  return warning(
    `${first.identity} is not in use; if this machine hangs, it stays down until somebody resets it`,
    `Set \`RuntimeWatchdogSec=60\`${device} in /etc/systemd/system.conf, and run \`systemctl daemon-reexec\`.`,
    'watchdog-unused',
  );
}

export function checkPanic(files: SystemFiles): Finding {
  const { ok, skipped, warning } = findingsOf('panic');
  const panic = files.text('/proc/sys/kernel/panic');
  const onOops = files.text('/proc/sys/kernel/panic_on_oops');
  if (panic === null || onOops === null) return skipped('/proc/sys/kernel cannot be read');
  const problems = [
    ...(panic === '0' ? [['stays down after a panic', 'kernel.panic = 10']] : []),
    ...(onOops === '0' ? [['runs on after an oops', 'kernel.panic_on_oops = 1']] : []),
  ];
  if (problems.length === 0) return ok('This machine reboots after a kernel panic or oops');
  const lines = problems.map(([, line]) => `\`${line}\``).join(' and ');
  return warning(
    `This machine ${problems.map(([what]) => what).join(', and ')}`,
    `Put ${lines} into /etc/sysctl.d/90-holdfast.conf, and run \`sysctl --system\`.`,
    'no-reboot-on-panic',
  );
}

export function checkSmartd(files: SystemFiles): Finding {
  const { ok, skipped, warning } = findingsOf('smartd');
  if (!files.names('/sys/block').some((name) => /^(sd[a-z]|nvme\d)/.test(name)))
    return skipped('This machine has no SATA, SAS or NVMe drive');
  const text = 'A drive that is about to fail is not drained';
  if (!files.has('/usr/sbin/smartd'))
    return warning(
      `${text}: smartd is not installed`,
      `Install smartmontools. ${manual}`,
      'no-smartd',
    );
  const isHook = (name: string) => files.text(`${hookFolder}/${name}`)?.includes('drain-device');
  const hook = files.names(hookFolder).find(isHook);
  if (hook === undefined)
    return warning(
      `${text}: smartd has no hook`,
      `Link it into ${hookFolder}. ${manual}`,
      'no-smartd-hook',
    );
  if (!/^[^#\n]*smartd-runner/m.test(files.text('/etc/smartd.conf') ?? '')) {
    const fix = 'Add `-m root -M exec /usr/share/smartmontools/smartd-runner` to its lines.';
    return warning(`${text}: /etc/smartd.conf runs no hooks`, fix, 'no-smartd-hook');
  }
  return ok(`${hookFolder}/${hook} drains a drive that smartd reports`);
}

/** Says nothing on a machine that has no redundant md array. */
export async function checkRaid(files: SystemFiles): Promise<Finding[]> {
  const { ok, warning } = findingsOf('raid');
  const arrays = await redundantArrays(files);
  const degraded = arrays.filter(isDegraded);
  if (degraded.length === 0)
    return arrays.length === 0 ? [] : [ok('Each software RAID array has all its drives')];
  return degraded.map((array) => {
    const { state, fix } = arrayDiagnosis(array);
    return warning(`The array /dev/${array.name} ${state}`, `${fix}.`, 'raid-degraded');
  });
}
