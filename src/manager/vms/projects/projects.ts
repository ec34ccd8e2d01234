// Projects and their grants, as cluster settings, and the project that a VM or a backup belongs to.

import type { Backup } from '../../../model/backup/backup.ts';
import { isSameSite } from '../../../model/backup/handover.ts';
import { HoldfastError } from '../../../model/errors.ts';
import { objectId, type VmId } from '../../../model/ids.ts';
import { assertRoom, type Precondition } from '../../../model/settings/editor.ts';
import {
  type ProjectRole,
  type StoredGrant,
  type StoredProject,
  unknownProject,
} from '../../../model/settings/projects.ts';
import type { SetSetting, SettingWrite } from '../../../model/settings/settings.ts';
import type { VmSpec } from '../../../model/vm/vm.ts';
import { atOnce, flatMapOf, inSlices, pacing, type Work } from '../../../ports/slices.ts';
import type { ProjectChangeBody, ProjectReply } from '../../../schema/access/projects.ts';
import type { VmView } from '../../../storage/api/storage.ts';
import { violationsOf } from '../../context/quotas/card-rules.ts';
import { totalOf, usageOf } from '../../context/quotas/usage.ts';
import { bridgeNamed } from '../../network/cards/private-cards.ts';
import { checkedRange } from '../../network/cards/security.ts';
import { refused } from '../../refused.ts';
import { requireRepositories } from '../../services/repositories/requests.ts';
import type { ManagerContext } from '../../shared-context.ts';
import { unknownNameWarnings } from './unknown-names.ts';

const maxProjects = 200;
const maxGrants = 2000;
const defaults = {
  networks: [],
  images: [],
  policies: ['default'],
  storages: ['default'],
  repositories: [],
  quota: { cpus: null, memoryBytes: null, diskBytes: null },
};

type Saved = Promise<ProjectReply & SettingWrite & { readonly warnings?: readonly string[] }>;
export type Grantee = Pick<StoredGrant, 'kind' | 'subject'>;

export class Projects {
  readonly #context: ManagerContext;

  constructor(context: ManagerContext) {
    this.#context = context;
  }

  async list(): Promise<ProjectReply[]> {
    const { settings, storage, clock } = this.#context;
    const vms = Map.groupBy(storage.vms(), ({ spec }) => spec.project);
    const pace = pacing(clock);
    const replies: ProjectReply[] = [];
    for (const name of [...settings.all('project').keys()].sort()) {
      await pace();
      if (this.stored(name)) replies.push(await inSlices(clock, this.#reply(name, vms.get(name))));
    }
    return replies;
  }

  stored(name: string): StoredProject | null {
    return this.#context.settings.get('project', name);
  }

  show(name: string): ProjectReply {
    return atOnce(this.#reply(name, this.#vmsOf(name)));
  }

  /** Like `show`, and other work runs in between. */
  showInSlices(name: string): Promise<ProjectReply> {
    return inSlices(this.#context.clock, this.#reply(name, this.#vmsOf(name)));
  }

  #vmsOf(name: string): VmView[] {
    return this.#context.storage.vms().filter(({ spec }) => spec.project === name);
  }

  *#reply(name: string, vms: readonly VmView[] = []): Work<ProjectReply> {
    const { settings } = this.#context;
    const { id: _, ...project } = this.#find(name);
    const grants = this.#grants(name).flatMap(([, { kind, subject, role }]) => {
      const grantee = kind === 'user' ? settings.get('user', subject)?.name : subject;
      return grantee === undefined ? [] : { kind, name: grantee, role };
    });
    const { filter = null, addresses = [], pools = [] } = project;
    const violations = yield* flatMapOf(vms, (vm) => violationsOf(project, [vm]));
    const filtering = { filter, addresses, violations };
    const used = totalOf(yield* flatMapOf(vms, (vm) => [usageOf(vm)]));
    return { name, ...project, pools, ...filtering, used, vms: vms.length, grants };
  }

  create(name: string, change: ProjectChangeBody): Saved {
    const { settings, random, clock } = this.#context;
    return settings.edit((set) => {
      if (this.stored(name) !== null) {
        throw new HoldfastError('name-in-use', `Project ${name} already exists`, { hint: '' });
      }
      assertRoom(settings.all('project').size, maxProjects, 'projects');
      const fresh = { ...defaults, id: random.id(), createdAt: Math.floor(clock.wallTime()) };
      return this.#save(set, name, fresh, change);
    });
  }

  change(name: string, change: ProjectChangeBody, condition?: Precondition): Saved {
    return this.#context.settings.edit(
      (set) => this.#save(set, name, this.#find(name), change),
      condition,
    );
  }

  remove(name: string, condition?: Precondition): Saved {
    const { settings, storage } = this.#context;
    return settings.edit(async (set) => {
      await storage.caughtUp();
      const project = await this.showInSlices(name);
      if (project.vms > 0) {
        throw new HoldfastError('conflict', `Project ${name} still has VMs`, {
          hint: `Remove or move them first: \`holdfast vm list --project ${name}\` shows them.`,
        });
      }
      if ([...settings.all('firewallGroup').values()].some((one) => one.project === name)) {
        throw new HoldfastError('conflict', `Project ${name} still has firewall groups`, {
          hint: 'Remove them first: `holdfast firewall list` shows them.',
        });
      }
      const { id } = this.#find(name);
      if ([...settings.all('privateNetwork').values()].some((one) => one.project?.id === id)) {
        throw new HoldfastError('conflict', `Project ${name} still has private networks`, {
          hint: 'Remove them first: `holdfast private-network list` shows them.',
        });
      }
      await Promise.all(this.#grants(name).map(([key]) => set('projectGrant', null, key)));
      return { ...project, ...(await set('project', null, name)) };
    }, condition);
  }

  /** Null revokes. A new role keeps the grant's key, so that it loses against a revocation in another partition. */
  grant(name: string, grantee: Grantee, role: ProjectRole | null): Saved {
    const { settings, random } = this.#context;
    return settings.edit(async (set) => {
      const [first, ...duplicates] = this.#grants(name)
        .filter(([, { kind, subject }]) => kind === grantee.kind && subject === grantee.subject)
        .map(([key]) => key);
      if (first === undefined && role === null)
        throw refused(grantee.kind, `it has no grant in project ${name}`);
      if (first === undefined) assertRoom(settings.all('projectGrant').size, maxGrants, 'grants');
      for (const key of duplicates) await set('projectGrant', null, key);
      const grant = role && { project: this.#find(name).id, ...grantee, role };
      const written = await set('projectGrant', grant, first ?? random.id());
      return { ...(await this.showInSlices(name)), ...written };
    });
  }

  /** The VMs of all projects that have this id, or this name in any case. */
  vmsCalled(nameOrId: string) {
    const { storage } = this.#context;
    const byId = storage.vm(nameOrId as VmId);
    return [...(byId === null ? [] : [byId]), ...storage.vmsNamed(nameOrId)];
  }

  /** The names after which VMs outside the project start. */
  awaitedOutside(project: string): Set<string> {
    const others = this.#context.storage.vms().filter(({ spec }) => spec.project !== project);
    return new Set(others.flatMap(({ spec }) => spec.after ?? []));
  }

  /** The bridge that a card of this VM would get for the name of a private network. Throws if there is none. */
  privateBridge(name: string, vm: Pick<VmSpec, 'project' | 'nics'>): string {
    return bridgeNamed(name, vm, this.#context.settings);
  }

  ownerOfObject(id: string): VmId | undefined {
    return this.#context.storage.object(objectId(id))?.vm;
  }

  /** Null: the VM is in no project. Undefined: this host knows no VM with this id. */
  ofVm(id: string): string | null | undefined {
    const view = this.#context.storage.vm(id as VmId);
    return view === null ? undefined : (view.spec.project ?? null);
  }

  /** Backups move with their VM. Those of a removed VM stay in the project that they were made in, and go neither to a
   * later project of that name nor to one of another cluster. */
  ofBackup(backup: Backup): string | null {
    const { vm, project = '', createdAt } = backup;
    const now = this.ofVm(vm);
    if (now !== undefined || !isSameSite(backup, this.#context)) return now ?? null;
    return createdAt >= (this.stored(project)?.createdAt ?? Infinity) ? project : null;
  }

  async ofBackupIn(
    repository: string,
    id: string,
  ): Promise<{ project: string | null; vmName: string }> {
    const { backup } = await requireRepositories(this.#context).read({ path: repository }, id);
    return { project: this.ofBackup(backup), vmName: backup.vmName };
  }

  #find(name: string): StoredProject {
    const project = this.stored(name);
    if (project === null) throw unknownProject(name);
    return project;
  }

  #grants(name: string): [string, StoredGrant][] {
    const { id } = this.#find(name);
    return [...this.#context.settings.all('projectGrant')].filter(
      ([, { project }]) => project === id,
    );
  }

  async #save(
    set: SetSetting,
    name: string,
    before: StoredProject,
    change: ProjectChangeBody,
  ): Saved {
    for (const network of change.networks ?? []) {
      const [from = 1, to = from] = network.split(':')[1]?.split('-').map(Number) ?? [];
      if (from >= 1 && from <= to && to <= 4094) continue;
      throw refused('networks', `expected ascending VLANs from 1 to 4094, found ${network}`);
    }
    const addresses = change.addresses?.map((one) => checkedRange('addresses', one));
    const project = {
      ...before,
      ...change,
      ...(addresses && { addresses: [...new Set(addresses)] }),
      quota: { ...before.quota, ...change.quota },
    };
    const written = await set('project', project, name);
    const warnings = await unknownNameWarnings(this.#context, change);
    return {
      ...(await this.showInSlices(name)),
      ...written,
      ...(warnings.length > 0 && { warnings }),
    };
  }
}
