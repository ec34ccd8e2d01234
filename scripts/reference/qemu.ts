// docs/reference/qemu.md.

import { defectsOf, qemuDefects } from '../../src/model/qemu/defects.ts';
import { capitalised } from '../../src/model/text/state-words.ts';
import { code, page, table } from './markdown.ts';

/** `make test-qemu` runs on these. */
const tested = [
  ['Debian 12', '7.2.22'],
  ["Debian 12's backports", '10.0.2'],
  ['Debian 13', '10.0.13'],
] as const;

export function qemuPage(): string {
  const defects = Object.entries(qemuDefects).map(([id, defect]) => [
    code(id) + (defect.isWarned ? ' (warning)' : ''),
    `${capitalised(defect.effect)}.`,
    defect.since,
    defect.fixedIn.join(', ') || 'not yet',
    defect.remedy ?? '-',
    defect.fix ?? '-',
  ]);
  const packages = tested.map(([source, version]) => [
    source,
    version,
    defectsOf(version).map(code).join(', '),
  ]);
  return page('QEMU versions', 'src/model/qemu/defects.ts', [
    `Holdfast runs on QEMU 6.1 or later, and is tested on these versions:`,
    table(['package of', 'QEMU', 'its known defects'], packages),
    `A guest keeps its QEMU binary through an update of the host, and gets the new one when it migrates or starts again.
\`holdfast vm show\` names a guest's version, and Holdfast goes by that. \`holdfast cluster status\` and \`holdfast doctor\`
name the guests whose QEMU has a defect that is marked "warning" below, and the migration that ends the warning.`,
    `If QEMU was updated while a guest ran, migrate or reboot that VM before you give it its first Ceph disk.`,
    '## Known defects',
    `These lose data, or crash or hang a guest, in the parts of QEMU that Holdfast uses. A version has a defect from "since" until
the fix in its own series. A series that is not listed has no fix, unless it is later than all that are. 6.1.0 stands for
"older, or unknown". The last column is QEMU's commit with the fix.`,
    table(['defect', 'what QEMU does', 'since', 'fixed in', 'what Holdfast does', 'fix'], defects),
    `A defect without a remedy lies in an outdated release, or is a narrow race that only further pauses of the guest could avoid. It
crashes or hangs QEMU, and HA then restarts the VM. Only \`ide-reset\` can also damage data.`,
    '## Limits',
    `- Holdfast goes by QEMU's own version number. A distribution that has backported a fix still gets the remedy and the warning.
  A release candidate, or a QEMU that names no version, gets every remedy.
- A guest that has booted with TRIM on a SATA disk keeps it until its next start, also after a migration.
- The table comes from QEMU's source, the lists of its stable releases and Debian's changelogs. It lacks the open reports
  in QEMU's tracker, and is least complete for the series 8 and 9. Only \`mirror-scan\` and \`mirror-exit\` were reproduced.`,
  ]);
}
