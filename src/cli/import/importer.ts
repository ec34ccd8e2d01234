// The steps of `vm import` for one VM: examine its source, then create it or print its VM file.

import type { Destination } from '../../import/cpu.ts';
import { OfflineCheck } from '../../manager/vms/definition/offline-check.ts';
import { diskBytesFor } from '../../model/limits.ts';
import type { GuestConversionResult } from '../../schema/vm/guest-conversion.ts';
import { vmRequestProblem } from '../../schema/vm/vm-request-check.ts';
import { conversionLines, type StaticIpFlag } from '../convert/convert-command.ts';
import { warnIfOneHost } from '../create/failover-warning.ts';
import { createPlanned, planCreation } from '../create/vm-create.ts';
import type { ImportPlan, VmSource } from '../images/import.ts';
import type { ScratchFolder } from '../images/scratch-folder.ts';
import { FileError, UsageError } from '../shell/failure.ts';
import type { Interruption } from '../shell/process/signals.ts';
import type { Session } from '../shell/session.ts';
import { warnOfLag } from '../tables/vm-devices.ts';
import { assertConvertiblePlan, convertImported } from './conversion.ts';
import type { Datastores } from './datastores.ts';
import { explainClash } from './identity-clash.ts';
import { kindOf } from './inputs.ts';
import { assertStatedSizes, type ForeignSource, readSource, type SourceOptions } from './source.ts';
import { omissionLines, vmFileOf, vmFileText } from './vm-file-text.ts';
import { readVmaSource } from './vma-source.ts';
import { readVmxSource } from './vmware/vmx-source.ts';

export interface ImportContext {
  readonly session: Session;
  readonly datastores: Datastores;
  readonly stop: Interruption;
  readonly options: SourceOptions;
  /** What the user sets, whatever the definition says. */
  readonly settings: Partial<VmSource>;
  /** For the IP filters, by the name of the new card. */
  readonly addresses?: Readonly<Record<string, string[]>> | undefined;
  readonly tempDir: string;
  readonly isWarm: boolean;
  readonly converts: boolean;
  /** Only if it converts. */
  readonly staticIp?: StaticIpFlag;
  readonly isDryRun: boolean;
}

export interface Examined {
  readonly source: ForeignSource;
  readonly wanted: VmSource;
  readonly plan: ImportPlan;
}

export interface Imported {
  readonly record: Pick<ForeignSource, 'format' | 'omissions' | 'unusedMappings'> & {
    readonly vm: object;
    readonly conversion?: GuestConversionResult;
  };
  readonly text: string;
}

export async function destinationOf(session: Session): Promise<Destination> {
  const client = await session.client();
  const [hosts, pools] = await Promise.all([client.hosts(), client.call('GET /v1/device-pools')]);
  return { hosts, pools };
}

export async function examine(
  file: string,
  scratch: ScratchFolder,
  context: ImportContext,
): Promise<Examined> {
  const { stop } = context;
  const reading = sourceOf(file, scratch, context);
  // Reading standard input cannot be aborted.
  const source = await (file === '-' ? Promise.race([reading, stop.promise]) : reading).finally(
    () => stop.signal.throwIfAborted(),
  );
  const wanted = { ...withFilters(source.vm, context.addresses), ...context.settings };
  const plan = await planOf(context.session, wanted, source).finally(() =>
    stop.signal.throwIfAborted(),
  );
  assertStatedSizes(source, plan);
  await assertAcceptable(plan);
  if (context.converts) assertConvertiblePlan(plan, context.staticIp);
  return { source, wanted, plan };
}

async function sourceOf(
  file: string,
  scratch: ScratchFolder,
  context: ImportContext,
): Promise<ForeignSource> {
  const { session, datastores, stop, options } = context;
  if (kindOf(file) === 'vmx') return readVmxSource(await datastores.locate(file), options, context);
  const read = kindOf(file) === 'vma' ? readVmaSource : readSource;
  return read(file, options, { session, scratch, signal: stop.signal });
}

async function planOf(
  session: Session,
  wanted: VmSource,
  { ownCopy }: ForeignSource,
): Promise<ImportPlan> {
  if (ownCopy === undefined) return planCreation(wanted, session);
  const disks = wanted.disks.map((disk, index) => {
    const bytes = ownCopy.sizes.get(`disk${index}`);
    if (bytes === undefined) return disk;
    const { from: _, ...empty } = disk;
    return { ...empty, sizeBytes: diskBytesFor(bytes) };
  });
  return { ...(await planCreation({ ...wanted, disks }, session)), writeOthers: ownCopy.write };
}

/** The checks of a host that need no cluster, so that a dry run has them too. */
async function assertAcceptable({ body }: ImportPlan): Promise<void> {
  const problem = vmRequestProblem(body);
  if (problem !== null) throw new UsageError(`VM ${body.name}: ${problem}.`, '');
  const refusals = await new OfflineCheck().problemsOf(body);
  if (refusals.length === 0) return;
  throw new FileError(
    refusals.map(({ path, message }) => `VM ${body.name}: ${path.join('.')}: ${message}`),
    '',
  );
}

export async function complete(
  { source, wanted, plan }: Examined,
  { session, isDryRun, converts, staticIp }: ImportContext,
): Promise<Imported> {
  const { format, omissions, unusedMappings } = source;
  if (isDryRun) {
    const vm = vmFileOf(wanted, source);
    const note =
      source.needsImport === true ? '# Only `holdfast vm import` can copy these disks.\n' : '';
    return {
      record: { format, vm, omissions, unusedMappings },
      text: note + vmFileText(vm, source),
    };
  }
  for (const line of omissionLines(source)) session.tell(line);
  const vm = await createPlanned(session, plan).catch(explainClash(session, plan.body, 'command'));
  warnOfLag(session, vm);
  await warnIfOneHost(session, vm);
  const conversion = converts ? await convertImported(session, vm, staticIp) : undefined;
  const converted = conversion && { conversion, vm: await (await session.client()).vm(vm.id) };
  const lines = [
    `Imported VM ${vm.name} (id ${vm.id}). It is powered off.`,
    ...(conversion ? conversionLines(vm.name, conversion) : []),
    ...nextSteps(wanted, conversion),
  ];
  return {
    record: { format, vm, omissions, unusedMappings, ...converted },
    text: `${lines.join('\n')}\n`,
  };
}

function nextSteps(
  { name, template, disks, nics = [] }: VmSource,
  conversion?: GuestConversionResult,
): string[] {
  if (template === true)
    return [`It is a template. Create VMs from it with \`holdfast vm clone ${name} NAME\`.`];
  const faster = [
    ...disks.flatMap(({ bus }, index) =>
      bus === 'sata' && !conversion?.virtioDisks
        ? `  holdfast disk set ${name}/disk${index} --bus scsi`
        : [],
    ),
    ...nics.flatMap(({ model }, index) =>
      model === 'e1000e' && !conversion?.virtioCards
        ? `  holdfast vm set ${name} --nic nic${index},model=virtio`
        : [],
    ),
  ];
  return [
    `Make sure that the old VM cannot start again, then run \`holdfast vm start ${name}\`.`,
    ...(faster.length === 0
      ? []
      : ['Once the guest has virtio drivers, give it faster devices and restart it:', ...faster]),
  ];
}

function withFilters(vm: VmSource, byCard: ImportContext['addresses']): VmSource {
  if (byCard === undefined) return vm;
  const nics = [...(vm.nics ?? [])];
  for (const [name, addresses] of Object.entries(byCard)) {
    const at = nics.findIndex(({ bridge }, index) => bridge && name === `nic${index}`);
    if (at < 0) throw new UsageError(`--filter-ip: the VM has no card ${name} on a bridge.`, '');
    nics[at] = { ...nics[at], filter: 'ip', addresses };
  }
  return { ...vm, nics };
}
