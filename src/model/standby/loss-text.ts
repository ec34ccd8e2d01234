// What a promotion loses, in the words of the command line and the web UI.

import { roughDuration } from '../text/rough-duration.ts';
import type { MissingStandby } from './standby.ts';

export function lossText(lossMs: number | null): string {
  if (lossMs === null) return "the other copy's writes";
  return lossMs === 0 ? 'nothing' : `up to about ${roughDuration(lossMs)} of writes`;
}

export const forcedWarning =
  'Make sure that the other cluster is down or cut off from its clients. Otherwise a VM runs twice, and the two copies diverge.';

export function missingText({ name, reason }: MissingStandby): string {
  return `${name} has no standby VM here, and is left behind. ${reason}.`;
}
