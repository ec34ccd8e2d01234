// `standby add`, `list`, `show`, `set`, `update` and `remove`.

import type { Command } from '@commander-js/extra-typings';
import { UsageError } from '../../model/text/usage-error.ts';
import type { StandbyTagReply } from '../../schema/standby/standbys.ts';
import { onlyRepository } from '../backup/repository-options.ts';
import { confirmLoss } from '../shell/confirm.ts';
import { vmName } from '../shell/names.ts';
import type { Session } from '../shell/session.ts';
import { showReply, showView, watchOption } from '../shell/watch.ts';
import { resultOrCancel } from '../tasks/wait-for-task.ts';
import { addedText, ageText, standbyDetail, standbyTable } from './follow-text.ts';
import { changeOf, repositoryName, withSettingsOptions } from './settings-options.ts';

export function addFollowCommands(group: Command, session: Session): void {
  for (const add of [addAdd, addViews, addSetAndUpdate, addRemove]) add(group, session);
}

function subjectOf(
  vm: string | undefined,
  tag: string | undefined,
): { vm: string } | { tag: string } {
  if (vm !== undefined && tag === undefined) return { vm };
  if (vm === undefined && tag !== undefined) return { tag };
  throw new UsageError('Give either a VM or --tag.');
}

function addAdd(group: Command, session: Session): void {
  const command = group
    .command('add')
    .description("Keep a stopped copy of another cluster's VM up to date from its backups")
    .argument('[vm]', 'the VM in the other cluster, by name or id')
    .option('--tag <tag>', 'all VMs that have this tag, now or later')
    .option(
      '--from <repository>',
      'name of the repository that has the backups (default: the only one)',
      repositoryName,
    )
    .option('--cluster <name>', 'name or id of the other cluster, if several use the repository')
    .option('--as <name>', "name of the copy (default: the original's)", vmName);
  withSettingsOptions(command)
    .note(
      'Run it in the second cluster. The first one needs a backup schedule that runs more often than the RPO.',
    )
    .examples(
      'holdfast standby add db --from offsite --rpo 5m',
      'holdfast standby add --tag prod --from offsite --bridge br0=br1 --vlan 10=110',
    )
    .action(async (vm, options) => {
      const { tag, from, cluster, as: name } = options;
      const repository = from ?? (await onlyRepository(session, '--from'));
      const body = { ...subjectOf(vm, tag), ...changeOf(options), repository, cluster, name };
      const begun = await session.call('POST /v1/standbys', { body });
      session.print(await resultOrCancel(session, begun), (result) => addedText(result, tag));
    });
}

function addViews(group: Command, session: Session): void {
  group
    .command('list')
    .description('List the standby VMs, with the age of each against its RPO')
    .addOption(watchOption())
    .examples('holdfast standby list')
    .action(async ({ watch }) => {
      let tags: readonly StandbyTagReply[] = [];
      await showView(session, {
        watch,
        async load(client) {
          if (!session.json) tags = await client.call('GET /v1/standby-tags');
          return client.call('GET /v1/standbys');
        },
        text: (all) => standbyTable(session.io, all, tags),
      });
    });
  group
    .command('show')
    .description('Show the settings and recovery points of a standby VM')
    .argument('<vm>', 'name or id of the standby VM')
    .examples('holdfast standby show db')
    .action((vm) => showReply(session, { text: standbyDetail }, 'GET /v1/standbys/:vm', { vm }));
}

function addSetAndUpdate(group: Command, session: Session): void {
  const command = group
    .command('set')
    .description('Change the settings of a standby VM, or of a tag and its standby VMs')
    .argument('[vm]', 'name or id of the standby VM')
    .option('--tag <tag>', 'a tag that is followed')
    .option('--from <repository>', 'name of the repository that has the backups', repositoryName);
  withSettingsOptions(command)
    .note(
      'A mapping replaces the former one of its kind. Policy and storage apply to disks that are added later.',
    )
    .examples('holdfast standby set db --rpo 2m --keep 10')
    .action(async (vm, options) => {
      const [subject, body] = [subjectOf(vm, options.tag), changeOf(options)];
      if (Object.keys(body).length === 0)
        throw new UsageError('Give a setting to change, such as --rpo.');
      const reply =
        'vm' in subject
          ? await session.call('PATCH /v1/standbys/:vm', { ...subject, body })
          : await session.call('PATCH /v1/standby-tags/:tag', { ...subject, body });
      const what =
        vm === undefined ? `the tag ${options.tag} and its standby VMs` : `standby VM ${vm}`;
      const when =
        (body.bridges ?? body.vlans ?? body.pools)
          ? ' It applies from the next recovery point on.'
          : '';
      session.print(reply, () => `Changed ${what}.${when}\n`);
    });
  group
    .command('update')
    .description('Apply the newest backup to a standby VM now')
    .argument('<vm>', 'name or id of the standby VM')
    .examples('holdfast standby update db')
    .action(async (vm) => {
      const one = await resultOrCancel(
        session,
        await session.call('POST /v1/standbys/:vm/update', { vm }),
      );
      const state =
        one.ageMs === null
          ? 'no backup to follow yet'
          : `the newest backup, which is ${ageText(one)} old`;
      session.print(one, () => `Standby VM ${one.name} has ${state}.\n`);
    });
}

function addRemove(group: Command, session: Session): void {
  group
    .command('remove')
    .description('Delete a standby VM with its recovery points, or stop adding those of a tag')
    .argument('[vm]', 'name or id of the standby VM')
    .option('--tag <tag>', 'add no more VMs with this tag; their standby VMs stay')
    .option('-y, --yes', 'do not ask for confirmation at a terminal')
    .note('The original and its backups are not affected.')
    .examples('holdfast standby remove db')
    .action(async (vm, { tag, yes }) => {
      const subject = subjectOf(vm, tag);
      if ('tag' in subject) {
        await session.call('DELETE /v1/standby-tags/:tag', subject);
        return session.print(
          subject,
          () => `VMs with the tag ${tag} are no longer added. Their standby VMs stay.\n`,
        );
      }
      const { name } = await session.call('GET /v1/standbys/:vm', subject);
      if (!yes) await confirmLoss(session.io, 'standby remove', `Remove standby VM ${name}`);
      await session.call('DELETE /v1/standbys/:vm', subject);
      session.print(subject, () => `Removed standby VM ${name}.\n`);
    });
}
