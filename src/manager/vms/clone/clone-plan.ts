// The definition of a clone: that of a copy with a new identity, and with what its user has chosen.

import { unknownProject } from '../../../model/settings/projects.ts';
import {
  askedParents,
  type LinkParents,
  type LinkRequest,
  maxParentSnapshots,
  whyNoParent,
} from '../../../model/storage/links.ts';
import { counted } from '../../../model/text/counted.ts';
import { isFirmwareState, tpmName } from '../../../model/vm/firmware.ts';
import { cpusOf, withSize } from '../../../model/vm/machine-settings.ts';
import { isBridged } from '../../../model/vm/nic.ts';
import type { VmSpec } from '../../../model/vm/vm.ts';
import type { CloneRequestBody } from '../../../schema/vm/clone.ts';
import { deviceNotes } from '../../cluster/pools/supply.ts';
import type { HostContext } from '../../context/host.ts';
import { refused } from '../../refused.ts';
import { planCopy, type VmCopy } from '../definition/copy.ts';
import { type CopySource } from '../definition/part.ts';

export function planClone(
  context: HostContext,
  source: CopySource,
  wanted: CloneRequestBody,
): VmCopy {
  const { template = false, tags, description } = wanted;
  if (template && wanted.start === true) throw refused('start', 'a template cannot be started');
  const own: string[] = [];
  const sized = resized(withCloudInit(source.spec, wanted), wanted, own);
  const spec = inProject(context, sized, wanted, own);
  if (spec.tpm === true && wanted.keepTpm !== true)
    own.push("It has a new TPM, without its source's keys");
  const origin = spec.template ? 'templateClone' : 'clone';
  const copy = planCopy(context, origin, { ...source, spec }, wanted);
  const { cloudInit } = copy.request;
  const ip = wanted.cloudInit?.ip && { ip: { ...cloudInit?.ip, ...wanted.cloudInit.ip } };
  if (cloudInit === undefined && spec.template !== true && spec.nics?.some(isBridged) === true) {
    own.push("It has no cloud-init, so its guest keeps its source's host name and addresses");
  }
  const request = {
    ...copy.request,
    template,
    ...(cloudInit && { cloudInit: { ...cloudInit, ...ip } }),
    ...(tags && { tags }),
    ...(description === undefined ? {} : { description }),
  };
  return {
    ...copy,
    request,
    notes: [...copy.notes, ...own, ...deviceNotes(request, context.settings)],
  };
}

/** Undefined: all disks are copied. A storage policy puts them into the built-in store. */
export function linkRequestOf({
  full,
  policy,
  storage,
}: CloneRequestBody): LinkRequest | undefined {
  const isWanted = full !== true && policy === undefined;
  return isWanted ? { storage } : undefined;
}

/** For the disks that the user would expect to be linked. */
export function fullCopyNotes(
  spec: VmSpec,
  link: LinkRequest | undefined,
  parents: LinkParents,
): string[] {
  const crowded = `its source keeps ${maxParentSnapshots} snapshots for linked clones. Take a snapshot of it, and clone that`;
  return askedParents(spec, link).flatMap((disk) => {
    if (disk.name in parents) return [];
    return `Its ${disk.name} is a full copy: ${whyNoParent(disk) ?? crowded}`;
  });
}

/** Whether the clone gets the content of this disk. The state of a removed TPM or firmware is not copied. */
export function isCopied(spec: VmSpec, name: string, { keepTpm }: CloneRequestBody): boolean {
  if (!isFirmwareState({ name })) return true;
  return name === tpmName ? spec.tpm === true && keepTpm === true : spec.firmware === 'uefi';
}

/** A topology or a maximum that the new size does not fit is left out. */
function resized(source: VmSpec, wanted: CloneRequestBody, notes: string[]): VmSpec {
  const { cpus = source.cpus, memoryBytes = source.memoryBytes } = wanted;
  const { topology, maxCpus, maxMemoryBytes, ...spec } = withSize(source, { cpus, memoryBytes });
  const hasTopology = topology !== undefined && cpusOf(topology) === cpus;
  if (topology && !hasTopology)
    notes.push(`It lacks its source's CPU topology, which does not fit ${counted(cpus, 'vCPU')}`);
  return {
    ...spec,
    ...(hasTopology && { topology }),
    ...(maxCpus !== undefined && maxCpus >= cpus && { maxCpus }),
    ...(maxMemoryBytes !== undefined && maxMemoryBytes >= memoryBytes && { maxMemoryBytes }),
  };
}

/** A clone that leaves its source's project must not bind that project's VMs, or wait for them. */
function inProject(
  { settings }: HostContext,
  source: VmSpec,
  { project }: CloneRequestBody,
  notes: string[],
): VmSpec {
  if (project === undefined || project === source.project) return source;
  if (settings.get('project', project) === null) throw unknownProject(project);
  if (source.project === undefined) return { ...source, project };
  const { after, together, separate, separateRequired: _, separateBy: __, ...spec } = source;
  if (after?.length || (together ?? separate) !== undefined)
    notes.push("It lacks its source's start order and groups, which belong to another project");
  return { ...spec, project };
}

/** Leaves out the addresses that the user replaces. */
function withCloudInit(spec: VmSpec, { cloudInit }: CloneRequestBody): VmSpec {
  if (cloudInit === undefined) return spec;
  const kept = Object.entries(spec.cloudInit?.ip ?? {}).filter(([nic]) => !cloudInit.ip?.[nic]);
  return { ...spec, cloudInit: { ...spec.cloudInit, ...cloudInit, ip: Object.fromEntries(kept) } };
}
