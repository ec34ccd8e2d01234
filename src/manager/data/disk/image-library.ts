// Adds, lists and removes the images of the library. An image is written as the import of a VM is, so an interruption leaves
// nothing.

import { badField, HoldfastError } from '../../../model/errors.ts';
import { action, advise } from '../../../model/facts/action.ts';
import { catalogue, catalogueEntry } from '../../../model/images/catalogue.ts';
import {
  type ImageFacts,
  imageDisk,
  imagePrefix,
  isUrl,
  publicSource,
} from '../../../model/images/image.ts';
import { diskBytesFor, limits } from '../../../model/limits.ts';
import type { StoragePolicy } from '../../../model/policy.ts';
import type { ObjectDisk, VmSpec } from '../../../model/vm/vm.ts';
import type {
  ImageDownloadBody,
  ImageReply,
  ImageUploadBody,
} from '../../../schema/storage/images.ts';
import type { Task } from '../../../schema/tasks.ts';
import { sortedByName } from '../../name-order.ts';
import { findImage, type ImageView, isImage, shortName } from '../../services/images/lookup.ts';
import type { VmImport } from '../../services/vm/import.ts';
import { unlessInDoubt } from '../../services/vm/unknown-vms.ts';
import type { ManagerContext } from '../../shared-context.ts';
import { copyPlacement } from '../../vms/definition/copy.ts';
import { assertName } from '../../vms/definition/spec.ts';
import { complete, fillFrom } from '../../vms/life-cycle/with-images.ts';

const placement = { ...copyPlacement, offersDegraded: false };

export class ImageLibrary {
  readonly #context: ManagerContext;
  /** They have no record yet. */
  readonly #downloading = new Set<string>();

  constructor(context: ManagerContext) {
    this.#context = context;
  }

  list(): ImageReply[] {
    return sortedByName(this.#context.storage.vms().filter(isImage)).map((it) => this.#reply(it));
  }

  show(nameOrId: string): ImageReply {
    try {
      return this.#reply(findImage(this.#context.storage, nameOrId));
    } catch (error) {
      throw unlessInDoubt(this.#context, nameOrId, error);
    }
  }

  /** Resolves when the caller can write the image's content. */
  async begin({ name, policy, ...facts }: ImageUploadBody): Promise<VmImport> {
    return this.#begin(await this.#define(name, policy), facts);
  }

  async download(request: ImageDownloadBody, user: string | null): Promise<Task<ImageReply>> {
    const { tasks, imageSources } = this.#context;
    const { name, policy, from = name, ...given } = request;
    const { url, checksumUrl } = locate(from);
    const spec = await this.#define(name, policy);
    if (this.#downloading.has(name))
      throw new HoldfastError('name-in-use', `Image ${name} is being downloaded already`);
    this.#downloading.add(name);
    return tasks.begin({ kind: 'image.add', title: `Add image ${name}`, user }, (task) =>
      imageSources
        .using(task, async (open) => {
          task.progress('Connecting');
          const source = await open(url, { checksum: checksumUrl, ...given });
          const work = await this.#begin(spec, source.facts);
          await fillFrom(work, () => source);
          await complete(work, task);
          return this.show(work.vm);
        })
        .finally(() => this.#downloading.delete(name)),
    );
  }

  async remove(nameOrId: string): Promise<void> {
    const { storage, runner, emit } = this.#context;
    await storage.caughtUp();
    const { vm, name } = findImage(storage, nameOrId);
    await runner.baseImages.removeUnfinished(vm);
    await storage.removeVm(vm);
    emit('image.removed', `Removed image ${shortName(name)}`);
  }

  /** Refuses what is known to fail, whatever the image's size. */
  async #define(name: string, policy: ImageUploadBody['policy']): Promise<VmSpec> {
    const { storage, policies } = this.#context;
    assertName(name);
    await storage.caughtUp();
    const [other] = storage.vmsNamed(imagePrefix + name).map((it) => shortName(it.name));
    if (other !== undefined) {
      const hint = advise`Choose another name, or remove that one first: ${action('DELETE /v1/images/:image', { image: other })}.`;
      throw new HoldfastError('name-in-use', `There is an image named ${other} already`, { hint });
    }
    const spec = templateFor(name, await policies.resolve('policy', policy));
    storage.trialPlacement()(spec, placement);
    return spec;
  }

  #begin(empty: VmSpec, facts: ImageFacts): Promise<VmImport> {
    const { storage, imports, clock, emit } = this.#context;
    const spec = {
      ...empty,
      disks: empty.disks.map((disk) => ({ ...disk, sizeBytes: diskBytesFor(facts.sizeBytes) })),
      libraryImage: { ...facts, addedAt: clock.wallTime() },
    };
    return imports.begin(async (fill) => {
      await storage.createVm(spec, placement, { fill });
      emit('image.added', `Added image ${shortName(spec.name)} from ${facts.source}`);
    });
  }

  #reply({ vm, name, spec, lifecycle, accessible, dataHosts }: ImageView): ImageReply {
    const objects = this.#context.storage.objects(vm);
    const problems = accessible.accessible
      ? objects.flatMap((one) => one.problems)
      : [accessible.text];
    const usable = problems.length === 0 ? 'ready' : 'degraded';
    const states = {
      creating: 'adding',
      binned: 'removing',
      removing: 'removing',
      ready: accessible.accessible ? usable : 'inaccessible',
    } as const;
    const { policy } = objects.find(({ kind }) => kind === 'disk') ?? (spec.disks[0] as ObjectDisk);
    return {
      id: vm,
      name: shortName(name),
      checksum: null,
      ...spec.libraryImage,
      policy,
      state: states[lifecycle],
      hosts: dataHosts,
      problems: [...new Set(problems)],
    };
  }
}

function locate(from: string): { readonly url: string; readonly checksumUrl?: string } {
  const found = isUrl(from) ? { url: from } : catalogueEntry(from);
  if (found !== undefined) return found;
  const text = `${publicSource(from)} is neither an HTTP or HTTPS URL nor in the catalogue`;
  const hint = `The catalogue has ${catalogue.map(({ name }) => name).join(', ')}.`;
  throw badField('from', text, hint);
}

function templateFor(name: string, policy: StoragePolicy): VmSpec {
  return {
    name: imagePrefix + name,
    cpus: 1,
    memoryBytes: limits.minMemoryBytes,
    boot: 'disk',
    disks: [{ name: imageDisk, sizeBytes: limits.minDiskBytes, policy }],
    protected: false,
    priority: 'lowest',
    template: true,
  };
}
