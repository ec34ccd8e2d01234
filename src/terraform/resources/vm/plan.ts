// Checks and completes the plan for a VM. No change replaces a VM or a disk: what cannot be done in place is an error.

import { formatSize } from '../../../model/quantities.ts';
import { cpusOf } from '../../../model/vm/machine-settings.ts';
import type { Problem } from '../../../schema/problems.ts';
import { VmRequestSchema } from '../../../schema/vm/vm-request.ts';
import type { Diagnostics } from '../../diagnostics.ts';
import { snakeCase } from '../../schema/attributes.ts';
import {
  hasUnknown,
  isUnknownLabel,
  mapItems,
  unknownValue,
  type Values,
  valueAt,
} from '../../schema/values.ts';
import { type Change, changedKeys, requestCheck } from '../resource.ts';
import { disksOf, requestOf } from './definition.ts';

const check = requestCheck(VmRequestSchema);

export function vmProblems(config: Values): Problem[] {
  const { power = 'off', disks } = config;
  if (disks === undefined) return [{ path: [], text: 'A VM needs at least one `disk` block.' }];
  const list = disks === unknownValue ? [{}] : Object.values(disksOf(config));
  const problems = check(requestOf(config, list));
  const states = config['template'] === true ? ['off'] : ['running', 'off'];
  if (typeof power !== 'string' || states.includes(power)) return problems;
  return [
    ...problems,
    { path: ['power'], text: `\`power\` is "${power}": expected ${states.join(' or ')}` },
  ];
}

export function planVm({ config, prior, planned }: Change, diagnostics: Diagnostics): Values {
  const { topology, template } = planned;
  const power = template === unknownValue ? template : template === true ? 'off' : 'running';
  const complete: Record<string, unknown> = {
    ...planned,
    cpus: config['cpus'] ?? (hasUnknown(topology) ? unknownValue : cpusOf(topology as object)),
    power: config['power'] ?? power,
    disks: mapItems(planned['disks'], (disk, label) => {
      const scratch = valueAt(disk, 'scratch');
      if (scratch === false || disksOf(config)[label]?.['required'] !== undefined) return disk;
      return { ...(disk as Values), required: scratch === true ? false : unknownValue };
    }),
  };
  if (prior === null) return complete;
  // Each of the two can follow from the other.
  if (changedKeys(prior, planned, ['firmware', 'secureBoot']).length > 0) {
    complete['firmware'] = config['firmware'] ?? unknownValue;
    complete['secureBoot'] = config['secureBoot'] ?? unknownValue;
  }
  for (const key of changedKeys(prior, planned, ['hosts', 'objectHosts', 'baseCpuFlags'])) {
    warnOfNoEffect(diagnostics, prior, planned[key], [key]);
  }
  const instanceIds = [prior, planned].map(({ cloudInit }) => valueAt(cloudInit, 'instanceId'));
  if (instanceIds[0] !== instanceIds[1]) {
    warnOfNoEffect(diagnostics, prior, instanceIds[1], ['cloudInit', 'instanceId']);
  }
  planDisks(prior, planned, diagnostics);
  return complete;
}

function planDisks(prior: Values, planned: Values, diagnostics: Diagnostics): void {
  const vm = `VM ${String(prior['name'])}`;
  if (planned['disks'] === unknownValue || Object.keys(disksOf(planned)).some(isUnknownLabel)) {
    const detail =
      'The `disk` blocks are known only after the apply, so the plan cannot tell which disks it destroys. Apply what they depend on first, with -target.';
    return diagnostics.error(`The disks of ${vm} are not known`, detail);
  }
  const [before, after] = [disksOf(prior), disksOf(planned)];
  if (Object.keys(before).every((label) => !(label in after))) {
    const detail = `Its disks have the labels ${Object.keys(before).join(', ')}, and the configuration has none of them. To label them anew, import the VM as NAME:LABEL,LABEL. To rebuild it, destroy it first.`;
    return diagnostics.error(`${vm} would lose all its disks`, detail);
  }
  for (const [label, disk] of Object.entries(before)) {
    if (label in after) planDisk(prior, planned, label, diagnostics);
    else if (isOwned(disk)) {
      const detail = `No block has this label, so ${diskText(disk)} is removed with all its data. The other disks stay, although the plan compares blocks by position.`;
      diagnostics.warn(`This plan destroys disk "${label}" of ${vm}`, detail);
    }
  }
}

function planDisk(prior: Values, planned: Values, label: string, diagnostics: Diagnostics): void {
  const wanted = disksOf(planned)[label] as Values;
  const at = String(Object.keys(disksOf(planned)).indexOf(label));
  const disk = disksOf(prior)[label] as Values;
  const subject = `Disk "${label}" of VM ${String(prior['name'])}`;
  const [from, to] = [disk['sizeBytes'], wanted['sizeBytes']];
  if (typeof from === 'number' && typeof to === 'number' && to < from) {
    const detail = `It has ${formatSize(from)}, so \`size_bytes\` must be at least ${from}, not ${to}.`;
    diagnostics.error(`${subject} cannot shrink`, detail, ['disks', at, 'sizeBytes']);
  }
  for (const key of changedKeys(disk, wanted, ['path', 'format', 'image', 'scratch'])) {
    if (wanted[key] === unknownValue) continue;
    const detail = `\`${snakeCase(key)}\` is fixed when a disk is created. Add a disk with another label instead.`;
    diagnostics.error(`${subject} cannot be changed`, detail, ['disks', at, key]);
  }
  // An imported disk has no `from` in its state.
  if (disk['from'] !== undefined && disk['from'] !== wanted['from']) {
    warnOfNoEffect(diagnostics, prior, wanted['from'], ['disks', at, 'from']);
  }
}

function warnOfNoEffect(
  diagnostics: Diagnostics,
  prior: Values,
  wanted: unknown,
  path: readonly string[],
): void {
  if (wanted === undefined || hasUnknown(wanted)) return;
  const key = `\`${snakeCase(path.at(-1) ?? '')}\``;
  const summary = `A new ${key} does not change VM ${String(prior['name'])}`;
  diagnostics.warn(
    summary,
    'It is read only at creation. -replace rebuilds the VM, and destroys its disks.',
    path,
  );
}

export function planVmRemoval(prior: Values, diagnostics: Diagnostics): void {
  const lost = Object.values(disksOf(prior)).filter(isOwned).map(diskText);
  if (lost.length === 0) return;
  const summary = `This plan destroys the disks of VM ${String(prior['name'])}`;
  diagnostics.warn(summary, `All data on ${lost.join(', ')} is deleted.`);
}

/** A file and an adopted image outlive their VM. */
export const isOwned = ({ path, image }: Values): boolean => (path ?? image) === undefined;

const diskText = ({ name, sizeBytes }: Values): string =>
  typeof sizeBytes === 'number' ? `${String(name)} (${formatSize(sizeBytes)})` : String(name);
