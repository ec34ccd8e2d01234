// The guard's checks of a request that rests on roles in projects: one for each mark that a schema can give a field. What
// is foreign and what does not exist are refused by the same line. A VM's name is replaced by its id, so that the handler,
// and any host that it forwards to, acts on the VM that was checked.

import { HoldfastError, isError } from '../../../model/errors.ts';
import { advise, option } from '../../../model/facts/action.ts';
import { mayMemberCancel } from '../../../model/operations/task.ts';
import { unknownPool } from '../../../model/passthrough/pool.ts';
import { notAllowed, unknownProject } from '../../../model/settings/projects.ts';
import { type SettingKey, settingValue } from '../../../model/vm/settings/values.ts';
import { separateLabels, type VmSpec } from '../../../model/vm/vm.ts';
import { pacing } from '../../../ports/slices.ts';
import type { Mark } from '../../../schema/marks.ts';
import type { MarkedField } from '../access/marked-fields.ts';
import { turns } from '../turns.ts';
import type { Scope } from './scope.ts';

/** A request, and what its checks have found so far. */
interface Checked {
  readonly scope: Scope;
  readonly method: string;
  readonly repositories: string[];
  /** The names in a plan, up to the VM that is being checked. */
  readonly planned: string[];
  /** The VM that is changed or planned. It may keep what it has. */
  present?: VmSpec | undefined;
  /** The name that a VM gets from its backup, or from the recycle bin. */
  restoredName?: string;
  /** By project: the names after which VMs outside it start. */
  readonly awaited: Map<string, ReadonlySet<string>>;
  readonly pace: () => Promise<void>;
}

type Check = (request: Checked, field: MarkedField) => void | Promise<void>;

const forbidden = (what: string): HoldfastError =>
  new HoldfastError('forbidden', `${what} needs a role for the cluster`);

/** The check of a field that may be left out. */
const ifGiven =
  (check: (request: Checked, name: string, field: MarkedField) => void | Promise<void>): Check =>
  (request, field) =>
    field.name === undefined ? undefined : check(request, field.name, field);

/** They run in this order. Those up to `project` find the project that the request acts on, and the others need it.
 * Null: members are treated like everybody else. */
export const requestChecks: Record<Mark, Check | null> = {
  // Each group of a plan has a project of its own.
  plannedGroup({ scope }) {
    scope.target = null;
  },

  plannedVm(request, { inner }) {
    const { scope } = request;
    const name = inner.find(({ mark }) => mark === 'newVm')?.name ?? '';
    request.planned.push(name);
    request.present = scope.manager.projects
      .vmsCalled(name)
      .find((one) => one.name === name && scope.sees(one.spec.project))?.spec;
    scope.target = null;
    if (request.present) scope.enter(request.present.project);
  },

  vm: ifGiven((request, names, { isInPath, holder, key }) => {
    const { scope } = request;
    const views = (isInPath ? [names] : names.split(',')).map((name) => scope.findVm(name));
    holder[key] = views.map(({ vm }) => vm).join(',');
    for (const { vm, spec } of views) {
      if (isInPath) {
        scope.enter(spec.project, vm);
        request.present = spec;
      } else if (!scope.has(spec.project)) throw forbidden('This VM');
    }
  }),

  task: ifGiven(async ({ scope, method }, id) => {
    const task = await scope.manager.tasks.get(id).catch((error: unknown) => {
      if (!isError(error, 'unknown-task')) throw error;
    });
    if (!task || !scope.sees(scope.projectOfTask(task)))
      throw new HoldfastError('unknown-task', `There is no task ${id}`);
    scope.enter(scope.projectOfTask(task));
    if (method !== 'GET' && !mayMemberCancel(task)) throw forbidden('Cancelling this task');
  }),

  binItem: ifGiven(async (request, given, { isInPath, holder, key }) => {
    const { scope } = request;
    const item = await scope.manager.bin.show(given, ({ project }) => scope.sees(project));
    holder[key] = item.id;
    if (isInPath) scope.enter(item.project);
    else if (!scope.has(item.project)) throw forbidden('This item');
    if (isInPath && item.kind === 'vm') request.restoredName = item.name;
  }),

  object: ifGiven(({ scope }, id, { holder, key }) => {
    const [, name, label] = /^([^/]*)\/(.*)$/s.exec(id) ?? [];
    if (name !== undefined) holder[key] = `${scope.findVm(name).vm}/${label}`;
    else if (!scope.hasVm(scope.manager.projects.ownerOfObject(id) ?? ''))
      throw new HoldfastError('unknown-object', `There is no object ${id}`);
  }),

  firewallGroup: ifGiven(({ scope, method }, name, { holder, key }) => {
    const { id, project } = scope.manager.firewall.find(
      name,
      (one) => one.project === undefined || scope.sees(one.project),
    );
    holder[key] = id;
    if (project !== undefined) scope.enter(project);
    else if (method !== 'GET') throw forbidden('Changing a firewall group without a project');
  }),

  privateNetwork: ifGiven(async ({ scope, method }, name, { holder, key }) => {
    const { bridge, project } = await scope.manager.privateNetworks.find(name, (one) =>
      scope.seesPrivateBridge(one.bridge),
    );
    holder[key] = bridge;
    if (method !== 'GET') {
      if (!scope.sees(project)) throw forbidden('Removing this private network');
      scope.enter(project);
    }
  }),

  orphanedNetwork: ifGiven(() => {
    throw forbidden('Defining an orphaned network');
  }),

  devicePool: ifGiven(({ scope }, name) => {
    if (!scope.allows('pools', name)) throw unknownPool(name);
  }),

  keyFile: ifGiven(({ scope }, keyFile) => assertRepositories(scope, { keyFile })),
  backupTest: ifGiven(({ scope }, test) => assertRepositories(scope, { test })),
  repository: ifGiven(({ scope, repositories }, repository) => {
    assertRepositories(scope, { repository });
    repositories.push(repository);
  }),

  backup: ifGiven(async (request, id) => {
    const { scope, repositories } = request;
    const { project, vmName } = await findBackup(scope, repositories[0] ?? '', id);
    if (scope.target !== null) return;
    scope.enter(project);
    request.restoredName = vmName;
    // So far, any project of the caller could allow them.
    for (const repository of repositories) assertRepositories(scope, { repository });
  }),

  project({ scope }, { holder, key, name }) {
    const project = scope.target?.project ?? enterNamed(scope, name);
    if (holder[key] !== undefined && name !== project)
      throw forbidden('Moving a VM between projects');
    if (scope.target?.vm === undefined) holder[key] = project;
    // Otherwise this request could undo a move that overtakes it.
    else delete holder[key];
  },

  copyProject: ifGiven(({ scope }, name) => {
    if (!scope.sees(name)) throw unknownProject(name);
    scope.enter(name, targetOf(scope).vm);
  }),

  newVm: (request, { name }) => assertNameFree(request, name ?? request.restoredName),

  dependency: ifGiven(({ scope, planned, present }, name) => {
    const { project } = targetOf(scope);
    const isOwn = scope.manager.projects
      .vmsCalled(name)
      .some((one) => one.name === name && one.spec.project === project);
    if (isOwn || present?.after?.includes(name) || planned.slice(0, -1).includes(name)) return;
    throw new HoldfastError('bad-request', `after: project ${project} has no VM ${name}`, {
      hint: 'Create that VM first.',
    });
  }),

  together: ifGiven(({ scope, present }, label) => assertGroup(scope, label, [present?.together])),
  separate({ scope, present }, { name, holder }) {
    const kept = separateLabels(present ?? {});
    if (name !== undefined) assertGroup(scope, name, kept);
    // `separateBy` also binds the other VMs of a group, which an admin may have shared between projects.
    if (holder['separateBy'] !== 'site' || present?.separateBy === 'site') return;
    const shared = kept.find((label) => !label.startsWith(`${targetOf(scope).project}/`));
    if (shared !== undefined) throw forbidden(`Separating the group ${shared} by site`);
  },

  // A member could take processors from other projects, or lift an admin's limit. A plan removes what it leaves out.
  cpuShare({ present, planned }, { holder, key }) {
    if (holder[key] === undefined && planned.length === 0) return;
    const [wanted, kept] = [holder, present ?? {}].map((vm) => settingValue(vm, key as SettingKey));
    if (wanted !== kept) throw forbidden('Choosing a CPU weight or limit');
  },

  image: ifGiven(({ scope, planned, present }, source) => {
    const name = source.replace(/^image:/, '');
    // The plan for a VM that exists copies no image.
    if (scope.allows('images', name) || (planned.length > 0 && present)) return;
    throw new HoldfastError('unknown-image', `Your project has no image ${name}`);
  }),

  backupJob: ifGiven(async ({ scope }, name) => {
    const jobs = await scope.manager.backupJobs.list(targetOf(scope).vm);
    const job = jobs.find((one) => one.name === name);
    if (job === undefined)
      throw new HoldfastError('unknown-object', `No backup job ${name} covers this VM`);
    assertRepositories(scope, job);
  }),

  backupSchedule: ifGiven(async ({ scope }, name) => {
    const schedules = await scope.manager.backupSchedules.list(targetOf(scope).vm);
    assertRepositories(scope, schedules.find((one) => one.name === name) ?? {});
  }),

  // The reply has only the caller's VMs.
  vmFilter: null,
  // The project's limits are checked when the VM's definition is written, whoever asks.
  network: null,
  policy: null,
  storage: null,
  // host-reach.ts and card-privileges.ts refuse what needs an admin.
  card: null,
  cardSecurity: null,
  bootImage: null,
  diskPath: null,
  diskChange: null,
  rbdImage: null,
  // Its route needs an admin for it.
  hostsOff: null,
};

export function checkRequest(
  scope: Scope,
  method: string,
  fields: readonly MarkedField[],
): Promise<void> {
  const found = { repositories: [], planned: [], awaited: new Map() };
  return checkFields({ scope, method, ...found, pace: pacing(turns) }, fields);
}

async function checkFields(request: Checked, fields: readonly MarkedField[]): Promise<void> {
  for (const [mark, check] of Object.entries(requestChecks)) {
    for (const field of fields.filter((one) => one.mark === mark)) {
      await request.pace();
      await check?.(request, field);
      if (field.inner.length > 0) await checkFields(request, field.inner);
    }
  }
}

function targetOf({ target }: Scope): NonNullable<Scope['target']> {
  if (target === null) throw forbidden('This request');
  return target;
}

function enterNamed(scope: Scope, name: string | undefined): string {
  if (name && !scope.sees(name)) throw unknownProject(name);
  if (name || scope.projects.length === 1) return scope.enter(name ?? scope.projects[0]);
  throw new HoldfastError('bad-request', `project: expected one of ${scope.projects.join(', ')}`, {
    hint: advise`Name it with ${option('project', '--project')}, or in the VM file.`,
  });
}

/** Names are unique in the cluster, so this much is revealed. A name that looks like an id would catch the requests for
 * the VM with that id, and one that is left over in a foreign `after` would hold up that VM's restart. */
function assertNameFree({ scope, awaited }: Checked, name: string | undefined): void {
  const { project } = targetOf(scope);
  if (name === undefined) return;
  const { projects } = scope.manager;
  const others = projects.vmsCalled(name);
  const isAwaited =
    others.every((one) => one.name !== name) &&
    awaited.getOrInsertComputed(project, () => projects.awaitedOutside(project)).has(name);
  if (!isAwaited && others.every(({ vm, spec }) => vm !== name && scope.sees(spec.project))) return;
  throw new HoldfastError('name-in-use', `The name ${name} is not available`, {
    hint: 'Choose another name.',
    subjects: [],
  });
}

function assertGroup(scope: Scope, label: string, kept: readonly (string | undefined)[]): void {
  const { project } = targetOf(scope);
  if (kept.includes(label) || label.startsWith(`${project}/`)) return;
  throw new HoldfastError('bad-request', `The groups of project ${project} begin with its name`, {
    hint: `Call this one ${project}/${label}.`,
  });
}

function assertRepositories(
  scope: Scope,
  {
    repository,
    copyTo,
    keyFile,
    test,
  }: Partial<Record<'repository' | 'copyTo' | 'keyFile' | 'test', string>>,
): void {
  if (keyFile !== undefined || repository?.includes('/')) throw forbidden('A repository at a path');
  // Its temporary VM is outside the quota.
  if (test !== undefined) throw forbidden('A schedule that tests its backups');
  const refused = [repository, copyTo].find(
    (name) => name !== undefined && !scope.allows('repositories', name),
  );
  if (refused === undefined) return;
  const project = scope.target?.project ?? scope.projects.join(' or ');
  throw notAllowed(project, `the repository ${refused}`, scope.allowed('repositories'));
}

async function findBackup(
  scope: Scope,
  repository: string,
  id: string,
): Promise<{ project: string; vmName: string }> {
  const found = await scope.manager.projects.ofBackupIn(repository, id).catch((error: unknown) => {
    if (!isError(error, 'unknown-backup') && !isError(error, 'backup-damaged')) throw error;
  });
  if (found && scope.has(found.project)) return { ...found, project: found.project };
  throw new HoldfastError('unknown-backup', `There is no backup ${id} in ${repository}`);
}
