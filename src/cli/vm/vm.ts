// `holdfast vm ...`: the group, and its commands that show, reboot and remove VMs.

import { Command } from '@commander-js/extra-typings';
import type { ApiClient } from '../../api/client/client.ts';
import { roundSize } from '../../model/quantities.ts';
import { keepTimeText, stayText } from '../../model/storage/bin-text.ts';
import { selectVms } from '../../model/vm/selection.ts';
import type { VmReply } from '../../schema/vm/vm.ts';
import { type CommandGroup, loadParts, type Parts } from '../loading/parts.ts';
import { assertConfirmed, isInteractive } from '../shell/confirm.ts';
import type { Session } from '../shell/session.ts';
import { vmCommand } from '../shell/subjects.ts';
import { type Agreed, binItemId, confirmDiscard, tellUndo } from '../shell/undo.ts';
import { showView, watchOption } from '../shell/watch.ts';
import { guestMemoryText } from '../tables/machine.ts';
import { sortOption, usedNote, usedSpaceOf, withUsed } from '../tables/used-space.ts';
import { vmTable, vmText } from '../tables/vm.ts';
import type { Question } from '../tasks/batch.ts';
import { selectingCommand, selectOption, targetOf } from '../values/select-option.ts';
import { tagsArgument } from '../values/setting-options.ts';

const parts: Parts = {
  create: async () => (await import('../create/vm-create.ts')).addCreate,
  import: async () => (await import('../import/import-command.ts')).addImport,
  export: async () => (await import('../export/vm-export.ts')).addExport,
  convert: async () => (await import('../convert/convert-command.ts')).addConvert,
  clone: async () => (await import('../clone/clone-command.ts')).addClone,
  'start stop': async () => (await import('../power/power-commands.ts')).addPowerCommands,
  'suspend resume': async () => (await import('../power/suspend-commands.ts')).addSuspendCommands,
  'reboot reset': async () => addRestarts,
  'migrate migrations': async () => (await import('../migration/migrate-command.ts')).addMigrate,
  'list show': async () => addInspection,
  timeline: async () => (await import('../history/timeline-command.ts')).addTimeline,
  why: async () => (await import('../monitoring/why.ts')).addVmWhy,
  stats: async () => (await import('../monitoring/stats-command.ts')).addVmStats,
  top: async () => (await import('../monitoring/top-command.ts')).addTop,
  set: async () => (await import('./vm-set.ts')).addSet,
  cdrom: async () => (await import('../images/cdrom-commands.ts')).addCdrom,
  'console logs screenshot vnc': async () =>
    (await import('../console/console.ts')).addConsoleCommands,
  agent: async () => (await import('./vm-agent.ts')).addAgent,
  metadata: async () => (await import('./metadata.ts')).addMetadata,
  remove: async () => addRemove,
  recover: async () => (await import('./vm-recover.ts')).addRecover,
};

export function vmCommands(word: string): Promise<CommandGroup> {
  return loadParts(parts, word, () =>
    new Command('vm')
      .description('Create, run and manage virtual machines')
      .examples('holdfast vm list'),
  );
}

function addInspection(vm: Command, session: Session): void {
  vm.command('list')
    .description('List the VMs')
    .option(
      '--tags <tags>',
      'only VMs that have all these tags, such as prod,team=web',
      tagsArgument,
    )
    .addOption(watchOption())
    .option('--project <project>', 'only the VMs of this project')
    .option('--search <text>', 'only VMs with this in their name, id, tags, IP or MAC addresses')
    .addOption(selectOption())
    .addOption(sortOption())
    .note(usedNote)
    .examples(
      'holdfast vm list',
      'holdfast vm list --tags prod',
      'holdfast vm list --select tag:prod,host:h1',
      'holdfast vm list --search 10.0.0.12',
      'holdfast vm list --sort used',
      'holdfast vm ls --watch',
    )
    .action(async ({ watch, tags, project, search, select, sort }) => {
      await showView(session, {
        watch,
        async load(client) {
          const [vms, space] = await Promise.all([
            client.call('GET /v1/vms', { query: { tags, project, search } }),
            usedSpaceOf(client),
          ]);
          const byVm = new Map(space.vms.map((one) => [one.vm, one]));
          return withUsed(
            select === undefined ? vms : selectVms(vms, select),
            ({ id }) => byVm.get(id),
            sort,
          );
        },
        text(vms) {
          if (vms.length > 0 || (tags ?? search) === undefined) return vmTable(session.io, vms);
          if (search === undefined) return 'No VM has these tags.\n';
          return "No VM matches. A VM's IP addresses are known only from its guest agent or from `--ip`.\n";
        },
      });
    });

  vmCommand(vm, 'show')
    .description("Show a VM's state, settings and disks")
    .option('--details', 'also show its lock, and the voters and replicas of its disks')
    .addOption(watchOption())
    .examples('holdfast vm show web', 'holdfast vm show web --details')
    .action(async (name, { watch, details = false }) => {
      let memoryUse: string | null = null;
      await showView(session, {
        watch,
        async load(client) {
          const detail = await client.vm(name);
          if (!session.json) memoryUse = await memoryUseOf(client, detail);
          return detail;
        },
        text: (detail) => vmText(session.io, detail, { memoryUse, details }),
      });
    });
}

function addRemove(vm: Command, session: Session): void {
  selectingCommand(vm, 'remove')
    .description('Remove a powered-off VM, and keep it in the recycle bin')
    .option('-y, --yes', 'do not ask for confirmation at a terminal')
    .option('--purge', 'destroy its disks at once')
    .option('--lost', 'ignore the removal lock of a VM that is lost for good')
    .conflicts('select')
    .option(
      '--confirm-off <hosts>',
      'for a lost VM with a disk at a path: state that these removed hosts are switched off',
    )
    .conflicts('select')
    .note('Disks on shared storage (path=) and adopted RBD images are not deleted.')
    .examples(
      'holdfast vm remove web',
      'holdfast vm remove web --purge',
      'holdfast vm remove --select tag:test --dry-run',
    )
    .action(async (given, { yes, lost, purge, confirmOff, ...choice }) => {
      const name = targetOf(given, choice);
      if (typeof name !== 'string') {
        const question = yes ? undefined : () => batchQuestion(session, purge);
        const { runBatch } = await import('../tasks/batch.ts');
        return runBatch(session, name, 'remove', purge ? { purge: 'true' } : {}, { question });
      }
      const client = await session.client();
      const info = await client.vm(name);
      const agreed = yes ? {} : await confirmRemoval(session, info, { purge, lost });
      const query = { lost, purge, confirmOff, ...agreed };
      // The name may belong to another VM by now, and a host forwards no removal by a name that it does not know.
      const removal = await session.during(
        `removing ${name}`,
        client.call('DELETE /v1/vms/:vm', { vm: info.id, query }),
      );
      const adopted = info.spec.disks.flatMap((disk) =>
        'adopted' in disk ? [`image ${disk.image} of storage ${disk.storage}`] : [],
      );
      const paths = info.spec.disks.flatMap((disk) => ('path' in disk ? [disk.path] : []));
      const kept = [...paths, ...adopted];
      const rest = kept.length === 0 ? '' : ` Not deleted: ${kept.join(', ')}.`;
      session.print(
        { removed: name, ...binItemId(removal) },
        () => `Removed VM ${info.name}.${rest}\n`,
      );
      tellUndo(session, purge ? {} : removal);
    });
}

async function batchQuestion(session: Session, purge: boolean | undefined): Promise<Question> {
  const stay = purge ? null : stayText(await session.call('GET /v1/cluster/recycle-bin'));
  if (stay === null) return { effect: 'Their disks are deleted. This cannot be undone.' };
  return { effect: `Each ${stay}.`, promised: { keep: 'true' } };
}

/** Null if it is unknown: the rest of the VM is shown even if its host does not answer. */
async function memoryUseOf(
  client: ApiClient,
  { id, spec, power }: VmReply,
): Promise<string | null> {
  if (spec.balloon !== true || power !== 'running') return null;
  const stats = await client.call('GET /v1/vms/:vm/stats', { vm: id }).catch(() => null);
  return guestMemoryText(stats?.samples.at(-1));
}

async function confirmRemoval(
  session: Session,
  vm: VmReply,
  flags: Record<'purge' | 'lost', boolean | undefined>,
): Promise<Agreed> {
  const { name, spec } = vm;
  const disks = spec.disks.flatMap((disk) =>
    'path' in disk || 'adopted' in disk ? [] : [`${disk.name} (${roundSize(disk.sizeBytes)})`],
  );
  const { io } = session;
  if (disks.length === 0 || !isInteractive(io)) return {};
  return confirmDiscard(session, vm.id, { change: 'remove', ...flags }, ({ keepMs }) => {
    const question = keepMs
      ? `Remove VM ${name}, and keep it in the recycle bin for up to ${keepTimeText(keepMs)}?`
      : `Remove VM ${name} and destroy all data on ${disks.join(', ')}?`;
    return assertConfirmed(io, question, 'The removal', `VM ${name} is unchanged.`);
  });
}

function addRestarts(vm: Command, session: Session): void {
  selectingCommand(vm, 'reboot')
    .description('Shut a VM down and start it again, applying pending changes')
    .examples('holdfast vm reboot web', 'holdfast vm reboot --select tag:test')
    .action(async (given, choice) => {
      const name = targetOf(given, choice);
      if (typeof name !== 'string')
        return (await import('../tasks/batch.ts')).runBatch(session, name, 'reboot', {});
      const client = await session.client();
      const info = await session.during(
        `rebooting ${name}`,
        client.call('POST /v1/vms/:vm/reboot', { vm: name }),
      );
      session.print(info, () => `Rebooted VM ${info.name} on ${info.host ?? 'no host'}.\n`);
    });

  vmCommand(vm, 'reset')
    .description('Hard-reset a VM; the guest loses unsaved data')
    .examples('holdfast vm reset web')
    .action(async (name) => {
      const info = await session.call('POST /v1/vms/:vm/reset', { vm: name });
      session.print(info, () => `Reset VM ${info.name}.\n`);
    });
}
