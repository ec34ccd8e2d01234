// The guard's checks of a request that rests on roles in projects. What is foreign and what does not exist are refused by
// the same line. A VM's name is replaced by its id, so that the handler, and any host that it forwards to, acts on the VM
// that was checked.

import type { FastifyRequest } from 'fastify';
import { HoldfastError, isError } from '../../../model/errors.ts';
import { notAllowed, unknownProject } from '../../../model/settings/projects.ts';
import { separateLabels, type VmSpec } from '../../../model/vm/vm.ts';
import type { ProjectAccess } from '../../routes/access/project-access.ts';
import type { Route } from '../../routes/route-list.ts';
import type { Scope } from './scope.ts';

/** The keys of bodies and queries that matter here. They have passed their route's schema. */
interface Input {
  project?: string | null;
  vm?: string;
  name?: string;
  after?: readonly string[] | null;
  together?: string | null;
  separate?: string | readonly string[] | null;
  from?: string;
  disks?: Readonly<Record<string, Input>>;
  cdrom?: Input;
  cdrom2?: Input;
  vms?: Input[];
  backup?: string;
  repository?: string;
  copyTo?: string;
  keyFile?: string;
  test?: string;
}

interface Checked {
  readonly route: Route;
  readonly params: Record<'vm' | 'id' | 'object' | 'image' | 'project' | 'backup', string> & {
    schedule?: string;
    job?: string;
  };
  readonly input: Input;
}

/** Of the tasks that need an admin to cancel them, members begin these. */
const ownTasks = ['backup.create', 'backup.restore'];

const forbidden = (what: string): HoldfastError =>
  new HoldfastError('forbidden', `${what} needs a role for the cluster`);

export const requestChecks: Record<
  ProjectAccess,
  (scope: Scope, request: Checked) => void | Promise<void>
> = {
  open() {},

  list(scope, { route, input }) {
    if (route.key === 'GET /v1/backups') assertRepositories(scope, input);
    // These also find removed VMs, and refuse no name.
    if (/tasks|history|backups/.test(route.url) || typeof input.vm !== 'string') return;
    input.vm = input.vm
      .split(',')
      .map((name) => scope.findVm(name).vm)
      .join(',');
  },

  async vm(scope, { route, params, input }) {
    const { vm, spec } = scope.findVm(params.vm);
    const project = scope.enter(spec.project, vm);
    params.vm = vm;
    if (input.project !== undefined && input.project !== project)
      throw forbidden('Moving a VM between projects');
    // Otherwise this request could undo a move that overtakes it.
    delete input.project;
    if (!route.url.endsWith('/snapshots')) assertNameFree(scope, project, input.name);
    assertRules(scope, project, input, spec);
    assertImages(scope, input);
    assertRepositories(scope, input);
    if (input.backup !== undefined) await findBackup(scope, input, input.backup);
    if (params.job !== undefined) {
      const job = (await scope.manager.backupJobs.list(vm)).find(({ name }) => name === params.job);
      if (job === undefined)
        throw new HoldfastError('unknown-object', `No backup job ${params.job} covers this VM`);
      assertRepositories(scope, job);
    }
    if (params.schedule === undefined) return;
    const schedules = await scope.manager.backupSchedules.list(vm);
    assertRepositories(scope, schedules.find(({ name }) => name === params.schedule) ?? {});
  },

  definition(scope, { input }) {
    const earlier: Input[] = [];
    for (const vm of input.vms ?? [input]) {
      const present =
        input.vms &&
        scope.manager.projects
          .vmsCalled(vm.name ?? '')
          .find(({ name, spec }) => name === vm.name && scope.sees(spec.project))?.spec;
      const project = present ? scope.enter(present.project) : enterNamed(scope, vm.project);
      if ((vm.project ?? project) !== project) throw forbidden('Moving a VM between projects');
      vm.project = project;
      assertNameFree(scope, project, vm.name);
      const after = vm.after?.filter((name) => !earlier.some((one) => one.name === name)) ?? [];
      assertRules(scope, project, { ...vm, after }, present);
      if (!present) assertImages(scope, vm);
      earlier.push(vm);
    }
  },

  async backup(scope, { route, params, input }) {
    assertRepositories(scope, input);
    const { project, vmName } = await findBackup(scope, input, params.backup);
    scope.enter(project);
    assertRepositories(scope, input);
    if (route.method === 'GET') return;
    if ((input.project ?? project) !== project) throw forbidden('Moving a VM between projects');
    input.project = project;
    assertNameFree(scope, project, input.name ?? vmName);
  },

  async task(scope, { route, params: { id } }) {
    const task = await scope.manager.tasks.get(id).catch((error: unknown) => {
      if (!isError(error, 'unknown-task')) throw error;
    });
    if (!task || !scope.sees(scope.projectOfTask(task)))
      throw new HoldfastError('unknown-task', `There is no task ${id}`);
    scope.enter(scope.projectOfTask(task));
    const isOwn =
      task.cancelRole === 'admin' ? ownTasks.includes(task.kind) : task.kind !== 'vm.migrate';
    if (route.method !== 'GET' && !isOwn) throw forbidden('Cancelling this task');
  },

  object(scope, { params }) {
    const [, name, label] = /^([^/]*)\/(.*)$/s.exec(params.object) ?? [];
    if (name !== undefined) params.object = `${scope.findVm(name).vm}/${label}`;
    else if (
      !scope.manager
        .objects({})
        .some(({ object, vm }) => object === params.object && scope.hasVm(vm))
    )
      throw new HoldfastError('unknown-object', `There is no object ${params.object}`);
  },

  image: (scope, { params }) => assertImages(scope, { from: params.image }),
  project: (scope, { params }) => void enterNamed(scope, params.project),
};

export async function checkRequest(scope: Scope, request: FastifyRequest): Promise<void> {
  const { route } = request.routeOptions.config;
  if (!route?.projectAccess) throw forbidden('This request');
  const isValid = request.validationError === undefined;
  const input = (isValid && (route.body ? request.body : route.query && request.query)) || {};
  await requestChecks[route.projectAccess](scope, {
    route,
    params: request.params as Checked['params'],
    input,
  });
}

function enterNamed(scope: Scope, name: string | null | undefined): string {
  if (name && !scope.sees(name)) throw unknownProject(name);
  if (name || scope.projects.length === 1) return scope.enter(name ?? scope.projects[0]);
  throw new HoldfastError('bad-request', `project: expected one of ${scope.projects.join(', ')}`, {
    hint: 'Name it with --project, or in the VM file.',
  });
}

/** Names are unique in the cluster, so this much is revealed. A name that looks like an id would catch the requests for
 * the VM with that id, and one that is left over in a foreign `after` would hold up that VM's restart. */
function assertNameFree(scope: Scope, project: string, name: string | undefined): void {
  if (name === undefined) return;
  const { projects } = scope.manager;
  const others = projects.vmsCalled(name);
  const isAwaited =
    others.every((one) => one.name !== name) && projects.isAwaitedOutside(project, name);
  if (!isAwaited && others.every(({ vm, spec }) => vm !== name && scope.sees(spec.project))) return;
  throw new HoldfastError('name-in-use', `The name ${name} is not available`, {
    hint: 'Choose another name.',
  });
}

/** The VM may keep the rules that it has. */
function assertRules(scope: Scope, project: string, rules: Input, present?: VmSpec): void {
  for (const name of rules.after ?? []) {
    const isOwn = scope.manager.projects
      .vmsCalled(name)
      .some((one) => one.name === name && one.spec.project === project);
    if (isOwn || present?.after?.includes(name)) continue;
    throw new HoldfastError('bad-request', `after: project ${project} has no VM ${name}`, {
      hint: 'Create that VM first.',
    });
  }
  const joined = [
    ...[rules.together ?? []].flat().filter((label) => label !== present?.together),
    ...[rules.separate ?? []]
      .flat()
      .filter((label) => !separateLabels(present ?? {}).includes(label)),
  ];
  const foreign = joined.find((label) => !label.startsWith(`${project}/`));
  if (foreign === undefined) return;
  throw new HoldfastError('bad-request', `The groups of project ${project} begin with its name`, {
    hint: `Call this one ${project}/${foreign}.`,
  });
}

function assertImages(scope: Scope, input: Input): void {
  for (const disk of [input, input.cdrom, input.cdrom2, ...Object.values(input.disks ?? {})]) {
    const name = disk?.from?.replace(/^image:/, '');
    if (name === undefined || scope.allows('images', name)) continue;
    throw new HoldfastError('unknown-image', `Your project has no image ${name}`);
  }
}

function assertRepositories(
  scope: Scope,
  { repository, copyTo, keyFile, test }: Omit<Input, 'vms'>,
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
  { repository = '' }: Input,
  id: string,
): Promise<{ project: string; vmName: string }> {
  const found = await scope.manager.projects.ofBackupIn(repository, id).catch((error: unknown) => {
    if (!isError(error, 'unknown-backup') && !isError(error, 'backup-damaged')) throw error;
  });
  if (found && scope.has(found.project)) return { ...found, project: found.project };
  throw new HoldfastError('unknown-backup', `There is no backup ${id} in ${repository}`);
}
