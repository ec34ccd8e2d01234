// What a request may see and touch when it rests on roles in projects. Checks and filters all ask here.

import type { FastifyRequest } from 'fastify';
import type { TokenInfo } from '../../../manager/access/tokens.ts';
import type { Manager } from '../../../manager/api.ts';
import { HoldfastError } from '../../../model/errors.ts';
import { type ClusterEvent, eventTypes } from '../../../model/events.ts';
import type { Action } from '../../../model/facts/action.ts';
import { type Subject, subjectKinds } from '../../../model/facts/subject.ts';
import { isOfProjects } from '../../../model/monitoring/history.ts';
import { includesRole, type Role } from '../../../model/settings/access.ts';
import { type AllowanceKind, allows, type ProjectRole } from '../../../model/settings/projects.ts';
import type { TaskReply } from '../../../schema/tasks.ts';
import { routeList } from '../../routes/route-list.ts';

/** A request has none if the caller's role for the cluster is enough. */
export const scopes = new WeakMap<FastifyRequest, Scope>();

/** Their texts name only the event's own VM. Any other event must say what it names. */
const plainEvents =
  /^(vm|bin|storage|backup|snapshot|standby|drill|audit|failover)\.(?!cannot|waiting|abandoned|cancelled|\w*[fF]ailed)/;

/** What stands in place of a sentence that the caller may not read. */
export const withheld = 'The details are hidden, because they may name VMs outside your projects';

/** What stands in place of advice that needs a role for the cluster. */
export const askAdmin = 'Ask an administrator of the cluster.';

export class Scope {
  readonly manager: Manager;
  /** The guard keeps it up to date while the request is open. */
  token: TokenInfo;
  /** What the request acts on. */
  target: { readonly project: string; readonly vm?: string } | null = null;
  readonly #needed: ProjectRole;

  constructor(manager: Manager, token: TokenInfo, routeRole: Role) {
    this.manager = manager;
    this.token = token;
    this.#needed = routeRole === 'viewer' ? 'viewer' : 'operator';
  }

  /** Those in which the caller has the role that the route needs. */
  get projects(): string[] {
    return this.token.projects
      .filter(({ role }) => includesRole(role, this.#needed))
      .map(({ project }) => project);
  }

  /** For an `EventFilter`. */
  get periods(): { name: string; since: number }[] {
    return this.projects.flatMap((name) => {
      const project = this.manager.projects.stored(name);
      return project === null ? [] : { name, since: project.createdAt };
    });
  }

  has(project: string | null | undefined): project is string {
    return this.projects.some((one) => one === project);
  }

  /** Whether the caller may know what is in the project, even without the role that the route needs. */
  sees(project: string | null | undefined): boolean {
    return this.token.role !== 'none' || this.token.projects.some((one) => one.project === project);
  }

  hasVm(id: string): boolean {
    return this.has(this.manager.projects.ofVm(id));
  }

  /** The project of a task, unless its VM has moved since it began. A migration has that of its VM. */
  projectOfTask(task: TaskReply): string | null {
    const { vm, kind, project = '', startedAt, projects, ...rest } = task;
    if (projects !== undefined) {
      // A batch needs the role in the projects of all its VMs, so the one in which the caller has the least stands for it.
      const all = projects.map((one) =>
        this.projectOfTask({ ...rest, vm, kind, startedAt, project: one }),
      );
      if (!all.every((one) => one !== null && this.sees(one))) return null;
      return all.find((one) => !this.has(one)) ?? all[0] ?? null;
    }
    const now = this.manager.projects.ofVm(vm ?? '');
    if (kind === 'vm.migrate') return now ?? null;
    const isOwn = startedAt >= (this.manager.projects.stored(project)?.createdAt ?? Infinity);
    return isOwn && (now === undefined || now === project) ? project : null;
  }

  /** A batch without the VMs that have left the caller's projects since it began. */
  shownTask(task: TaskReply): TaskReply {
    const steps = task.steps?.filter(({ vm }) => {
      const now = this.manager.projects.ofVm(vm);
      return now === undefined || this.sees(now);
    });
    return steps === undefined ? task : { ...task, steps };
  }

  /** What the target's project may use, or without a target any of the caller's. */
  allowed(kind: AllowanceKind): string[] {
    const names = this.target === null ? this.projects : [this.target.project];
    return names.flatMap((name) => this.manager.projects.stored(name)?.[kind] ?? []);
  }

  allows(kind: AllowanceKind, name: string, isDefault = false): boolean {
    return allows(this.allowed(kind), name, isDefault);
  }

  /** Whether the VMs of a project in which the caller has any role may join this private network. */
  seesPrivateBridge(bridge: string): boolean {
    const { role, projects } = this.token;
    const { privateNetworks } = this.manager;
    return role !== 'none' || projects.some((one) => privateNetworks.isOpenTo(one.project, bridge));
  }

  /** Looks only among the VMs that the caller sees, so that the others cannot change the answer. */
  findVm(nameOrId: string) {
    const known = this.manager.projects
      .vmsCalled(nameOrId)
      .filter(({ spec }) => this.sees(spec.project));
    const [view, other] = known.filter(({ vm, name }) => vm === nameOrId || name === nameOrId);
    if (view === undefined) throw new HoldfastError('unknown-vm', `There is no VM ${nameOrId}`);
    if (other === undefined || view.vm === nameOrId) return view;
    throw new HoldfastError('conflict', `Several VMs are named ${nameOrId}`, {
      hint: 'Use the id instead of the name.',
    });
  }

  /** Makes the project the request's target, if the caller has the role there. */
  enter(project: string | null | undefined, vm?: string): string {
    if (!project || !this.projects.includes(project)) {
      const role = project
        ? `the role ${this.#needed} in project ${project}`
        : 'a higher role for the cluster';
      throw new HoldfastError('forbidden', `This request needs ${role}`);
    }
    this.target = { project, ...(vm && { vm }) };
    return project;
  }

  /** False once the caller has lost the role, or the VM has left the project. */
  isValid(): boolean {
    if (this.target === null) return this.projects.length > 0;
    const now = this.manager.projects.ofVm(this.target.vm ?? '');
    return this.has(now === undefined ? this.target.project : now);
  }

  /** Whether the caller may read a sentence that names these. One that does not say what it names is hidden. */
  mayRead(subjects: readonly Subject[] | undefined): boolean {
    const isKnown = ({ kind, id = '' }: Subject): boolean =>
      kind === 'vm' ? this.sees(this.manager.projects.ofVm(id)) : subjectKinds.includes(kind);
    return this.token.role !== 'none' || (subjects?.every(isKnown) ?? false);
  }

  /** Whether the caller's roles could be enough to follow this advice. */
  mayFollow({ route }: Action): boolean {
    const { role, members } = routeList.find(({ key }) => key === route) ?? {};
    return this.token.role !== 'none' || members !== undefined || role === 'anyone';
  }

  /** The item, or if the caller may not read its sentences, the item with `instead` in their place. */
  readable<Item extends { readonly subjects?: readonly Subject[] }>(
    item: Item,
    instead: Partial<Item>,
  ): Item {
    return this.mayRead(item.subjects) ? item : { ...item, subjects: undefined, ...instead };
  }

  shown<Event extends ClusterEvent>(event: Event): Event {
    // The old values or the source of a VM that has joined the project belong to another project.
    const former = event.details?.['formerProject'];
    const how = event.type === 'vm.cloned' ? 'cloned' : 'moved';
    if (typeof former === 'string' && !this.sees(former))
      return {
        ...event,
        text: `VM ${event.vmName} was ${how} into the project`,
        details: undefined,
      };
    if (plainEvents.test(event.type)) return event;
    const text = `${eventTypes[event.type] ?? ''} ${withheld}.`;
    return this.readable(event, { text } as Partial<Event>);
  }

  /** The event as the caller sees it, or nothing. */
  events<Event extends ClusterEvent>(event: Event): Event[] {
    return isOfProjects(event, this.periods) ? [this.shown(event)] : [];
  }
}
