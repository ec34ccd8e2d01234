// Copies what survives of a VM's disks to the disks of a new VM. The sources are not locked, so each is inspected before
// and after the copy: if the VM has come back and used them, the copy would be of no single moment, and is refused.

import { HoldfastError } from '../../model/errors.ts';
import { action, advise } from '../../model/facts/action.ts';
import type { ObjectId, VmId } from '../../model/ids.ts';
import type { NamespaceRecord } from '../../model/record.ts';
import { compareFences, type DiskRecord } from '../../model/record.ts';
import { deviceDisks, layersOf } from '../../model/snapshots/chain.ts';
import { recordedChain } from '../../model/storage/recorded-chain.ts';
import { liveRestoreOf } from '../../model/vm/snapshot.ts';
import { isSwap } from '../../model/vm/swap.ts';
import { type ObjectDisk, objectDisks, specOf } from '../../model/vm/vm.ts';
import { type TypedPeer, typedPeer } from '../../peer/typed-peer.ts';
import type { SalvagedDisk, StorageSalvage, SurvivingDisk } from '../api/salvage.ts';
import type { BlockDevice } from '../block/block-device.ts';
import { requireVm } from '../directory/directory.ts';
import { assertSupportedWithDisks } from '../directory/needs.ts';
import type { DirectoryParts } from '../directory/parts.ts';
import { withBareFiles } from './bare-files.ts';
import { openImageReader } from './image-reader.ts';
import { MergedReader } from './merged-reader.ts';
import type { SalvageMessages } from './messages.ts';
import { formerVm, type RemainsOptions, remainsOf } from './remains.ts';
import { describe, inspect, overlayOf, setback, survey, surveyLayouts } from './survey.ts';
import { pieceReader, type Source, SurvivorReader } from './survivor-reader.ts';

interface Options extends RemainsOptions, Pick<DirectoryParts, 'self' | 'records' | 'isReadable'> {
  readonly openDisk: (record: DiskRecord) => BlockDevice | null;
}

export function createSalvage({ self, directory, openDisk, ...options }: Options): StorageSalvage {
  async function sourcesOf(
    vm: VmId,
  ): Promise<{ namespace: NamespaceRecord; sources: Source[]; peer: TypedPeer<SalvageMessages> }> {
    const { records: remains, peer } = await remainsOf({ directory, ...options }, vm);
    const namespace = requireVm(remains, vm, self);
    assertSupportedWithDisks(remains, namespace);
    const all = objectDisks(specOf(namespace).disks ?? []).map(({ name }) => name);
    const disks = disksOf(namespace);
    const sources = [...disks, ...disks.flatMap(({ name }) => layersIn(namespace, name))].map(
      async (spec) => {
        const object = namespace.disks[all.indexOf(spec.name)];
        const record = object === undefined ? null : remains.disk(object);
        const stripes = record === null ? [] : await survey(peer, record, 'complete');
        // The definition is behind a disk whose resize is not settled, and the guest may have used the new space.
        const chain = object && recordedChain(namespace, object);
        const sizeBytes = Math.max(chain?.sizeBytes ?? spec.sizeBytes, record?.sizeBytes ?? 0);
        const overlay = spec.overlay === true ? object : undefined;
        return { record, stripes, overlay, view: describe({ ...spec, sizeBytes }, stripes) };
      },
    );
    return { namespace, peer, sources: await Promise.all(sources) };
  }

  const disksOf = (vm: NamespaceRecord) =>
    objectDisks(deviceDisks(specOf(vm).disks ?? [])).filter((disk) => !isSwap(disk));

  /** A revert that has begun may have emptied a part of the later layers. */
  function layersIn(vm: NamespaceRecord, disk: string): ObjectDisk[] {
    const { disks = [], snapshots } = specOf(vm);
    return layersOf({ disks }, disk, snapshots?.find(({ state }) => state === 'reverting')?.id);
  }

  function targetOf(vm: VmId, index: number): BlockDevice {
    const object = requireVm(directory, vm, self).disks[index];
    const record = object === undefined ? null : directory.disk(object);
    const disk = record === null ? null : openDisk(record);
    if (disk === null) throw new HoldfastError('stopped', 'The disks of the new VM were closed');
    return disk;
  }

  return {
    readImage: (image) => readImage({ self, directory, ...options }, image),
    readObject: (object) => readObject(options, object, ''),
    formerVm: (nameOrId) => formerVm({ directory, ...options }, nameOrId),
    async surveyDisks(vm) {
      const { namespace, sources } = await sourcesOf(vm);
      return {
        namespace,
        disks: sources.map(({ view }) => view),
      };
    },
    async salvageDisks(from, to, accepted, { isCancelled, flatten, onProgress, merges }) {
      const { namespace, sources, peer } = await sourcesOf(from);
      assertNoWorse(accepted, sources);
      const targets = disksOf(requireVm(directory, to, self)).map(({ name }) => name);
      const readerOf = async (source: Source): Promise<SurvivorReader | MergedReader> => {
        if (!merges || source.record === null) return new SurvivorReader(peer, source, isCancelled);
        const layouts = await surveyLayouts(peer, source.record, 'all');
        const all = await Promise.all(layouts.map((layout) => withBareFiles(peer, layout)));
        return new MergedReader(source, all, pieceReader(peer, isCancelled));
      };
      const salvaged: SalvagedDisk[] = [];
      const copied = sources.filter(({ view }) => targets.includes(view.name));
      const bytesOf = (some: readonly Source[]): number =>
        some.reduce((sum, { view }) => sum + view.sizeBytes, 0);
      for (const [index, source] of copied.entries()) {
        const place = targets.indexOf(source.view.name);
        const report = (doneBytes: number): void =>
          onProgress(
            bytesOf(copied.slice(0, index)) +
              Math.min(Math.round(doneBytes), source.view.sizeBytes),
            bytesOf(copied),
          );
        const names = layersIn(namespace, source.view.name).map(({ name }) => name);
        const layers = sources.filter(({ view }) => names.includes(view.name));
        const base = await readerOf(source);
        const readers = [base, ...(await Promise.all(layers.map(readerOf)))];
        const chain = readers.slice(0, 1 + usableCount(layers)).map((reader, at) => {
          const object = layers[at - 1]?.overlay;
          const overlay = object && { object, diskBytes: base.sizeBytes };
          return { name: reader.name, reader, overlay };
        });
        const hasBackup = liveRestoreOf(specOf(namespace))?.disks[base.name] !== undefined;
        if (chain.length === 1 && !hasBackup) await base.copyTo(targetOf(to, place), report);
        else await flatten(chain, source.view.name, report);
        salvaged.push(...readers.map((reader) => reader.outcome()));
      }
      await Promise.all(sources.map((source) => assertUnchanged(peer, source)));
      return salvaged;
    },
  };
}

async function readImage(options: Omit<Options, 'openDisk'>, image: VmId) {
  const object = requireVm(options.directory, image, options.self).disks[0] as ObjectId;
  return readObject(options, object, 'Remove the image, and add it again.');
}

function readObject(
  { peer, records, isReadable }: Pick<Options, 'peer' | 'records' | 'isReadable'>,
  object: ObjectId,
  hint: string,
) {
  const readRecord = () => records.changeDisk(object, (current) => current);
  return openImageReader({ peer: typedPeer<SalvageMessages>(peer), isReadable, readRecord, hint });
}

/** The layers below the first that is missing show the disk at one instant. With those above it they would not. */
function usableCount(layers: readonly Source[]): number {
  const missing = layers.findIndex(
    ({ view, stripes }) =>
      view.state === 'lost' ||
      view.state === 'partial' ||
      stripes.some(([best]) => best?.lonePartial),
  );
  return missing < 0 ? layers.length : missing;
}

function assertNoWorse(accepted: readonly SurvivingDisk[], sources: readonly Source[]): void {
  for (const [index, disk] of accepted.entries()) {
    const problem = setback(disk, sources[index]?.stripes ?? []);
    if (problem === null) continue;
    throw new HoldfastError('conflict', problem, {
      hint: 'Nothing was copied. Check the survivors with `holdfast vm recover`, and try again.',
    });
  }
}

async function assertUnchanged(
  peer: TypedPeer<SalvageMessages>,
  { record, stripes }: Source,
): Promise<void> {
  for (const best of stripes.flatMap(([one]) => [one, one && overlayOf(one)])) {
    if (record === null || best?.facts == null) continue;
    const { facts, problem } = await inspect(peer, record, best.component);
    const where = `${record.name} on ${best.component.host}`;
    if (facts === null) throw new HoldfastError('unreachable', `Cannot check ${where}: ${problem}`);
    const isSame =
      compareFences(facts.fence, best.facts.fence) === 0 &&
      facts.lastWriteAt === best.facts.lastWriteAt;
    if (isSame) continue;
    throw new HoldfastError('conflict', `${where} was used while it was being copied`, {
      hint: advise`The original VM may be accessible again: see ${action('GET /v1/vms')}.`,
    });
  }
}
