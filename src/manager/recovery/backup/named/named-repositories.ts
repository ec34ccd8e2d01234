// Adds, changes, lists and removes named repositories. Settings are saved only once they have opened the repository.

import type { RepositoryAccess } from '../../../../model/backup/backup.ts';
import { assertRestored } from '../../../../model/backup/live-restore.ts';
import {
  isBucket,
  isRepositoryName,
  type NamedRepository,
} from '../../../../model/backup/named-repository.ts';
import { HoldfastError, reworded } from '../../../../model/errors.ts';
import { action, advise } from '../../../../model/facts/action.ts';
import { sameJson } from '../../../../model/json.ts';
import { changedMeanwhile } from '../../../../model/settings/editor.ts';
import type { SetSetting } from '../../../../model/settings/settings.ts';
import { liveRestoreOf } from '../../../../model/vm/snapshot.ts';
import type {
  RepositoryChangeBody,
  RepositoryCheckReply,
  RepositoryReply,
  RepositoryRequestBody,
  RepositorySavedReply,
} from '../../../../schema/backup/repositories.ts';
import type { HostContext } from '../../../context/host.ts';
import { refused } from '../../../refused.ts';
import { readJobs } from '../../../services/records/backup-jobs.ts';
import { scheduleInfos } from '../../../services/records/backup-schedules.ts';
import type { ScheduleInfo } from '../../../services/records/schedule-info.ts';
import { assertNotFollowed } from '../../../services/records/standbys.ts';
import { requireRepositories } from '../../../services/repositories/requests.ts';
import { repositoryNamed } from '../../../services/repositories/resolving.ts';
import { openTarget } from '../target.ts';
import { accessOf } from './definition.ts';
import { createHostCheck } from './host-check.ts';
import { lockWarnings } from './lock-warning.ts';

export class NamedRepositories {
  readonly #context: HostContext;
  readonly #check: ReturnType<typeof createHostCheck>;

  constructor(context: HostContext) {
    this.#context = context;
    this.#check = createHostCheck(context);
  }

  list(): RepositoryReply[] {
    return [...this.#context.settings.all('backupRepository')].map((entry) => this.#info(...entry));
  }

  /** Those that are not buckets. */
  directories(): [path: string, name: string][] {
    return [...this.#context.settings.all('backupRepository')].flatMap(([name, { path }]) =>
      isBucket(path) ? [] : [[path, name]],
    );
  }

  async check(name: string): Promise<RepositoryCheckReply> {
    const lockDays = repositoryNamed(this.#context.settings, name).s3?.lockDays ?? 0;
    const users = [
      ...scheduleInfos(this.#context).map((one) => ({
        ...one,
        title: `schedule ${one.vmName}/${one.name}`,
      })),
      ...readJobs(this.#context).map((job) => ({ ...job.settings, title: `job ${job.name}` })),
    ].filter((one) => uses(one, name));
    const warnings = lockWarnings(name, lockDays, users);
    return { ...(await this.#check(name)), ...(warnings.length > 0 && { warnings }) };
  }

  async add({
    name,
    newRepository,
    ...request
  }: RepositoryRequestBody): Promise<RepositorySavedReply> {
    const { settings } = this.#context;
    if (settings.get('backupRepository', name) !== null) {
      const hint = advise`Change it with ${action('PATCH /v1/backup-repositories/:repository', { repository: name })}.`;
      throw new HoldfastError('name-in-use', `There is a repository named ${name} already`, {
        hint,
      });
    }
    const access = accessOf(request);
    const { id } = await openTarget(
      this.#context,
      requireRepositories(this.#context),
      trialOf(access),
      newRepository,
    );
    const saved = await settings.edit((set) => this.#save(set, name, null, { ...access, id }));
    this.#emitSet(name, `Added repository ${name} at ${access.path}`);
    return saved;
  }

  /** A new location or endpoint must have the same repository. */
  async change(name: string, change: RepositoryChangeBody): Promise<RepositorySavedReply> {
    const { settings } = this.#context;
    const current = repositoryNamed(settings, name);
    const fields = Object.keys(change).join(', ');
    if (fields === '') throw refused('The request', 'expected at least one setting');
    const wanted = { ...accessOf(change, current), id: current.id };
    await requireRepositories(this.#context).open(trialOf(wanted), { create: false });
    const saved = await settings.edit((set) => this.#save(set, name, current, wanted));
    this.#emitSet(name, `Repository ${name} was changed: ${fields}`);
    return saved;
  }

  /** The repository accepts both keys while the setting changes, so an interruption locks nobody out, and the request can
   * be repeated. All of it is one edit: two changes at once would remove each other's keys. */
  changeKey(name: string, key: string): Promise<RepositorySavedReply> {
    return this.#context.settings.edit((set) => this.#changeKey(set, name, key));
  }

  async #changeKey(set: SetSetting, name: string, key: string): Promise<RepositorySavedReply> {
    const { settings, storage } = this.#context;
    const repositories = requireRepositories(this.#context);
    await storage.caughtUp();
    const current = repositoryNamed(settings, name);
    if (current.key === undefined) {
      const hint = 'Add an encrypted repository, and fill it with `holdfast backup copy`.';
      throw new HoldfastError('wrong-key', `Repository ${name} is not encrypted`, { hint });
    }
    const byPath = this.#schedules(
      (one) => one.repositoryId === current.id && !isRepositoryName(one.repository),
    );
    if (byPath.length > 0) {
      const text = `Repository ${name} is used with a key file by ${schedulesText(byPath)}`;
      const hint = `Use the name there first: \`holdfast backup schedule set VM SCHEDULE --to ${name}\`.`;
      throw new HoldfastError('conflict', text, { hint });
    }
    const job = readJobs(this.#context).find(
      (one) => one.repositoryId === current.id && !isRepositoryName(one.settings.repository),
    );
    if (job !== undefined) {
      const text = `Repository ${name} is used with a key file by backup job ${job.name}`;
      const hint = `Use the name there first: \`holdfast backup job set ${job.name} --to ${name}\`.`;
      throw new HoldfastError('conflict', text, { hint });
    }
    const wanted = { ...current, key };
    await repositories.setKeys(current, [key, current.key]);
    await repositories.open(wanted, { create: false });
    const saved = await this.#save(set, name, current, wanted);
    for (const [alias, other] of settings.all('backupRepository')) {
      const isAlias = alias !== name && other.id === current.id && other.path === current.path;
      if (isAlias && other.s3?.endpoint === current.s3?.endpoint)
        await this.#save(set, alias, other, { ...other, key });
    }
    await repositories.setKeys(wanted, [key]).catch((cause: unknown) => {
      throw reworded(
        cause,
        (why) => `The old key may still work too: ${why}`,
        'Repeat the change with the same key.',
      );
    });
    this.#emitSet(name, `The key of repository ${name} was changed`);
    return saved;
  }

  async remove(name: string): Promise<RepositorySavedReply> {
    const { settings, storage, emit } = this.#context;
    await storage.caughtUp();
    return settings.edit(async (set) => {
      const info = this.#info(name, repositoryNamed(settings, name));
      if (info.schedules?.length) {
        const text = `Repository ${name} is used by ${schedulesText(info.schedules)}`;
        const hint = advise`Change or remove the schedules first: ${action('GET /v1/backup-schedules')}.`;
        throw new HoldfastError('conflict', text, { hint });
      }
      const job = readJobs(this.#context).find((one) => uses(one.settings, name));
      if (job !== undefined) {
        const hint = advise`Change or remove the job first: ${action('GET /v1/backup-jobs')}.`;
        const text = `Repository ${name} is used by backup job ${job.name}`;
        throw new HoldfastError('conflict', text, { hint });
      }
      for (const { spec } of storage.vms())
        if (liveRestoreOf(spec)?.at.path === name) assertRestored(spec);
      assertNotFollowed(this.#context, name);
      const write = await set('backupRepository', null, name);
      emit('backup.repositoryRemoved', `Removed repository ${name}`, undefined, {
        repository: name,
      });
      return { ...info, ...write };
    });
  }

  #emitSet(repository: string, text: string): void {
    this.#context.emit('backup.repositorySet', text, undefined, { repository });
  }

  async #save(
    set: SetSetting,
    name: string,
    expected: NamedRepository | null,
    wanted: NamedRepository,
  ): Promise<RepositorySavedReply> {
    if (!sameJson(this.#context.settings.get('backupRepository', name), expected))
      throw changedMeanwhile(`Repository ${name}`);
    return { ...this.#info(name, wanted), ...(await set('backupRepository', wanted, name)) };
  }

  #schedules(isWanted: (schedule: ScheduleInfo) => boolean): string[] {
    return scheduleInfos(this.#context)
      .filter(isWanted)
      .map(({ vmName, name }) => `${vmName}/${name}`)
      .sort();
  }

  #info(name: string, { id, path, key, s3, maxBytesPerSecond }: NamedRepository): RepositoryReply {
    return {
      name,
      id,
      location: path,
      encrypted: key !== undefined,
      endpoint: s3?.endpoint ?? null,
      region: s3?.region ?? null,
      virtualHost: s3?.virtualHost === true,
      temporaryCredentials: s3?.sessionToken !== undefined,
      lockDays: s3?.lockDays ?? null,
      maxBytesPerSecond: maxBytesPerSecond ?? null,
      schedules: this.#schedules((one) => uses(one, name)),
      jobs: readJobs(this.#context)
        .flatMap((job) => (uses(job.settings, name) ? job.name : []))
        .sort(),
    };
  }
}

const uses = (
  { repository, copyTo }: Pick<ScheduleInfo, 'repository' | 'copyTo'>,
  name: string,
): boolean => repository === name || copyTo === name;

function schedulesText([first, ...others]: readonly string[]): string {
  return `schedule ${first}${others.length === 0 ? '' : ` and ${others.length} more`}`;
}

const trialOf = (access: RepositoryAccess): RepositoryAccess => ({ ...access, isTrial: true });
