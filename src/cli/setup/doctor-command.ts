// `holdfast doctor`: checks this machine, and says what to do about each problem.

import { Command } from '@commander-js/extra-typings';
import type { Finding } from '../../daemon/doctor/finding.ts';
import { AlreadyReported } from '../shell/failure.ts';
import type { Io } from '../shell/io.ts';
import { type Session, withJson } from '../shell/session.ts';
import { counted } from '../shell/texts.ts';
import { findSubject } from './doctor-subject.ts';

export function doctorCommand(given: Session) {
  return new Command('doctor')
    .description('Check that this machine is fit to be a host')
    .option('--dir <dir>', "the host's directory, existing or planned (default: /var/lib/holdfast)")
    .option('--config <file>', "the host's configuration file, instead of --dir")
    .option('--json', 'the same as --output json')
    .note(
      'This checks the daemon, KVM, QEMU, firmware, swtpm, bridges, the devices in pools, file systems, fsync latency, /etc/fstab, encryption, ports, bonds, the watchdog, kernel panics, the smartd hook, software RAID, and the round trips and MTU to the other hosts. It changes nothing, and also works before `cluster init` and while the daemon is down. The exit status is 1 if a check has failed, and 0 if there are only warnings.',
    )
    .examples('holdfast doctor', 'holdfast doctor --json')
    .action(async (options) => {
      const session = withJson(given, options.json);
      const search = findSubject(session, options);
      const { subject, findings: checks } = await session.during('checking the daemon', search);
      // Imported here, because loading QEMU's driver takes time.
      const { checksOf, runCheck } = await import('../../daemon/doctor/doctor.ts');
      for (const check of checksOf(subject)) {
        checks.push(...(await session.during(`checking ${check.title}`, runCheck(check))));
      }
      const ok = checks.every(({ status }) => status !== 'failed');
      const host = subject.config?.name ?? subject.status?.answeredBy ?? null;
      session.print({ host, ok, checks }, () => findingsText(session.io, checks));
      if (!ok) throw new AlreadyReported();
    });
}

const colours = { ok: 'green', warning: 'yellow', failed: 'red', skipped: 'dim' } as const;

function findingsText(io: Io, findings: readonly Finding[]): string {
  const statusWidth = 'warning  '.length;
  const checkWidth = Math.max(...findings.map(({ check }) => check.length)) + 2;
  const lines = findings.flatMap(({ status, check, text, fix }) => [
    `${io.style(colours[status], status.padEnd(statusWidth))}${check.padEnd(checkWidth)}${text}`,
    ...(fix === null ? [] : [`${' '.repeat(statusWidth + checkWidth)}${fix}`]),
  ]);
  const count = (wanted: Finding['status']): number =>
    findings.filter(({ status }) => status === wanted).length;
  const [failed, warnings] = [count('failed'), count('warning')];
  const total =
    failed + warnings === 0
      ? 'No problems found.'
      : `${failed} failed, ${counted(warnings, 'warning')}.`;
  return `${lines.join('\n')}\n\n${total}\n`;
}
