// `holdfast project ...`: projects, what they may use, and their members.

import { Command, InvalidArgumentError, Option } from '@commander-js/extra-typings';
import { filterKinds } from '../../model/network/card-security.ts';
import { parseSize } from '../../model/quantities.ts';
import { idleGrantText } from '../../model/settings/access.ts';
import { projectRoles } from '../../model/settings/projects.ts';
import type { ProjectChangeBody } from '../../schema/access/projects.ts';
import { UsageError } from '../shell/failure.ts';
import type { Session } from '../shell/session.ts';
import { defined } from '../shell/settings.ts';
import { changeText, printSaved, warnOf } from '../tables/pending.ts';
import { sortOption, usedNote, usedSpaceOf, withUsed } from '../tables/used-space.ts';
import { excessText, projectTable, projectText } from './project-text.ts';

const names = (text: string): string[] =>
  text === 'none' ? [] : text.split(',').map((one) => one.trim());

function count(text: string): number | 'unlimited' {
  if (text === 'unlimited') return text;
  if (/^\d{1,9}$/.test(text)) return Number(text);
  throw new InvalidArgumentError('Expected a whole number, or unlimited.');
}

function size(text: string): number | 'unlimited' {
  const bytes = text === 'unlimited' ? text : parseSize(text);
  if (bytes !== null) return bytes;
  throw new InvalidArgumentError('Expected a size such as 64G, or unlimited.');
}

function settingsCommand(group: Command, verb: string) {
  return group
    .command(verb)
    .argument('<project>', 'name of the project')
    .option('--networks <networks>', 'its bridges and VLANs, such as br1,br0:20,br0:30-39', names)
    .choiceOption('--filter <filter>', 'the address filter that new cards must have', [
      ...filterKinds,
      'none',
    ])
    .option(
      '--addresses <ranges>',
      'the IP addresses that its cards may have, such as 192.0.2.64/26',
      (text) => (text === '*' ? ['0.0.0.0/0', '::/0'] : names(text)),
    )
    .option('--images <images>', 'the library images that its members may use', names)
    .option(
      '--policies <policies>',
      'its storage policies (in a new project: only the default one)',
      names,
    )
    .option('--storages <storages>', 'its storages (in a new project: only the default one)', names)
    .option(
      '--repositories <repositories>',
      'the backup repositories that its members may use',
      names,
    )
    .option('--pools <pools>', 'the device pools that its VMs may name', names)
    .option('--cpus <n>', 'quota of vCPUs, or unlimited', count)
    .option('--memory <size>', 'quota of memory, or unlimited', size)
    .option('--disk <size>', 'quota of disk space, or unlimited', size)
    .note(
      "A list replaces the former one. '*' allows all, and none nothing. Quotas count all VMs, running or not.",
    );
}

function changeOf({
  cpus,
  memory,
  disk,
  filter,
  ...lists
}: ReturnType<ReturnType<typeof settingsCommand>['opts']>): ProjectChangeBody {
  const limit = (value: typeof cpus) => (value === 'unlimited' ? null : value);
  return {
    ...lists,
    ...(filter && { filter: filter === 'none' ? null : filter }),
    quota: defined({ cpus: limit(cpus), memoryBytes: limit(memory), diskBytes: limit(disk) }),
  };
}

export function projectCommands(session: Session): Command {
  const { io } = session;
  const group = new Command('project')
    .description('Give teams their own VMs, networks and quotas')
    .examples('holdfast project create shop --networks br0:20', 'holdfast project list');

  group
    .command('list')
    .description('List the projects, with their usage')
    .addOption(sortOption())
    .note(usedNote)
    .examples('holdfast project list', 'holdfast project list --sort used')
    .action(async ({ sort }) => {
      const projects = await session.call('GET /v1/projects');
      const space = await usedSpaceOf(await session.client());
      const spaceOf = ({ name }: { name: string }) => space.projects.find((it) => it.name === name);
      session.print(withUsed(projects, spaceOf, sort), (all) => projectTable(session.io, all));
    });

  group
    .command('show')
    .description('Show what a project may use, and its members')
    .argument('<project>', 'name of the project')
    .examples('holdfast project show shop')
    .action(async (project) =>
      session.print(await session.call('GET /v1/projects/:project', { project }), projectText),
    );

  settingsCommand(group, 'create')
    .description('Create a project')
    .examples('holdfast project create shop --networks br0:20 --cpus 16 --disk 2T')
    .action(async (name, options) => {
      const saved = await session.call('POST /v1/projects', {
        body: { name, ...changeOf(options) },
      });
      const text = `Created project ${name}. Add members with \`holdfast project grant ${name} --user NAME --role operator\`.`;
      printSaved(session, saved, text);
      warnOf(session, saved);
    });

  settingsCommand(group, 'set')
    .description("Change a project's quotas, or what it may use")
    .examples('holdfast project set shop --repositories nas --cpus unlimited')
    .action(async (project, options) => {
      if (Object.keys(options).length === 0) throw new UsageError('No change was given.');
      const saved = await session.call('PATCH /v1/projects/:project', {
        project,
        body: changeOf(options),
      });
      session.print(
        saved,
        () => changeText(io, `Changed project ${project}.`, saved) + excessText(saved),
      );
      warnOf(session, saved);
    });

  addGrantCommands(group, session);

  group
    .command('remove')
    .description('Remove a project that has no VMs, with its grants')
    .argument('<project>', 'name of the project')
    .examples('holdfast project remove shop')
    .action(async (project) => {
      const saved = await session.call('DELETE /v1/projects/:project', { project });
      printSaved(session, saved, `Removed project ${project}.`);
    });
  return group;
}

function addGrantCommands(group: Command, session: Session): void {
  const command = (verb: string) =>
    group
      .command(verb)
      .argument('<project>', 'name of the project')
      .option('--user <user>', 'name or id of a user')
      .option('--group <group>', 'a group of the identity provider or the LDAP directory');
  function granteeText({ user, group: name }: { user?: string; group?: string }): string {
    if ((user === undefined) === (name === undefined))
      throw new UsageError('Give either --user or --group.');
    return user === undefined ? `group ${name}` : `user ${user}`;
  }

  command('grant')
    .description('Give a user or a group a role in a project')
    .addOption(new Option('--role <role>', 'the role').choices(projectRoles).makeOptionMandatory())
    .note("A viewer reads. An operator also manages, backs up and restores the project's VMs.")
    .examples('holdfast project grant shop --user alice --role operator')
    .action(async (project, body) => {
      const text = `Granted ${granteeText(body)} the role ${body.role} in project ${project}.`;
      const saved = await session.call('POST /v1/projects/:project/grant', { project, body });
      const users = await session.call('GET /v1/users', {}).catch(() => []);
      const note = body.user === undefined ? null : idleGrantText(users, body.user, body.role);
      printSaved(session, saved, note ? `${text}\n${note}` : text);
    });

  command('revoke')
    .description('Revoke a grant, also for present logins and tokens')
    .examples('holdfast project revoke shop --user alice')
    .action(async (project, body) => {
      const text = `Revoked the grant of ${granteeText(body)} in project ${project}.`;
      const saved = await session.call('POST /v1/projects/:project/revoke', { project, body });
      printSaved(session, saved, text);
    });
}
