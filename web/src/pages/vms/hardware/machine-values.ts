// Between the API and the form of a VM's firmware, machine settings, service checks, tags and description.

import { checkDefaults } from '../../../../../src/model/vm/service-checks.ts';
import type { VmReply } from '../../../../../src/schema/vm/vm.ts';
import type { VmChangeBody } from '../../../../../src/schema/vm/vm-change.ts';

type Spec = Partial<VmReply['spec']>;

export interface Machine {
  readonly os: NonNullable<Spec['os']>;
  readonly firmware: 'bios' | 'uefi';
  readonly secureBoot: boolean;
  readonly tpm: boolean;
  readonly cpuModel: string;
  readonly cpuFlags: string;
  readonly sockets: string;
  readonly cores: string;
  readonly threads: string;
  readonly maxCpus: string;
  readonly maxMemoryMiB: string;
  readonly balloon: boolean;
  readonly watchdog: boolean;
  readonly freeze: boolean;
  /** One on each line. */
  readonly checks: string;
  readonly checkIntervalSeconds: string;
  readonly checkGraceSeconds: string;
  readonly whenFailing: NonNullable<Spec['whenFailing']>;
  readonly project: string;
  readonly tags: string;
  readonly description: string;
}

const MiB = 2 ** 20;

export const systemNames = { linux: 'Linux', windows: 'Windows', other: 'Other' } as const;

export function machineOf(spec: Spec): Machine {
  const { os = 'linux', firmware = 'bios', topology, tags = [], description = '' } = spec;
  const { secureBoot = false, tpm = false, balloon = false, watchdog = false } = spec;
  return {
    os,
    firmware,
    secureBoot,
    tpm,
    balloon,
    watchdog,
    description,
    freeze: spec.freeze ?? true,
    // An existing VM without recorded hardware has the host's processor.
    cpuModel: spec.hardware?.cpuModel ?? (spec.name === undefined ? 'auto' : 'host'),
    cpuFlags: spec.hardware?.cpuFlags?.join(', ') ?? '',
    sockets: `${topology?.sockets ?? ''}`,
    cores: `${topology?.cores ?? ''}`,
    threads: `${topology?.threads ?? ''}`,
    maxCpus: `${spec.maxCpus ?? ''}`,
    maxMemoryMiB: spec.maxMemoryBytes === undefined ? '' : `${spec.maxMemoryBytes / MiB}`,
    project: spec.project ?? '',
    tags: tags.join(', '),
    checks: spec.checks?.join('\n') ?? '',
    checkIntervalSeconds: `${(spec.checkIntervalMs ?? checkDefaults.checkIntervalMs) / 1000}`,
    checkGraceSeconds: `${(spec.checkGraceMs ?? checkDefaults.checkGraceMs) / 1000}`,
    whenFailing: spec.whenFailing ?? checkDefaults.whenFailing,
  };
}

function topologyOf({ sockets, cores, threads }: Machine) {
  if (sockets + cores + threads === '') return null;
  return {
    sockets: Number(sockets || 1),
    cores: Number(cores || 1),
    threads: Number(threads || 1),
  };
}

/** The number of vCPUs that the topology makes; null without one. */
export function cpusOf(form: Machine): number | null {
  const topology = topologyOf(form);
  return topology && topology.sockets * topology.cores * topology.threads;
}

function valuesOf(form: Machine) {
  const { os, firmware, tpm, balloon, watchdog, description } = form;
  return {
    os,
    firmware,
    tpm,
    balloon,
    watchdog,
    description,
    project: form.project || null,
    freeze: form.freeze,
    checks: form.checks.split('\n').flatMap((line) => line.trim() || []),
    checkIntervalMs:
      Math.round(Number(form.checkIntervalSeconds) * 1000) || checkDefaults.checkIntervalMs,
    checkGraceMs: Math.round(Number(form.checkGraceSeconds) * 1000) || checkDefaults.checkGraceMs,
    whenFailing: form.whenFailing,
    secureBoot: form.secureBoot && firmware === 'uefi',
    topology: topologyOf(form),
    maxCpus: Number(form.maxCpus) || null,
    maxMemoryBytes: Number(form.maxMemoryMiB) * MiB || null,
    cpuModel: form.cpuModel,
    cpuFlags: [...new Set(form.cpuFlags.match(/[^\s,]+/g))],
    tags: [...new Set(form.tags.match(/[^\s,]+/g))],
  };
}

/** Only what differs from `spec`: the API refuses even an unchanged firmware while the VM runs. */
export function machineChanges(spec: Spec, form: Machine): Pick<VmChangeBody, keyof Values> {
  const old = valuesOf(machineOf(spec));
  const changed = Object.entries(valuesOf(form)).filter(
    ([key, value]) => JSON.stringify(value) !== JSON.stringify(old[key as keyof Values]),
  );
  return Object.fromEntries(changed);
}

type Values = ReturnType<typeof valuesOf>;

/** Leaves out the defaults, so that a cluster in the middle of an upgrade accepts a plain VM. */
export function machineRequest(form: Machine) {
  const { project, topology, maxCpus, maxMemoryBytes, ...rest } = machineChanges({}, form);
  return {
    ...rest,
    ...(project ? { project } : {}),
    ...(topology ? { topology } : {}),
    ...(maxCpus ? { maxCpus } : {}),
    ...(maxMemoryBytes ? { maxMemoryBytes } : {}),
  };
}

/** The UEFI variables hold the keys of secure boot, so it changes only with them. */
export function replacesVariables(spec: Spec, form: Machine): boolean {
  const hasVariables = spec.disks?.some(({ name }) => name === 'efivars') === true;
  return hasVariables && machineChanges(spec, form).secureBoot !== undefined;
}

export function firmwareText({
  firmware,
  secureBoot,
}: {
  firmware?: string;
  secureBoot?: boolean;
}): string {
  if (firmware !== 'uefi') return 'BIOS';
  return secureBoot ? 'UEFI with secure boot' : 'UEFI';
}
