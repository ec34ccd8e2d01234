// The steps that `--convert` adds to an import.

import { ApiError } from '../../api/client/client.ts';
import type { GuestConversionResult } from '../../schema/vm/guest-conversion.ts';
import { convertGuest } from '../convert/convert-command.ts';
import type { ImportPlan } from '../images/import.ts';
import { UsageError } from '../shell/failure.ts';
import type { Session } from '../shell/session.ts';

/** Refuses before anything is copied. */
export function assertConvertiblePlan({ body: { name, disks } }: ImportPlan): void {
  const index = disks.findIndex((disk) => 'path' in disk || 'image' in disk);
  if (index < 0) return;
  throw new UsageError(
    `VM ${name}: --convert would change disk${index} of the old VM.`,
    'Leave out --adopt and the mappings to `ceph:` to copy the disks.',
  );
}

/** The copy may have taken hours, so the VM is kept if its conversion fails. */
export async function convertImported(
  session: Session,
  { id, name }: { readonly id: string; readonly name: string },
): Promise<GuestConversionResult> {
  try {
    return await convertGuest(session, id);
  } catch (error) {
    if (!(error instanceof ApiError)) throw error;
    const kept = `VM ${name} was imported, and is kept. To try again, run \`holdfast vm convert ${name}\`.`;
    throw new ApiError({ ...error.reply, todo: `${error.hint} ${kept}`.trim() });
  }
}
