// The settings that src/model/vm/settings/ declares.

import { advise, type Hint, option } from '../../../../model/facts/action.ts';
import { withoutNulls } from '../../../../model/json.ts';
import { limits } from '../../../../model/limits.ts';
import { formatSize } from '../../../../model/quantities.ts';
import { unknownProject } from '../../../../model/settings/projects.ts';
import { withNextGeneration } from '../../../../model/vm/generation.ts';
import { cpusOf, maxTags, uuidOf, withSize } from '../../../../model/vm/machine-settings.ts';
import { parseCheck } from '../../../../model/vm/service-checks.ts';
import {
  type AnySettings,
  byKey,
  type CompleteSettings,
  copiedSettings,
  ownValue,
  type StoredSettings,
  settingOf,
  storedKeys,
  storedSettings,
  usedKeys,
} from '../../../../model/vm/settings/values.ts';
import type { VmSpec } from '../../../../model/vm/vm.ts';
import type { Upgrade } from '../../../context/upgrade/upgrade.ts';
import { refused, within, withinSize } from '../../../refused.ts';
import { assertApicIds } from '../cpu.ts';
import { type Aspect, keeps, needs, origins } from '../origins.ts';
import type { Part } from '../part.ts';
import { changedClients } from './share.ts';

/** The firmware's settings change with its objects, so that part sets them. */
const plainKeys = storedKeys.filter((key) => settingOf(key).applies !== 'off');

export const settingsPart: Part = {
  create: (spec) => withNextGeneration(spec),
  change(before, change) {
    const { name = before.name, addTags = [], removeTags = [], topology } = change;
    const tags = [...(change.tags ?? before.tags ?? []), ...addTags];
    const values = withoutNulls<unknown>({
      ...before,
      ...(topology && { cpus: cpusOf(topology) }),
      // These two go with the groups that they apply to.
      ...(change.separate === null && { separateRequired: null, separateBy: null }),
      ...change,
      tags: tags.filter((tag) => !removeTags.includes(tag)),
      shareClients: changedClients(before, change),
    });
    let spec = withSettings({ ...before, name }, values, plainKeys);
    if (spec.maxCpus !== undefined && !topology) spec = withSize(spec, spec);
    assertSettings(spec);
    assertChecks(change);
    // A VM from an earlier release may be over the limit, and must still take other changes.
    const shapeOf = (vm: VmSpec): string =>
      JSON.stringify([vm.cpus, vm.maxCpus, vm.numaNodes, vm.topology]);
    if (shapeOf(spec) !== shapeOf(before)) assertApicIds(spec);
    return change.newGeneration === true ? withNextGeneration(spec) : spec;
  },
  check(spec, { context: { settings, upgrade }, origin, touches }) {
    const { project } = spec;
    if (
      project &&
      touches('project') &&
      needs(origin, 'project') &&
      !settings.get('project', project)
    )
      throw unknownProject(project);
    assertSettingLevels(spec, upgrade);
  },
  copy(spec, { origin, source }) {
    const uuid = spec.uuid ?? uuidOf(source.vm);
    const all = copiedSettings(
      { ...spec, ...(uuid && { uuid }) },
      keeps(origin, 'identity') ? 'keep' : 'new',
    );
    const kept = Object.entries(all).filter(([key]) => keeps(origin, key as Aspect));
    return { ...Object.fromEntries(kept), ...origins[origin].sets };
  },
};

/** Replaces these settings by those of `values`, in their stored form. The other keys keep their order. */
export function withSettings<Vm>(vm: Vm, values: AnySettings, keys: typeof storedKeys): Vm {
  const changed = { ...vm, ...byKey(keys, () => null), ...storedSettings(values, keys) };
  return withoutNulls<unknown>(changed) as Vm;
}

function assertSettingLevels(vm: AnySettings, upgrade: Upgrade): void {
  for (const key of usedKeys(vm)) {
    const { feature } = settingOf(key);
    if (feature !== undefined) upgrade.require(feature);
  }
}

function assertTopology({ cpus, topology }: Pick<VmSpec, 'cpus' | 'topology'>): void {
  if (topology === undefined || cpusOf(topology) === cpus) return;
  const { sockets, cores, threads } = topology;
  const product = `${sockets} x ${cores} x ${threads} = ${cpusOf(topology)} vCPUs`;
  const unset = option('topology', '`holdfast vm set NAME --unset topology`');
  const hint = advise`Give a topology that fits, or none (${unset}).`;
  throw refused('topology', `it has ${product}, and \`cpus\` is ${cpus}`, hint);
}

/** The checks that need no cluster. */
export function assertSettings(vm: CompleteSettings): void {
  const { cpus, memoryBytes, maxCpus = cpus, maxMemoryBytes = memoryBytes } = vm;
  withinSize('memoryBytes', memoryBytes, limits.minMemoryBytes, limits.maxMemoryBytes);
  assertTopology(vm);
  within(vm.topology ? 'topology' : 'cpus', cpus, 1, limits.maxCpus);
  within('number of tags', vm.tags?.length ?? 0, 0, maxTags);
  const hint = (key: string, flag: string): Hint =>
    advise`Raise the maximum (${option(key, flag)}). A running guest gets it at its next start.`;
  if (cpus > maxCpus) {
    throw refused(
      'cpus',
      `${cpus} is more than the VM's maximum of ${maxCpus}`,
      hint('maxCpus', '--max-cpus'),
    );
  }
  if (memoryBytes > maxMemoryBytes) {
    const text = `${formatSize(memoryBytes)} is more than the VM's maximum of ${formatSize(maxMemoryBytes)}`;
    throw refused('memory', text, hint('maxMemoryBytes', '--max-memory'));
  }
  for (const key of usedKeys(vm)) {
    const problem = settingOf(key).problem?.(ownValue(vm, key) as never, vm) ?? null;
    if (problem !== null) throw refused(key, problem);
  }
}

export function assertChecks({ checks = [] }: Pick<StoredSettings, 'checks'>): void {
  for (const [index, text] of checks.entries()) {
    const check = parseCheck(text);
    if (typeof check === 'string') throw refused(`checks[${index}]`, `expected ${check}`);
  }
}
