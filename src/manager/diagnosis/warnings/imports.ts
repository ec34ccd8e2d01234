// Warnings about half-imported VMs, which take space until somebody completes or removes them.

import { vmSubject } from '../../../model/facts/subject.ts';
import { type Warning, warning } from '../../../model/warnings.ts';
import type { VmInfo } from '../../services/vm/info.ts';
import { firstFew } from './vms.ts';

const code = 'import-unfinished';

export function importWarnings(vms: readonly VmInfo[]): Warning[] {
  const warnings = vms
    .filter(({ importing }) => importing === 'interrupted')
    .map(({ id, name }) =>
      warning(
        code,
        `VM ${name} is half imported, and takes space`,
        `Run the import of its move file again, or free the space with \`holdfast vm remove ${name} --purge\`.`,
        vmSubject({ vm: id, name }),
      ),
    );
  return firstFew(code, warnings);
}
