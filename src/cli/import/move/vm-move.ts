// One VM of a wave: its check before anything is copied, and then its trial or import.

import { basename } from 'node:path';
import { unescapedName } from '../../../import/escaped-names.ts';
import type { Mapping } from '../../../import/mappings.ts';
import { foldName } from '../../../model/names.ts';
import { sum } from '../../../model/primitives/totals.ts';
import { sentence } from '../../../model/text/sentence.ts';
import { importNoteLimits } from '../../../schema/vm/import-mark.ts';
import type { VmReply } from '../../../schema/vm/vm.ts';
import { conversionLines } from '../../convert/convert-command.ts';
import { ScratchFolder } from '../../images/scratch-folder.ts';
import { describeError, UsageError } from '../../shell/failure.ts';
import { defined } from '../../shell/settings.ts';
import { convertCommand, convertImported } from '../conversion.ts';
import { locationOf } from '../datastores.ts';
import {
  assertFreeIdentity,
  explainClash,
  identityClash,
  identityValues,
  ownUuidHint,
} from '../identity-clash.ts';
import { type Examined, examine, type ImportContext } from '../importer.ts';
import { kindOf } from '../inputs.ts';
import type { ForeignSource } from '../source.ts';
import type { TrialFlags } from '../trial/options.ts';
import { tryOne } from '../trial/trial.ts';
import { type Changes, changesSince, earlierImports, traitsOf } from './earlier-import.ts';
import { locationOfEntry, type MoveEntry, type MoveFile } from './move-file.ts';
import { Share } from './progress.ts';
import type { MoveOutcome } from './report.ts';
import { type Attempts, importPatiently } from './resumable.ts';
import { diskPathsOf, disksStampOf, type SourceId, sourceIdOf } from './source-id.ts';

/** What the checks of a wave share. */
export interface Survey extends Pick<MoveFile, 'locations'> {
  /** The cluster's VMs. A dry run has none. */
  readonly vms: readonly VmReply[];
}

/** What no two entries may have. */
interface Claim {
  readonly value: string;
  readonly refusal: (owner: VmMove) => Error;
  /** The first entry that has it fails too. */
  readonly isMutual?: true;
}

interface MappingUse {
  readonly unused: readonly string[];
  /** The networks of the cards that no mapping names, unless by "*". */
  readonly unnamedNetworks: readonly string[];
}

type Turn = Omit<Attempts, 'mark' | 'stampOfCopied'>;

function mappingUseOf({ unusedMappings, networks }: ForeignSource, map: Mapping = {}): MappingUse {
  const keys = Object.keys(map).flatMap((it) => [it, unescapedName(it)]);
  const unnamed = networks.filter(({ label, network }) =>
    [label, network, unescapedName(network)].every((it) => !keys.includes(it)),
  );
  return { unused: unusedMappings, unnamedNetworks: unnamed.map(({ network }) => network) };
}

function listedTwice(line: number): UsageError {
  return new UsageError(`This is the VM of line ${line}.`, 'Delete one of the two entries.');
}

function sharedDisk(label: string, path: string, others: string): UsageError {
  const mapping = (to: string): string => `\`mapDisk: {"${label}": ${to}}\``;
  return new UsageError(
    `The disk ${label} is shared with ${others}, and an import would give each VM a copy of its own.`,
    `Let the guests replicate the data, or reach it over iSCSI. Leave the disk out with ${mapping('none')}, or copy it anyway with ${mapping(JSON.stringify(path))}.`,
  );
}

function nameTaken({ name, spec, importing }: VmReply, location: string): UsageError {
  const from = spec.imported?.location;
  const origin =
    from === undefined
      ? 'that no move file has imported'
      : from === location
        ? 'from an earlier file at this path'
        : `from another source, ${from}`;
  const ifSame =
    importing === undefined
      ? 'delete its entry'
      : `remove the half-imported one with \`holdfast vm remove ${name} --purge\``;
  return new UsageError(
    `The cluster has a VM named ${name} ${origin}.`,
    `Give this VM another name in the file. If it is the same VM, ${ifSame}.`,
  );
}

export class VmMove {
  readonly share = new Share();
  name: string;
  /** Null while there is work left. */
  outcome: MoveOutcome | null = null;
  readonly claims: Claim[] = [];
  /** Null until its source has been examined. */
  mappings: MappingUse | null = null;
  readonly #entry: MoveEntry;
  readonly #context: ImportContext;
  #sourceId = '';
  #changes: Changes = { changed: [], notes: [] };
  /** The complete VM, if only its conversion is left. */
  #imported: VmReply | null = null;

  constructor(entry: MoveEntry, context: ImportContext) {
    this.#entry = entry;
    this.#context = context;
    this.name = entry.name ?? basename(locationOf(entry.source));
  }

  /** Whether an earlier run has completed it. */
  get isImported(): boolean {
    return this.#imported !== null || this.outcome?.result === 'skipped';
  }

  async check({ vms, locations }: Survey): Promise<void> {
    const { isDryRun, converts, session, options } = this.#context;
    const { source, known } = await this.#identify(vms);
    const complete = known.find(({ importing }) => importing === undefined);
    const mark = (complete ?? known[0])?.spec.imported;
    // The entry that has made the VM may be in another wave.
    const owner = locations.get(mark?.location ?? '') ?? this.#entry.line;
    if (owner !== this.#entry.line)
      throw new UsageError(
        `This is the VM of line ${owner}, or a copy of it.`,
        `If it is the same VM, delete one of the two entries. Otherwise, ${ownUuidHint.entry}.`,
      );
    this.#sourceId = mark?.id ?? source?.id ?? '';
    this.claims.push({ value: this.#sourceId, refusal: (it) => listedTwice(it.#entry.line) });
    if (complete !== undefined) {
      this.#changes = await changesSince(complete, source, this.#context);
      if (this.#convertsNow(complete)) this.#imported = complete;
      else this.#endWith(complete, 'skipped');
    }
    if (complete !== undefined || source === null) return;
    this.name = source.conversion?.vm.name ?? this.name;
    this.share.expectedBytes = source.sizeBytes;
    const others = vms.filter((vm) => !known.includes(vm));
    await this.#claimDisks(source);
    // The copy of a trial only borrows its identity.
    if (options.isTrial !== true) this.#claimIdentity(source, others);
    if (converts && !isDryRun) await session.call('GET /v1/guest-converter');
    // An archive would be unpacked twice.
    if (kindOf(this.#entry.source) === 'vmx' || isDryRun) {
      const notes = await this.#examined(this.#context, async (it) => this.#notesOf(it));
      if (isDryRun) return this.end('ready', { notes });
    }
    const rival = others.find((vm) => foldName(vm.name) === foldName(this.name));
    if (rival !== undefined) throw nameTaken(rival, this.#location);
  }

  /** `source` is null if it cannot be read, and a complete VM was imported from its place. */
  async #identify(vms: Survey['vms']): Promise<{ source: SourceId | null; known: VmReply[] }> {
    // The old VM may have been deleted since its import.
    const fromHere = vms.filter(
      ({ spec, importing }) => spec.imported?.location === this.#location && !importing,
    );
    const source = await sourceIdOf(this.#entry, this.#context).catch((error: unknown) => {
      if (fromHere.length === 1) return null;
      throw error;
    });
    if (source === null) return { source, known: fromHere };
    return { source, known: await earlierImports(source, this.#location, vms, this.#context) };
  }

  /** A disk that the user has mapped by its label is meant to be copied, shared or not. */
  async #claimDisks(source: SourceId): Promise<void> {
    if (source.conversion?.format !== 'vmx') return;
    const { store, sharedDisks } = source;
    const { disks = {} } = this.#context.options;
    // One VM under two paths does not share its disks.
    const value = `${store.origin}${await store.realPath(source.path)}`;
    this.claims.push({ value, refusal: (it) => listedTwice(it.#entry.line) });
    const unmapped = (await diskPathsOf(source)).filter(({ label }) => disks[label] === undefined);
    for (const { label, path } of unmapped) {
      if (sharedDisks.includes(label)) throw sharedDisk(label, path, 'other VMs');
      this.claims.push({
        value: `${store.origin}${await store.realPath(path)}`,
        refusal: (it) => sharedDisk(label, path, it.#described),
        isMutual: true,
      });
    }
  }

  #claimIdentity({ conversion }: SourceId, others: Survey['vms']): void {
    const vm = { ...conversion?.vm, ...this.#context.settings };
    assertFreeIdentity(vm, others, 'entry');
    for (const value of identityValues(vm))
      this.claims.push({ value, refusal: (it) => identityClash(value, it.#described, 'entry') });
  }

  get #described(): string {
    return `${this.name} in line ${this.#entry.line}`;
  }

  /** `session` reports to the wave. */
  async try(
    { timeout, screenshots = '.' }: TrialFlags,
    session: ImportContext['session'],
  ): Promise<void> {
    const { stop, converts, staticIp } = this.#context;
    const socket = await (await session.client()).answeringSocket();
    const options = defined({ timeoutMs: timeout, holdMs: 0, convert: converts, staticIp });
    const order = { socket, options, screenshots, signal: stop.signal };
    const { record, ended } = await tryOne(this.#entry.source, order, {
      ...this.#context,
      session,
    });
    await ended;
    const { name, error, notes } = record;
    this.name = name;
    this.end(error === null ? 'passed' : 'failed', { error, notes: notes.map(sentence) });
  }

  /** Leaves the outcome open if the VM has given its turn to others. */
  async import(attempts: Turn, session: ImportContext['session']): Promise<void> {
    const context = { ...this.#context, session };
    const made = this.#imported
      ? // It may have been used while it was waiting for its turn.
        { vm: await (await session.client()).vm(this.#imported.id), isOwn: true }
      : await this.#examined(context, (examined) => this.#copy(examined, attempts, context));
    if (made === null) return;
    const { vm, isOwn } = made;
    const conversion =
      isOwn && this.#convertsNow(vm) && (await convertImported(session, vm, context.staticIp));
    const notes = conversion
      ? [...conversionLines(vm.name, conversion), ...conversion.notes.map(sentence)]
      : [];
    const hasWorked = this.#imported === null ? isOwn : conversion !== false;
    this.#endWith(vm, hasWorked ? 'imported' : 'skipped', notes);
  }

  async #copy(examined: Examined, turn: Turn, context: ImportContext) {
    const { plan, source } = examined;
    const look = () => sourceIdOf(this.#entry, context);
    const before = await look();
    const mark = {
      id: this.#sourceId,
      location: this.#location,
      notes: this.#notesOf(examined),
      traits: traitsOf(before, source, context),
      ...(context.converts && { awaitsConversion: true }),
    };
    // The copy of a VMware VM follows its disks up to a last look. Other images may change unnoticed while they are read.
    const early = source.format === 'vmx' ? null : await disksStampOf(before, context.options);
    const stampOfCopied = async () =>
      early === null ? disksStampOf(await look().catch(() => before), context.options) : early;
    return importPatiently(plan, { ...turn, mark, stampOfCopied }, context).catch(
      explainClash(context.session, plan.body, 'entry'),
    );
  }

  fail(error: unknown): void {
    if (this.#context.stop.signal.aborted) this.end('stopped');
    else this.end('failed', { error: describeError(error) });
  }

  end(result: MoveOutcome['result'], details: Partial<MoveOutcome> = {}): void {
    const { source, line, wave } = this.#entry;
    const { name } = this;
    this.outcome = {
      name,
      source,
      line,
      wave,
      result,
      vm: null,
      error: null,
      notes: [],
      changed: [],
      ...details,
    };
    this.share.isOver = true;
  }

  get #location(): string {
    return locationOfEntry(this.#entry);
  }

  #awaitsConversion({ spec }: VmReply): boolean {
    const { converts, options } = this.#context;
    return converts && options.isTrial !== true && spec.imported?.awaitsConversion === true;
  }

  /** A guest that has run has done without its conversion, and its owner may rely on it as it is. */
  #convertsNow(vm: VmReply): boolean {
    return this.#awaitsConversion(vm) && vm.spec.imported?.ranUnconverted !== true;
  }

  #endWith(vm: VmReply, result: MoveOutcome['result'], further: readonly string[] = []): void {
    const { id, name, redundancy, spec } = vm;
    const isLeft = this.#awaitsConversion(vm) && !this.#convertsNow(vm);
    const isSlow = further.length === 0 && !isLeft && spec.disks.some(({ bus }) => bus === 'sata');
    const { changed, notes: changeNotes } = this.#changes;
    const notes = [
      result === 'skipped' && this.#originNote(vm),
      ...changeNotes,
      redundancy.state === 'degraded' &&
        'It lacks a replica. Keep the old VM until that is repaired.',
      ...(spec.imported?.notes ?? []),
      isLeft &&
        `It was started before its conversion, so it is left as it is. To convert it, shut it down and run \`${convertCommand(name, this.#context.staticIp)}\`.`,
      isSlow &&
        `It has SATA disks. For faster ones, install virtio drivers or run \`holdfast vm convert ${name}\`.`,
      ...further,
    ];
    this.name = name;
    this.end(result, { vm: id, changed, notes: notes.filter((it) => it !== false) });
  }

  /** No file tells a moved VM from a copy of its folder. Only an archive, whose id is its family, is known for certain. */
  #originNote({ name, spec: { imported } }: VmReply): string | false {
    if (imported === undefined || imported.location === this.#location) return false;
    const origin = `It was imported from ${imported.location}`;
    if (imported.id === imported.traits?.family) return `${origin}.`;
    return `${origin}, and is taken to have moved here. If this is a copy of that VM instead, it is not imported: keep ${name}, and ${ownUuidHint.entry}.`;
  }

  async #examined<Result>(
    context: ImportContext,
    use: (examined: Examined) => Promise<Result>,
  ): Promise<Result> {
    await using scratch = new ScratchFolder(context.tempDir, context);
    const examined = await examine(this.#entry.source, scratch, context);
    await using _downloads = examined.plan.scratch;
    const { name, disks } = examined.plan.body;
    this.name = name;
    this.mappings = mappingUseOf(examined.source, context.options.networks);
    this.share.expectedBytes = sum(disks.map(({ sizeBytes = 0 }) => sizeBytes));
    return await use(examined);
  }

  /** They are stored with the VM, because the command that imports it may never reach its table. */
  #notesOf({ source }: Examined): string[] {
    const { networks, mapDisk, mapDevice } = this.#entry;
    const own = Object.keys({ ...networks, ...mapDisk, ...mapDevice });
    const notes = [
      ...source.omissions
        .filter(({ essential }) => essential)
        .map(({ item, reason }) => `${item}: ${reason}.`),
      ...source.unusedMappings
        .filter((key) => own.includes(key))
        .map((key) => `The mapping of ${JSON.stringify(key)} was not used.`),
    ];
    const { count, length } = importNoteLimits;
    const more = `A dry run of its source lists ${notes.length - count + 1} more notes.`;
    const kept = notes.length > count ? [...notes.slice(0, count - 1), more] : notes;
    return kept.map((note) => (note.length > length ? `${note.slice(0, length - 3)}...` : note));
  }
}
