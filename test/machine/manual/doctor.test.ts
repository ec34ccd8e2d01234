// The examples of `holdfast doctor`. Its checks of the operating system read a machine that is made of files, and its
// other checks, whose results depend on the machine that runs the test, are skipped.

import { it, vi } from 'vitest';
import { findingsOf } from '../../../src/daemon/doctor/finding.ts';
import { examplesOf } from '../../support/manual-examples.ts';
import { runCaptured, testFolder } from '../cli/run-cli.ts';

vi.mock('../../../src/daemon/doctor/system-files.ts', () => {
  const files = {
    '/sys/class/watchdog/watchdog0/identity': 'iTCO_wdt',
    '/sys/class/watchdog/watchdog0/state': 'active',
    '/sys/class/watchdog/watchdog0/timeout': '60',
    '/proc/sys/kernel/panic': '10',
    '/proc/sys/kernel/panic_on_oops': '1',
    '/sys/block/nvme0n1': '',
    '/usr/sbin/smartd': '',
    '/etc/smartmontools/run.d/50holdfast': 'holdfast host drain-device',
    '/etc/smartd.conf': 'DEVICESCAN -M exec /usr/share/smartmontools/smartd-runner',
  };
  return {
    SystemFiles: class {
      has = (path: string) => path in files;
      text = (path: string) => files[path] ?? null;
      names = (folder: string) =>
        Object.keys(files)
          .filter((path) => path.startsWith(`${folder}/`))
          .map((path) => path.slice(folder.length + 1).split('/')[0]);
    },
  };
});

vi.mock(import('../../../src/daemon/doctor/doctor.ts'), async (original) => {
  const doctor = await original();
  return {
    ...doctor,
    runCheck: async (check) =>
      ['watchdog', 'panic', 'smartd'].includes(check.name)
        ? doctor.runCheck(check)
        : [findingsOf(check.name).skipped('Not run')],
  };
});

function doctorExamples(page: string) {
  const dir = testFolder();
  async function run(args: string[]) {
    // Standard error has only progress, and does not go into the examples' pipes.
    const { status, out } = await runCaptured([...args, '--dir', dir]);
    return { status, printed: out };
  }
  return examplesOf(page, run, { paths: { '/var/lib/holdfast': dir } });
}

it('operating/install.md', () => doctorExamples('operating/install.md').rest());

it('operating/host-os.md', () => doctorExamples('operating/host-os.md').rest());
