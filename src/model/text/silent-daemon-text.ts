// Words for a host whose daemon is silent while its keeper asks the others to wait.

import { namesText } from './names-text.ts';

export const silentDaemonText = {
  title: (hosts: readonly string[]): string =>
    hosts.length === 1
      ? `The daemon of ${namesText(hosts)} does not answer, but the host is up`
      : `The daemons of ${namesText(hosts)} do not answer, but the hosts are up`,
  effect:
    'The guests there are paused and intact. They go on when the daemon is back, and are given up when the grace ends.',
  fix: (hosts: readonly string[]): string =>
    `Start the daemon on ${namesText(hosts)} if nothing else restarts it, and do not reboot the host`,
  noWait: '`holdfast ha grace off` ends the wait.',
};
