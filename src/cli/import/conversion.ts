// The steps that `--convert` adds to an import.

import { ApiError } from '../../api/client/client.ts';
import { assertStaticIp } from '../../model/snapshots/guest-conversion.ts';
import { ipText } from '../../model/vm/cloud-init.ts';
import type { GuestConversionResult } from '../../schema/vm/guest-conversion.ts';
import { convertGuest, type StaticIpFlag } from '../convert/convert-command.ts';
import type { ImportPlan } from '../images/import.ts';
import { UsageError } from '../shell/failure.ts';
import type { Session } from '../shell/session.ts';

/** Refuses before anything is copied. */
export function assertConvertiblePlan(
  { body: { name, disks, nics = [] } }: ImportPlan,
  staticIp: StaticIpFlag,
): void {
  assertStaticIp(
    name,
    nics.map((_, at) => `nic${at}`),
    staticIp,
  );
  const index = disks.findIndex((disk) => 'path' in disk || 'image' in disk);
  if (index < 0) return;
  throw new UsageError(
    `VM ${name}: --convert would change disk${index} of the old VM.`,
    'Leave out --adopt and the mappings to `ceph:` to copy the disks.',
  );
}

export function convertCommand(name: string, staticIp: StaticIpFlag = {}): string {
  const options = Object.entries(staticIp).map(
    ([card, it]) => ` --static-ip ${card},${ipText(it)}`,
  );
  return `holdfast vm convert ${name}${options.join('')}`;
}

/** The copy may have taken hours, so the VM is kept if its conversion fails. */
export async function convertImported(
  session: Session,
  { id, name }: { readonly id: string; readonly name: string },
  staticIp: StaticIpFlag,
): Promise<GuestConversionResult> {
  try {
    return await convertGuest(session, id, staticIp);
  } catch (error) {
    if (!(error instanceof ApiError)) throw error;
    const kept = `VM ${name} was imported, and is kept. To try again, run \`${convertCommand(name, staticIp)}\`.`;
    throw new ApiError({ ...error.reply, todo: `${error.hint} ${kept}`.trim() });
  }
}
