// Words for a host whose daemon is silent while its keeper asks the others to wait.

import { namesText } from './names-text.ts';
import { roughDuration } from './rough-duration.ts';

type Grace = { readonly leftMs: number };

/** Such as `the grace ends in 30 s`. */
export function graceEndText({ leftMs }: Grace): string {
  return `the grace ends in ${roughDuration(leftMs)}`;
}

/** For a badge, such as `30 s of grace left`. */
export function graceLeftText({ leftMs }: Grace): string {
  return `${roughDuration(leftMs)} of grace left`;
}

export const silentDaemonText = {
  title: (hosts: readonly string[]): string =>
    hosts.length === 1
      ? `The daemon of ${namesText(hosts)} does not answer, but the host is up`
      : `The daemons of ${namesText(hosts)} do not answer, but the hosts are up`,
  effect: (grace: Grace): string =>
    `The guests there are paused and intact. They go on when the daemon is back. Otherwise ${graceEndText(grace)}, and they are given up.`,
  fix: (hosts: readonly string[]): string =>
    `Start the daemon on ${namesText(hosts)} if nothing else restarts it, and do not reboot the host`,
  noWait: '`holdfast ha grace off` ends the wait.',
};
