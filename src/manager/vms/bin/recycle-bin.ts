// `holdfast bin`: lists, restores and purges the items of the recycle bin, and reads and writes the setting `recycleBin`.

import type { Precondition } from '../../../model/settings/editor.ts';
import { binKeepMs, type SettingWrite } from '../../../model/settings/settings.ts';
import type {
  BinItem,
  BinRestored,
  BinRestoreRequest,
  BinSetting,
} from '../../../schema/vm/recycle-bin.ts';
import { refused } from '../../refused.ts';
import {
  type Binned,
  binItems,
  findBinned,
  findItem,
  purgeItem,
} from '../../services/vm/bin-items.ts';
import type { ManagerContext } from '../../shared-context.ts';
import { relievePools } from './pool-relief.ts';
import { checkUndo, createDiskReturns } from './restore-disks.ts';
import { restoreVm } from './restore-vm.ts';

/** Calls that name an item take its id or its name, and reject with `unknown-item`. */
export class RecycleBin {
  readonly #context: ManagerContext;
  readonly #returnDisks: ReturnType<typeof createDiskReturns>;

  constructor(context: ManagerContext) {
    this.#context = context;
    this.#returnDisks = createDiskReturns(context);
    relievePools(context);
  }

  list(): BinItem[] {
    return binItems(this.#context, this.#context.containment);
  }

  /** Looks only among the items for which `isSeen` is true. */
  async show(nameOrId: string, isSeen?: (item: BinItem) => boolean): Promise<BinItem> {
    await this.#context.storage.caughtUp();
    return findItem(this.#context, nameOrId, isSeen);
  }

  async restore(
    nameOrId: string,
    request: BinRestoreRequest = {},
    user: string | null = null,
  ): Promise<BinRestored> {
    const binned = await this.find(nameOrId);
    if (!('item' in binned)) return restoreVm(this.#context, binned, request);
    if (request.name !== undefined) throw refused('name', 'only a removed VM can get another name');
    return this.#returnDisks(binned, user);
  }

  /** Lets a caller learn of a refusal before it shuts the VM down. */
  async checkUndo(nameOrId: string): Promise<void> {
    const binned = await this.find(nameOrId);
    if ('item' in binned) await checkUndo(this.#context, binned);
  }

  async purge(nameOrId: string): Promise<void> {
    await purgeItem(this.#context.storage, await this.find(nameOrId));
  }

  setting(): BinSetting {
    const { settings } = this.#context;
    const keepMs = binKeepMs(settings);
    return { keepMs, isOn: keepMs > 0 };
  }

  async setKeep(keepMs: number, condition?: Precondition): Promise<BinSetting & SettingWrite> {
    const { settings } = this.#context;
    const written = await settings.change('recycleBin', () => ({ keepMs }), '', condition);
    return { ...this.setting(), ...written };
  }

  async find(nameOrId: string): Promise<Binned> {
    await this.#context.storage.caughtUp();
    return findBinned(this.#context, nameOrId);
  }
}
