// A cluster or a host beyond the sizes that Holdfast is designed for. Nothing is refused for that, least of all a failover.

import { action, advise } from './facts/action.ts';
import { hostSubject } from './facts/subject.ts';
import { limits } from './limits.ts';
import { type Warning, warning } from './warnings.ts';

const risk = 'A reaction to a failure may then take so long that guests are paused';
const count = (number: number): string => number.toLocaleString('en-US');

/** Null: the cluster may have so many VMs. */
export function tooManyVmsText(vms: number): string | null {
  if (vms <= limits.maxVms) return null;
  return `The cluster has more than the ${count(limits.maxVms)} VMs that Holdfast is designed for`;
}

/** `hosts` does not count witnesses. */
export function sizeWarnings(
  hosts: number,
  vms: readonly { readonly host: string | null }[],
): Warning[] {
  const warnings: Warning[] = [];
  if (hosts > limits.maxHosts) {
    const text = `The cluster has ${hosts} hosts, and Holdfast is designed for ${limits.maxHosts}`;
    warnings.push(warning('beyond-size', [text, risk], 'Move some hosts to a second cluster.'));
  }
  const tooMany = tooManyVmsText(vms.length);
  if (tooMany !== null) {
    const fix = `Remove ${count(vms.length - limits.maxVms)} of them, or move them to a second cluster.`;
    warnings.push(warning('beyond-size', [tooMany, risk], fix));
  }
  const guests = new Map<string, number>();
  for (const { host } of vms) if (host !== null) guests.set(host, (guests.get(host) ?? 0) + 1);
  for (const [host, running] of [...guests].filter(([, one]) => one > limits.maxVmsOfHost)) {
    const text = `Host ${host} runs ${count(running)} VMs, and Holdfast is designed for ${limits.maxVmsOfHost}`;
    const migrate = action('POST /v1/vms/:vm/migrate', { vm: undefined });
    const fix = advise`Move some to other hosts with ${migrate}, or add a host.`;
    warnings.push(warning('beyond-size', [text, risk], fix, hostSubject(host)));
  }
  return warnings;
}
