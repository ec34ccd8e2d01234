// The time that emptying a host takes, in the words that the command line and the web UI share.

import { roundSize } from '../quantities.ts';

/** How long the shutdown of a host migrates its guests by default. */
export const shutdownMigrateMs = 300_000;
/** How long a reboot does so while they make progress. holdfast-shutdown.service passes it as `--max-timeout`. */
const rebootMigrateMs = 1_200_000;

interface Estimate {
  readonly bytes: number;
  readonly bytesPerSecond: number;
  readonly isMeasured: boolean;
  readonly durationMs: number;
}

interface Restart {
  readonly name: string;
  readonly reason: string;
  readonly to: string | null;
  readonly without?: readonly string[];
}

function roundTime(ms: number): string {
  return ms < 120_000 ? `${Math.ceil(ms / 1000)} s` : `${Math.ceil(ms / 60_000)} min`;
}

/** `stuck`: the VMs that the estimate leaves out. */
export function estimateText(host: string, estimate: Estimate, stuck?: readonly unknown[]): string {
  const { bytes, bytesPerSecond, isMeasured, durationMs } = estimate;
  const rate = `${isMeasured ? '' : 'an assumed '}${roundSize(bytesPerSecond)}/s`;
  const what = stuck === undefined ? `Emptying ${host}` : `Migrating the other VMs of ${host}`;
  return `${what} takes about ${roundTime(durationMs)} (${roundSize(bytes)} of memory at ${rate}).`;
}

/** `place` is a host, or such as `site east`. */
export function stuckText(place: string, vm: Pick<Restart, 'name' | 'reason'>): string {
  return `VM ${vm.name} cannot leave ${place}: ${vm.reason}.`;
}

/** What becomes of a VM with a PCI or USB device when its host is emptied. */
export function restartText(host: string, { name, reason, to, without }: Restart): string {
  const lack = without ? `, without its optional device of pool ${without.join(' and ')}` : '';
  const then =
    to === null
      ? `stays off until ${host} is back, because no other host can run it now`
      : `starts again on ${to}${lack}`;
  return `VM ${name} cannot migrate: ${reason}. It is shut down, and ${then}.`;
}

/** Without `timeoutMs`, it describes holdfast-shutdown.service. */
export function lateShutdownText(timeoutMs?: number): string {
  const ofReboot = timeoutMs === undefined ? ` A reboot allows ${roundTime(rebootMigrateMs)}.` : '';
  return `A shutdown migrates for only ${roundTime(timeoutMs ?? shutdownMigrateMs)}, and then shuts the remaining guests down.${ofReboot}`;
}
