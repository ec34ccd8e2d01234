// Warnings about planned downtime. It is intended, but the cluster should not be left in it.

import type { Warning } from '../../model/warnings.ts';
import type { HostInfo } from '../replies.ts';

export function downtimeWarnings(hosts: readonly HostInfo[], isShutDown: boolean): Warning[] {
  const warnings = hosts.flatMap(hostWarning);
  if (!isShutDown) return warnings;
  const text = 'The cluster is shut down: no VM starts until the hosts have rebooted';
  const fix = 'To start the guests now: `holdfast cluster shutdown --cancel`.';
  return [{ code: 'cluster-shutdown', text, fix }, ...warnings];
}

function hostWarning({ name, maintenance, drain, vms }: HostInfo): Warning[] {
  if (drain === 'shutdown') {
    const fix = 'If it is to stay up, run `holdfast host shutdown --cancel` there.';
    return [{ code: 'host-shutting-down', text: `${name} is shutting down`, fix }];
  }
  if (!maintenance) return [];
  const code = 'host-maintenance';
  if (vms === 0) {
    const fix = `When the work is done: \`holdfast host maintenance off ${name}\`.`;
    return [{ code, text: `${name} is in maintenance`, fix }];
  }
  const text = `${name} is in maintenance, but still runs ${vms} ${vms === 1 ? 'VM' : 'VMs'}`;
  return [{ code, text, fix: `\`holdfast host maintenance status ${name}\` shows why.` }];
}
