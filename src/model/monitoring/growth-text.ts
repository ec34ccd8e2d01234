// The growth of used space, as the command line and the web UI show it.

import { roundSize } from '../quantities.ts';

/** Such as `+1.5 GiB`. */
export function growthText(bytes: number): string {
  return `${bytes > 0 ? '+' : bytes < 0 ? '-' : ''}${roundSize(Math.abs(bytes))}`;
}
