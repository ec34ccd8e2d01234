// Warnings about VMs. One failed host degrades hundreds of them, so only the first few of each code are listed.

import type { Waiting } from '../../ha/api.ts';
import { type Warning, type WarningCode, warningCodes } from '../../model/warnings.ts';
import type { VmInfo } from '../vm/info.ts';

export const maxVmsPerCode = 5;

export function vmWarnings(vms: readonly VmInfo[], waiting: readonly Waiting[]): Warning[] {
  const reasons = new Map(waiting.map((one) => [one.vm, one]));
  const all = vms
    .map((vm) => ({
      vm,
      warnings: [
        ...ofError(vm),
        ...ofGuest(vm, reasons.get(vm.id)),
        ...ofService(vm),
        ...ofObjects(vm),
      ],
    }))
    .filter(({ warnings }) => warnings.length > 0)
    .sort((a, b) => mostExposedFirst(a.vm, b.vm))
    .flatMap(({ warnings }) => warnings);
  return warningCodes.flatMap((code) => firstFew(code, all));
}

function mostExposedFirst(a: VmInfo, b: VmInfo): number {
  return a.redundancy.tolerates - b.redundancy.tolerates || (a.name < b.name ? -1 : 1);
}

export function firstFew(
  code: WarningCode,
  all: readonly Warning[],
  list = 'holdfast vm list',
): Warning[] {
  const warnings = all.filter((warning) => warning.code === code);
  if (warnings.length <= maxVmsPerCode + 1) return warnings;
  const text = `The same holds for ${warnings.length - maxVmsPerCode} more VMs`;
  const rest = { code, text, fix: `\`${list}\` shows all of them.` };
  return [...warnings.slice(0, maxVmsPerCode), rest];
}

function ofError({ name, protection }: VmInfo): Warning[] {
  if (protection.status !== 'protected' || protection.error === undefined) return [];
  const text = `VM ${name} is in the error state: ${protection.error}`;
  const fix = `Remove the cause, then \`holdfast vm start ${name}\`; or leave it off: \`holdfast vm stop ${name}\`.`;
  return [{ code: 'vm-error', text, fix }];
}

function ofGuest({ name, power, host }: VmInfo, wait: Waiting | undefined): Warning[] {
  if (wait?.reason === 'disarmed') {
    const fix = `Arm HA with \`holdfast ha arm\`, or start only this VM: \`holdfast vm start ${name}\`.`;
    return [{ code: 'vm-waiting', text: `VM ${name} is down, and HA is disarmed`, fix }];
  }
  if (wait !== undefined) {
    const fix = `\`holdfast vm why ${name}\` says what you can do. To give up its restart: \`holdfast vm stop ${name}\`.`;
    return [{ code: 'vm-waiting', text: `HA cannot restart VM ${name} yet: ${wait.text}`, fix }];
  }
  if (power !== 'paused') return [];
  const fix = `Restore the storage network of ${host}; \`holdfast vm why ${name}\` shows the cause.`;
  return [{ code: 'vm-paused', text: `VM ${name} is paused on ${host}`, fix }];
}

function ofService({ name, service }: VmInfo): Warning[] {
  if (service?.state !== 'failing' && service?.state !== 'unknown') return [];
  const what = service.state === 'failing' ? 'is failing' : 'cannot be checked';
  const text = `The service of VM ${name} ${what}: ${service.problem}`;
  const fix = `\`holdfast vm why ${name}\` says what you can do.`;
  return [{ code: `vm-service-${service.state}`, text, fix }];
}

function ofObjects({ name, spec, redundancy: { state, text } }: VmInfo): Warning[] {
  if (state === 'inaccessible') {
    const fix = `Bring back the missing hosts; \`holdfast vm why ${name}\` says what else you can do.`;
    return [{ code: 'vm-inaccessible', text: `VM ${name} is inaccessible: ${text}`, fix }];
  }
  if (state === 'degraded') {
    const fix = `Bring back what is missing, or wait for the repair: \`holdfast object list --problems\`.`;
    return [{ code: 'vm-degraded', text: `VM ${name} is degraded: ${text}`, fix }];
  }
  // Without HA, a single replica is a choice. With HA, it breaks the promise of a restart.
  if (state !== 'none' || !spec.protected) return [];
  const fix = `Use \`holdfast disk set-policy ${name}/DISK mirror\`, or accept it: \`holdfast vm set ${name} --protected no\`.`;
  return [{ code: 'vm-not-redundant', text: `VM ${name} is not redundant: ${text}`, fix }];
}
