// The drives and the repair of a device in a few words, for the CLI and the web UI.

import { roundSize } from '../quantities.ts';
import { counted } from '../text/counted.ts';
import { roughDuration } from '../text/rough-duration.ts';
import type { Drive } from './host-system.ts';

interface Copying {
  readonly bytesDone: number;
  readonly bytesLeft: number;
  readonly secondsLeft?: number | null;
}

/** The kernel's name of a drive that is not in use may belong to another by now, so it is left out. */
export function driveText({ name, model, serial }: Drive, isInUse: boolean): string {
  const text = `${model ?? 'unknown model'}, ${serial === null ? 'no serial number' : `serial number ${serial}`}`;
  return isInUse ? `${text} (${name})` : text;
}

/** Such as `rebuilding 3 replicas here; 2 replicas wait for repair`. */
export function repairText(repair: Record<'incoming' | 'outgoing' | 'waiting', number>): string {
  const { incoming, outgoing, waiting } = repair;
  return [
    incoming > 0 && `rebuilding ${counted(incoming, 'replica')} here`,
    outgoing > 0 && `copying ${counted(outgoing, 'replica')} from here`,
    waiting > 0 && `${counted(waiting, 'replica')} ${waiting === 1 ? 'waits' : 'wait'} for repair`,
  ]
    .filter(Boolean)
    .join('; ');
}

export const repairRoles = {
  incoming: 'being rebuilt here',
  outgoing: 'being copied from here',
  waiting: 'waits for repair',
} as const;

/** Such as `40%, 6 GiB left, about 3 min`; null if nothing has been measured. */
export function copyProgressText({ bytesDone, bytesLeft, secondsLeft }: Copying): string | null {
  if (bytesLeft === 0) return null;
  const percent = Math.floor((100 * bytesDone) / (bytesDone + bytesLeft));
  const time = secondsLeft == null ? '' : `, about ${roughDuration(1000 * secondsLeft)}`;
  return `${percent}%, ${roundSize(bytesLeft)} left${time}`;
}
