// Warnings about forgotten snapshots, which take more and more space.

import { action } from '../../../model/facts/action.ts';
import { byCommand, run } from '../../../model/facts/advice.ts';
import { vmSubject } from '../../../model/facts/subject.ts';
import { snapshotWarningMs } from '../../../model/settings/settings.ts';
import { counted } from '../../../model/text/counted.ts';
import { roughDuration } from '../../../model/text/rough-duration.ts';
import { type Warning, warning } from '../../../model/warnings.ts';
import type { HostContext } from '../../context/host.ts';
import { isForgotten } from '../../data/snapshots/listing.ts';
import type { VmInfo } from '../../services/vm/info.ts';
import { firstFew } from './vms.ts';

const code = 'snapshot-old';

/** One for each VM, about its oldest such snapshot. */
export function snapshotWarnings(context: HostContext, vms: readonly VmInfo[]): Warning[] {
  if (snapshotWarningMs(context.settings) === 0) return [];
  const warnings = vms.flatMap(({ id, name: vm, spec }) => {
    const [first, ...others] = spec.snapshots?.filter((it) => isForgotten(context, id, it)) ?? [];
    if (first === undefined) return [];
    const { name: snapshot, createdAtMs, expiry } = first;
    const state =
      expiry === undefined
        ? `is ${roughDuration(context.clock.wallTime() - createdAtMs)} old, and has no expiry`
        : 'has expired, but could not be removed';
    const text = [
      `Snapshot ${snapshot} of VM ${vm} ${state}`,
      ...(others.length === 0 ? [] : [`The VM has ${counted(others.length, 'more old snapshot')}`]),
    ];
    const advice = [
      run('Remove it', 'DELETE /v1/vms/:vm/snapshots/:snapshot', { vm, snapshot }),
      byCommand('Or say how long it is needed', `snapshot set ${vm} ${snapshot} --expires 30d`),
    ];
    const effect = 'It takes more space as the guest writes.';
    return warning(code, text, { effect, advice }, vmSubject({ vm: id, name: vm }));
  });
  return firstFew(code, warnings, action('GET /v1/snapshots'));
}
