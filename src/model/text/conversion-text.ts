// Words for the conversion of disks to format 2, shared by the CLI and the web UI.

import { roundSize } from '../quantities.ts';
import { counted } from './counted.ts';

type Progress = Readonly<
  Record<'disksConverted' | 'disksLeft' | 'bytesConverted' | 'bytesLeft', number>
>;

/** "3 of 5 disks converted, 40 GiB of 100 GiB left" */
export function conversionText(progress: Progress): string {
  const { disksConverted, disksLeft, bytesConverted, bytesLeft } = progress;
  if (disksLeft === 0) return 'complete';
  const disks = `${disksConverted} of ${counted(disksConverted + disksLeft, 'disk')}`;
  return `${disks} converted, ${roundSize(bytesLeft)} of ${roundSize(bytesConverted + bytesLeft)} left`;
}
