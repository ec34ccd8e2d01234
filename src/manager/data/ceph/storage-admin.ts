// Adds, changes, lists and removes named storages. A definition is a cluster setting.

import { HoldfastError } from '../../../model/errors.ts';
import { action, advise, option } from '../../../model/facts/action.ts';
import { labelRule } from '../../../model/names.ts';
import { changedMeanwhile } from '../../../model/settings/editor.ts';
import { currentConf } from '../../../model/settings/followed-monitors.ts';
import type { SettingWrite } from '../../../model/settings/settings.ts';
import { namedStorageOf } from '../../../model/storage/backing.ts';
import {
  cephNamePattern,
  clientConf,
  isCephKey,
  withoutClientPrefix,
} from '../../../model/storage/ceph-conf.ts';
import { cephClientsKey, readClients } from '../../../model/storage/clients.ts';
import {
  diskMovesKey,
  type MoveState,
  movedAt,
  readMoveState,
} from '../../../model/storage/disk-move.ts';
import {
  builtInStorage,
  placeText,
  type StorageDefinition,
} from '../../../model/storage/storage.ts';
import { namesText } from '../../../model/text/names-text.ts';
import { rbdDisks, runnerService } from '../../../model/vm/vm.ts';
import { within } from '../../../ports/clock.ts';
import type { PoolUsage } from '../../../ports/disk-provider.ts';
import type {
  StorageChangeBody,
  StorageReply,
  StorageRequestBody,
  StorageSavedReply,
} from '../../../schema/storage/ceph.ts';
import { knownValue, knownValues } from '../../../storage/api/metadata.ts';
import type { StorageCatalog, StorageMetadata, VmView } from '../../../storage/api/storage.ts';
import { refused } from '../../refused.ts';
import { assertNoItems, itemsWithImage, purgeItem } from '../../services/vm/bin-items.ts';
import type { ManagerContext } from '../../shared-context.ts';
import { agreedFsid, HostCheck } from './host-check.ts';
import { builtInInfo, cephInfo, type StorageFacts, stateOf } from './storage-views.ts';

/** A list must not wait for a Ceph that is silent. */
const usageTimeoutMs = 1500;
const maxNamed = 5;

/** Calls that name a storage reject with `unknown-storage`. */
export class NamedStorages {
  readonly #context: ManagerContext;
  readonly #check: HostCheck;
  /** A query that hangs is not repeated. */
  readonly #usages = new Map<string, Promise<PoolUsage | null>>();

  constructor(context: ManagerContext) {
    this.#context = context;
    this.#check = new HostCheck(context);
  }

  async list(): Promise<StorageReply[]> {
    const facts = this.#facts();
    const pools = [...this.#context.settings.all('storage').keys()].map(async (name) =>
      cephInfo(name, this.#inUse(name), await this.#usage(name), facts),
    );
    return [builtInInfo(facts), ...(await Promise.all(pools))];
  }

  async show(name: string): Promise<StorageReply> {
    if (name === builtInStorage) return builtInInfo(this.#facts());
    return cephInfo(name, this.#inUse(name), await this.#usage(name), this.#facts());
  }

  /** Rejects with `storage-refused` if a host fails the check, and stores nothing then. */
  async add(request: StorageRequestBody): Promise<StorageSavedReply> {
    const { settings, clock, emit } = this.#context;
    const { name, force = false } = request;
    if (!labelRule.allows(name)) throw refused('name', `expected ${labelRule.syntax}`);
    const assertFree = ({ fsid, pool, namespace }: Partial<StorageDefinition>): void => {
      if (name === builtInStorage || settings.get('storage', name) !== null) {
        throw new HoldfastError('name-in-use', `There is a storage named ${name} already`);
      }
      for (const [other, one] of settings.all('storage')) {
        if (one.fsid !== fsid || one.pool !== pool || one.namespace !== namespace) continue;
        throw new HoldfastError('name-in-use', `Storage ${other} has ${placeText(one)} already`);
      }
    };
    assertFree({});
    const wanted = { ...request, createdAt: clock.wallTime() };
    const outcome = `Storage ${name} was not added`;
    const saved = await this.#save(name, wanted, { outcome, force }, assertFree);
    emit('storage.added', `Added storage ${name} (${placeText(request)})`, undefined, {
      storage: name,
    });
    return saved;
  }

  async change(
    name: string,
    { force = false, ...change }: StorageChangeBody,
  ): Promise<StorageSavedReply> {
    const current = this.#definition(name);
    const fields = Object.keys(change).join(', ');
    if (fields === '') throw refused('The request', 'expected conf, user or key');
    const { storage, upgrade } = this.#context;
    const relayed = upgrade.has('relayReconnect') ? [] : vmsWithRelays(storage, name);
    if (relayed.length > 0 && !force) {
      const text = `Storage ${name} was not changed: that would kill VM ${namesText(relayed, maxNamed)}, whose disk has moved there since its start`;
      const hint = advise`Finish the upgrade, or migrate or restart these VMs first, or add ${option('force', '--force')}.`;
      throw new HoldfastError('conflict', text, { hint });
    }
    const assertUnchanged = (): void => {
      if (JSON.stringify(this.#definition(name)) === JSON.stringify(current)) return;
      throw changedMeanwhile(`Storage ${name}`);
    };
    const options = { outcome: `Storage ${name} was not changed`, force };
    const saved = await this.#save(
      name,
      { ...this.#inUse(name), ...change },
      options,
      assertUnchanged,
    );
    const text = `Storage ${name} was changed: ${fields}`;
    this.#context.emit('storage.changed', text, undefined, { storage: name });
    return saved;
  }

  async setDefault(name: string): Promise<SettingWrite> {
    const { settings, emit } = this.#context;
    const write = await settings.change('defaultStorage', () => {
      if (name !== builtInStorage) this.#definition(name);
      return name === builtInStorage ? null : { name };
    });
    emit('storage.changed', `The default storage is ${name}`, undefined, { storage: name });
    return write;
  }

  /** Rejects with `conflict` while VMs use it, or it is the default. Without `purge`, also while the recycle bin has images there. */
  async remove(name: string, purge = false): Promise<SettingWrite> {
    const { settings, storage, runner, emit } = this.#context;
    await storage.caughtUp();
    this.#assertUnused(name);
    const items = () => itemsWithImage(storage, (disk) => disk.storage === name);
    const what = `Storage ${name} cannot be removed`;
    if (!purge) assertNoItems(this.#context, items(), what);
    for (const one of items()) await purgeItem(storage, one, `storage ${name} is being removed`);
    await runner.baseImages.removeFrom(name);
    return settings.edit(async (set) => {
      this.#assertUnused(name);
      if (!purge) assertNoItems(this.#context, items(), what);
      const write = await set('storage', null, name);
      if (settings.get('storageMonitors', name) !== null) await set('storageMonitors', null, name);
      emit('storage.removed', `Removed storage ${name}`, undefined, { storage: name });
      return write;
    });
  }

  #assertUnused(name: string): void {
    const { storage } = this.#context;
    const definition = this.#definition(name);
    const { vms: owners, isDefault } = cephInfo(name, definition, null, this.#facts());
    const vms = [...new Set([...owners, ...vmsWithSpareImages(storage, name)])];
    if (vms.length > 0) {
      const text = `Storage ${name} has disks of VM ${namesText(vms, maxNamed)}`;
      const hint = 'It can be removed once no VM has a disk on it.';
      throw new HoldfastError('conflict', text, { hint });
    }
    if (isDefault) {
      const hint = advise`Choose another first: ${action('POST /v1/storages/:storage/default', { storage: 'builtin' })}.`;
      throw new HoldfastError('conflict', `Storage ${name} is the default`, { hint });
    }
  }

  /** `assertAllowed` runs after the check, which takes seconds. */
  async #save(
    name: string,
    wanted: Omit<StorageDefinition, 'type'>,
    options: Parameters<typeof agreedFsid>[2],
    assertAllowed: (definition: StorageDefinition) => void,
  ): Promise<StorageSavedReply> {
    const { candidate, ignoredOptions } = validated(wanted);
    const names = this.#facts().hosts.map((host) => host.name);
    const results = await this.#check.run(name, candidate, names);
    const definition = { ...candidate, fsid: agreedFsid(results, candidate, options) };
    const write = await this.#context.settings.edit((set) => {
      assertAllowed(definition);
      return set('storage', definition, name);
    });
    const hosts = results.map(({ host, problem }) => {
      return { host, problem, state: problem === null ? 'ok' : 'failed' } as const;
    });
    const info = cephInfo(name, definition, await this.#usage(name), this.#facts());
    return { ...info, hosts, state: stateOf(hosts), ...write, ignoredOptions };
  }

  #definition(name: string): StorageDefinition {
    if (name === builtInStorage)
      throw refused(name, 'the built-in store cannot be changed or removed');
    const definition = this.#context.settings.get('storage', name);
    if (definition !== null) return definition;
    throw new HoldfastError('unknown-storage', `There is no storage named ${name}`);
  }

  /** The definition with the monitors that Ceph has named last. */
  #inUse(name: string): StorageDefinition {
    const definition = this.#definition(name);
    return { ...definition, conf: currentConf(this.#context.settings, name, definition.conf) };
  }

  #facts(): StorageFacts {
    const { runner, storage, hosts, isWitness } = this.#context;
    return {
      defaultStorage: runner.cephPools.defaultStorage() ?? builtInStorage,
      hosts: hosts().filter(({ name }) => !isWitness(name)),
      vms: storage.vms().filter(({ spec }) => spec.libraryImage === undefined),
      clientsOf: (vm) => readClients(knownValue(storage, runnerService, cephClientsKey, vm)),
    };
  }

  #usage(name: string): Promise<PoolUsage | null> {
    const { runner, clock } = this.#context;
    const query = async () => await runner.cephPools.provider(name).usage();
    const usage = this.#usages.getOrInsertComputed(name, () =>
      query()
        .catch(() => null)
        .finally(() => this.#usages.delete(name)),
    );
    return within(clock, usageTimeoutMs, usage);
  }
}

/** No error repeats a value: a key may have been given in the wrong field. */
function validated(wanted: Omit<StorageDefinition, 'type'>): {
  readonly candidate: StorageDefinition;
  readonly ignoredOptions: readonly string[];
} {
  const { pool, namespace, key, createdAt } = wanted;
  const user = withoutClientPrefix(wanted.user);
  const names = { pool, ...(namespace !== undefined && { namespace }), user };
  for (const [field, value] of Object.entries(names)) {
    if (cephNamePattern.test(value)) continue;
    throw refused(field, 'expected a name of letters, digits, dots, hyphens and underscores');
  }
  if (!isCephKey(key)) throw refused('key', 'expected a cephx key in base64');
  const conf = clientConf(wanted.conf, user);
  const [problem] = conf.problems;
  if (problem !== undefined) throw refused(`conf, line ${problem.line}`, problem.message);
  const fsid = wanted.fsid ?? conf.fsid;
  if (fsid !== (conf.fsid ?? fsid)) {
    throw refused('conf', `it names Ceph cluster ${conf.fsid}, and the storage is in ${fsid}`);
  }
  const base = { type: 'ceph', conf: conf.text, ...names, key, createdAt } as const;
  return { candidate: fsid === null ? base : { ...base, fsid }, ignoredOptions: conf.ignored };
}

type MoveCatalog = Pick<StorageCatalog, 'vms'> & Pick<StorageMetadata, 'getMetadata'>;

function vmsWhere(catalog: MoveCatalog, test: (state: MoveState, vm: VmView) => boolean): string[] {
  const values = knownValues(catalog, runnerService, diskMovesKey);
  const states = new Map(values.map(({ vm, value }) => [vm, value]));
  const found = catalog.vms().filter((view) => test(readMoveState(states.get(view.vm)), view));
  return found.map(({ name }) => name);
}

/** VMs with the target of a move, or an image that is still to be deleted, on the storage. The unused base of
 * a library image does not count: the removal of the storage has just made it so. Nor does the recycle bin, which gives way,
 * or the RBD snapshots of an image that is deleted as a whole. */
function vmsWithSpareImages(catalog: MoveCatalog, storage: string): string[] {
  return vmsWhere(catalog, ({ spares }) =>
    spares.some(
      ({ disk, role, keepsImage }) =>
        namedStorageOf(disk) === storage &&
        role !== 'binned' &&
        !(keepsImage && !('adopted' in disk)) &&
        !(role === 'garbage' && 'isBase' in disk),
    ),
  );
}

/** Running VMs whose I/O to the storage passes through the daemon's own connection. */
function vmsWithRelays(catalog: MoveCatalog, storage: string): string[] {
  return vmsWhere(catalog, (state, { lock, spec }) => {
    const moved = lock.holder === null ? {} : movedAt(state, lock.epoch);
    return rbdDisks(spec.disks).some((disk) => disk.storage === storage && disk.name in moved);
  });
}
