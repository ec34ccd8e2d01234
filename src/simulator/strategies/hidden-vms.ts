// Where a conventional HA keeps its file: in an object of the same store, because there is no other storage. The file
// is the metadata in the namespace object of a hidden VM that is never powered on. So the store decides who can write
// it (whoever reaches a majority of the object's voters), and each host's directory has the last copy that reached it.
//
// The simulator creates these VMs before anything else, pinned to the hosts named here.

import type { HaStorage } from '../../ha/api.ts';
import { type HostId, hostId, type VmId } from '../../model/ids.ts';
import type { JsonValue } from '../../model/json.ts';
import type { NamespaceRecord, ObjectRecord } from '../../model/record.ts';
import { defaultVm, mebibyte } from '../../scenario/defaults.ts';
import type { ScenarioHost, ScenarioVm, Strategies } from '../../scenario/scenario.ts';

/** The metadata service of the file's content: one key per VM, because one value is at most 16 KiB. */
export const fileService = 'ha-file';

export const fileName = 'ha-protection';
const segmentPrefix = 'ha-segment-';

export const segmentName = (host: HostId): string => `${segmentPrefix}${host}`;

/** Whether a VM is a file of these strategies, and so not to be counted, shown or checked. */
export function isHidden(name: string): boolean {
  return name === fileName || name.startsWith(segmentPrefix);
}

/** The VMs that the simulator has to create for these strategies. The single file of `central-file` and `witness-file`
 * is placed as in the patent's example: the data is on the first two hosts, which must not be witnesses, and the third
 * one only votes. */
export function hiddenVms(strategies: Strategies, hosts: readonly ScenarioHost[]): ScenarioVm[] {
  const fileHosts = hosts.slice(0, 3).map((host) => host.name);
  switch (strategies.protection) {
    case 'namespace-metadata':
    case 'per-vm-file':
      return [];
    case 'central-file':
    case 'witness-file':
      return [hiddenVm(fileName, odd(fileHosts))];
    case 'segmented-file':
      return hosts
        .filter((host) => host.kind === 'full') // a witness is never master and holds no data
        .map(({ name }) => hiddenVm(segmentName(hostId(name)), [name]));
  }
}

/** Drops the last of an even number of hosts, because an object has an odd number of voters. */
function odd(hosts: readonly string[]): readonly string[] {
  return hosts.length % 2 === 1 ? hosts : hosts.slice(0, -1);
}

function hiddenVm(name: string, on: readonly string[]): ScenarioVm {
  return {
    ...defaultVm,
    name,
    memoryBytes: 16 * mebibyte,
    disksBytes: [mebibyte],
    policy: { failuresToTolerate: (on.length - 1) / 2, stripes: 1 },
    components: on,
    required: ['namespace'],
    protected: false,
    priority: 'lowest',
    powered: false,
  };
}

/** A hidden VM as one host sees it. */
export class HiddenVm {
  readonly #storage: HaStorage;
  readonly #name: string;
  #vm: VmId | null = null;

  constructor(storage: HaStorage, name: string) {
    this.#storage = storage;
    this.#name = name;
  }

  /** Null while this host does not know the VM. */
  get vm(): VmId | null {
    this.#vm ??= this.#storage.vms().find((view) => view.name === this.#name)?.vm ?? null;
    return this.#vm;
  }

  /** Whether the VM's namespace object, which is the file itself, is accessible; nothing can be written without it. */
  isAccessible(): boolean {
    return this.vm !== null && isNamespaceAccessible(this.#storage, this.vm);
  }

  /** The last content that reached this host, whether the file is accessible or not. */
  content(): Readonly<Record<string, JsonValue>> {
    if (this.vm === null) return {};
    return recordOf(this.#storage, this.vm)?.metadata[fileService] ?? {};
  }
}

function isNamespaceAccessible(storage: HaStorage, vm: VmId): boolean {
  const namespace = storage.vm(vm) === null ? [] : storage.objects(vm);
  return namespace.find((object) => object.kind === 'namespace')?.accessible.accessible === true;
}

/** The VM's record in this host's directory. `knowledge` returns it, because that is what hosts tell each other of a
 * VM. */
export function recordOf(storage: HaStorage, vm: VmId): NamespaceRecord | null {
  if (storage.vm(vm) === null) return null;
  const entries = storage.exportEntries(vm) as unknown as readonly {
    readonly record: ObjectRecord;
  }[];
  for (const { record } of entries) if (record.kind === 'namespace') return record;
  return null;
}
