// Checks and completes the plan for a VM. No change replaces a VM or a disk: what cannot be done in place is an error.

import { formatSize } from '../../../model/quantities.ts';
import { getsSystem, withoutTestGuest } from '../../../model/vm/default-boot.ts';
import { cpusOf } from '../../../model/vm/machine-settings.ts';
import { cdromNames } from '../../../model/vm/vm.ts';
import type { Problem } from '../../../schema/problems.ts';
import { VmRequestSchema } from '../../../schema/vm/vm-request.ts';
import type { Diagnostics } from '../../diagnostics.ts';
import { snakeCase } from '../../schema/attributes.ts';
import { tidy } from '../../schema/text.ts';
import {
  filled,
  hasUnknown,
  isUnknownLabel,
  mapItems,
  unknownValue,
  type Values,
  valueAt,
} from '../../schema/values.ts';
import { type Change, changedKeys, requestCheck, type Update } from '../resource.ts';
import { vmAttributes } from './attributes.ts';
import { addressProblems, warnOfRemovals } from './card-security.ts';
import { requestOf } from './definition.ts';
import { disksOf, diskText, isOwned, seenAs } from './disks.ts';
import { inherited, isImportedClone } from './inheritance.ts';
import { planCards } from './plan-cards.ts';

const check = requestCheck(VmRequestSchema);

export function vmProblems(config: Values): Problem[] {
  const { power = 'off', disks } = config;
  if (disks === undefined) return [{ path: [], text: 'A VM needs at least one `disk` block.' }];
  const list = disks === unknownValue ? [{}] : Object.values(disksOf(config));
  const problems = check(requestOf(config, list));
  if (problems.length === 0) problems.push(...addressProblems(config));
  for (const key of ['hosts', 'objectHosts', 'baseCpuFlags']) {
    if (config['clone'] === undefined || config[key] === undefined) continue;
    problems.push({ path: [key], text: `A clone cannot have \`${snakeCase(key)}\`.` });
  }
  const states = config['template'] === true ? ['off'] : ['running', 'off'];
  if (typeof power !== 'string' || states.includes(power)) return problems;
  return [
    ...problems,
    { path: ['power'], text: `\`power\` is "${power}": expected ${states.join(' or ')}` },
  ];
}

export function planVm(change: Change, diagnostics: Diagnostics): Values {
  const { config, prior, planned } = change;
  const { topology, template } = planned;
  const power = template === unknownValue ? template : template === true ? 'off' : 'running';
  const nics = planCards(change, diagnostics);
  const own: Values = {
    ...planned,
    cpus: config['cpus'] ?? (hasUnknown(topology) ? unknownValue : cpusOf(topology as object)),
    power: config['power'] ?? power,
    disks: mapItems(planned['disks'], (disk, label) => {
      const scratch = valueAt(disk, 'scratch');
      if (scratch === false || disksOf(config)[label]?.['required'] !== undefined) return disk;
      return { ...(disk as Values), required: scratch === true ? false : unknownValue };
    }),
    ...(planned['nics'] !== undefined && { nics }),
    ...(prior !== null && impliedFirmware({ ...change, prior })),
    ...(prior !== null && impliedBoot({ ...change, prior })),
  };
  const complete = asState(config['clone'] === undefined ? own : inherited(change, own));
  if (prior !== null) planChanges(tidy(prior), tidy(complete), diagnostics);
  return complete;
}

/** Drops the keys that are undefined. */
const asState = (values: Values): Values => filled(vmAttributes, values, null, (_, value) => value);

/** Each of the two can follow from the other. */
function impliedFirmware({ config, prior }: Update): Values {
  const { firmware, secureBoot } = config;
  const unless = (given: unknown, value: unknown) => (given === unknownValue ? given : value);
  return {
    firmware: firmware ?? unless(secureBoot, secureBoot === true ? 'uefi' : prior['firmware']),
    secureBoot: secureBoot ?? unless(firmware, firmware === 'bios' ? false : prior['secureBoot']),
  };
}

/** As the API would, unless the configuration names `boot`. */
function impliedBoot({ config, prior }: Update): Values {
  const getsIso = cdromNames.some((drive) => {
    const from = valueAt(config[drive], 'from');
    return from !== undefined && from !== valueAt(prior[drive], 'from');
  });
  const isKept = config['boot'] !== undefined || !(getsIso || getsSystem(prior, config));
  return isKept ? {} : { boot: withoutTestGuest(String(prior['boot'])) };
}

function planChanges(prior: Values, planned: Values, diagnostics: Diagnostics): void {
  for (const key of changedKeys(prior, planned, ['hosts', 'objectHosts', 'baseCpuFlags'])) {
    warnOfNoEffect(diagnostics, prior, planned[key], [key]);
  }
  if (isImportedClone(prior, planned)) {
    const detail =
      'What its configuration leaves out stays in the VM, although the plan shows it as removed.';
    diagnostics.warn(`VM ${String(prior['name'])} counts as a clone from now on`, detail);
  } else warnOfRemovals(prior, planned, diagnostics);
  if (prior['clone'] !== undefined && changedKeys(prior, planned, ['clone']).length > 0) {
    warnOfNoEffect(diagnostics, prior, planned['clone'], ['clone']);
  }
  const instanceIds = [prior, planned].map(({ cloudInit }) => valueAt(cloudInit, 'instanceId'));
  if (instanceIds[0] !== instanceIds[1]) {
    warnOfNoEffect(diagnostics, prior, instanceIds[1], ['cloudInit', 'instanceId']);
  }
  if (planned['boot'] === 'counter' && prior['boot'] !== 'counter') {
    const detail = `The built-in guest \`counter\` would overwrite the first disk. If that is intended: \`holdfast vm set ${String(prior['name'])} --boot counter\`.`;
    diagnostics.error(`VM ${String(prior['name'])} would lose its system`, detail, ['boot']);
  }
  planDisks(prior, planned, diagnostics);
}

function planDisks(prior: Values, planned: Values, diagnostics: Diagnostics): void {
  const vm = `VM ${String(prior['name'])}`;
  if (planned['disks'] === unknownValue || Object.keys(disksOf(planned)).some(isUnknownLabel)) {
    const detail =
      'The `disk` blocks are known only after the apply, so the plan cannot tell which disks it destroys. Apply what they depend on first, with -target.';
    return diagnostics.error(`The disks of ${vm} are not known`, detail);
  }
  const [before, after] = [disksOf(prior), disksOf(planned)];
  const leaving = Object.keys(before).filter((label) => !(label in after));
  for (const label of leaving) {
    const name = String(before[label]?.['name']);
    const { formerLabel = '' } = seenAs(prior, name) ?? {};
    if (!(formerLabel in after) || formerLabel in before) continue;
    const detail = `Write the new label in its block, or give it the former one again: \`holdfast disk set ${String(prior['name'])}/${name} --label ${formerLabel}\`.`;
    return diagnostics.error(`Disk "${formerLabel}" of ${vm} has the label "${label}" now`, detail);
  }
  if (leaving.length > 0 && prior['removalLock'] === true)
    return refuseAsLocked(prior, diagnostics);
  if (leaving.length === Object.keys(before).length) {
    const detail = `Its disks have the labels ${Object.keys(before).join(', ')}, and the configuration has none of them. To label them anew, import the VM as NAME:LABEL=DISK,LABEL=DISK. To rebuild it, destroy it first.`;
    return diagnostics.error(`${vm} would lose all its disks`, detail);
  }
  for (const [label, disk] of Object.entries(before)) {
    if (label in after) planDisk(prior, planned, label, diagnostics);
    else if (isOwned(disk)) {
      const detail = `No block has this label, so ${diskText(disk)} is removed. The recycle bin keeps it for a while, if that is on. The other disks stay, although the plan compares blocks by position.`;
      diagnostics.warn(`This plan destroys disk "${label}" of ${vm}`, detail);
    }
  }
  if (prior['power'] === 'running' && planned['power'] === 'running')
    planHotplug(prior, planned, diagnostics);
}

/** QEMU hot-plugs no SATA disk, and a guest has a SCSI controller only if it has started with a SCSI disk. */
function planHotplug(prior: Values, planned: Values, diagnostics: Diagnostics): void {
  const [before, after] = [disksOf(prior), disksOf(planned)];
  const hasScsi = Object.values(before).some(({ bus }) => bus === 'scsi');
  for (const [label, { bus }] of Object.entries({ ...before, ...after })) {
    if ((label in before && label in after) || !(bus === 'sata' || (bus === 'scsi' && !hasScsi)))
      continue;
    const summary = `Disk "${label}" of VM ${String(prior['name'])} cannot be ${label in after ? 'added' : 'removed'} while it runs`;
    diagnostics.error(summary, `Its bus is ${bus}. Apply this with \`power = "off"\`.`, ['power']);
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

function refuseAsLocked({ name }: Values, diagnostics: Diagnostics): void {
  const detail = `That also keeps its disks. Run \`holdfast vm set ${String(name)} --removal-lock no\`, or apply \`removal_lock = false\` by itself first. A tainted VM takes that only after \`tofu untaint\`.`;
  diagnostics.error(`VM ${String(name)} is locked against removal`, detail);
}

export function planVmRemoval(prior: Values, diagnostics: Diagnostics): void {
  if (prior['removalLock'] === true) return refuseAsLocked(prior, diagnostics);
  const lost = Object.values(disksOf(prior)).filter(isOwned).map(diskText);
  if (lost.length === 0) return;
  const summary = `This plan destroys the disks of VM ${String(prior['name'])}`;
  diagnostics.warn(
    summary,
    `All data on ${lost.join(', ')} is deleted, unless the recycle bin keeps it for a while.`,
  );
}
