// VM metadata as users see it: VMs are named, each change has its own result, and the keys of Holdfast's own services
// cannot be changed by mistake.

import { scheduleService } from '../../../model/backup/schedule.ts';
import { HoldfastError } from '../../../model/errors.ts';
import { haService } from '../../../model/ha/protection.ts';
import type { VmId } from '../../../model/ids.ts';
import { definedOf } from '../../../model/json.ts';
import { limits } from '../../../model/limits.ts';
import { standbyService } from '../../../model/standby/standby.ts';
import { runnerService } from '../../../model/vm/vm.ts';
import type { Clock } from '../../../ports/clock.ts';
import { forEachOf, inSlices } from '../../../ports/slices.ts';
import type {
  MetadataOutcomeReply,
  MetadataRequest,
  MetadataValuesReply,
} from '../../../schema/storage/storage.ts';
import type {
  MetadataChange,
  SetCondition,
  StorageCatalog,
  StorageMetadata,
  VmView,
} from '../../../storage/api/storage.ts';
import { serveService } from '../../services/export/disk-services.ts';
import { temporaryService } from '../../services/records/temporary.ts';

const ownServices: readonly string[] = [
  haService,
  runnerService,
  serveService,
  standbyService,
  scheduleService,
  temporaryService,
];

export const isOwnService = (service: string): boolean => ownServices.includes(service);

export function createVmMetadata(
  storage: StorageCatalog & StorageMetadata,
  find: (nameOrId: string) => VmView,
  clock: Clock,
) {
  /** For the VMs named, or for all that are accessible. Throws `unknown-vm`. */
  function metadata(service: string, key: string, names?: readonly string[]): MetadataValuesReply {
    // Each VM once: a value may be large, and a short query can name its VM thousands of times.
    const unique = new Map([...new Set(names)].map(find).map((view) => [view.vm, view]));
    const named = names && [...unique.values()];
    const { values: found, objectReads } = storage.getMetadata(
      service,
      key,
      named?.map((view) => view.vm),
    );
    const values = new Map(found.map(({ vm, value }) => [vm, value]));
    const views = named ?? [...values.keys()].flatMap((vm) => storage.vm(vm) ?? []);
    const having = views.filter((view) => values.has(view.vm));
    const others = views.filter((view) => !values.has(view.vm));
    return {
      values: having.map(({ vm, name, revision }) => ({
        vm,
        name,
        value: values.get(vm) ?? null,
        revision,
      })),
      without: namesOf(others.filter((view) => view.accessible.accessible)),
      inaccessible: namesOf(others.filter((view) => !view.accessible.accessible)),
      objectReads,
    };
  }

  /** Applies each change independently of the others. The outcomes are in the order of the requests. */
  async function setMetadata(changes: readonly MetadataRequest[]): Promise<MetadataOutcomeReply[]> {
    const outcomes = changes.map(({ vm }) => done(vm));
    const possible: { readonly at: number; readonly change: MetadataChange }[] = [];
    const resolving = forEachOf(changes.entries(), ([at, request]) => {
      try {
        possible.push({ at, change: changeOf(find(request.vm).vm, request) });
      } catch (error) {
        if (!(error instanceof HoldfastError)) throw error;
        outcomes[at] = failed(request.vm, error);
      }
    });
    await inSlices(clock, resolving);
    const results = await storage.setAllMetadata(possible.map(({ change }) => change));
    for (const [index, { at }] of possible.entries()) {
      const error = results[index]?.error ?? null;
      if (error !== null) outcomes[at] = failed(changes[at]?.vm ?? '', error);
    }
    return outcomes;
  }

  return { metadata, setMetadata };
}

function changeOf(vm: VmId, request: MetadataRequest): MetadataChange {
  const { service, key, value, expected, revision } = request;
  if (isOwnService(service)) {
    throw new HoldfastError(
      'bad-request',
      `service: ${service} is reserved for Holdfast and is read-only`,
    );
  }
  const condition: SetCondition = {
    withinBytes: limits.maxMetadataBytes,
    writer: 'user',
    ...definedOf({ expected, revision }),
  };
  return { vm, service, key, value, condition };
}

const done = (vm: string): MetadataOutcomeReply => ({ vm, done: true, code: null, message: null });

const failed = (vm: string, { code, message }: HoldfastError): MetadataOutcomeReply => ({
  vm,
  done: false,
  code,
  message,
});

const namesOf = (views: readonly VmView[]) => views.map((view) => view.name);
