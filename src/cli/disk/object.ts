// `holdfast object list|show`.

import { Command } from '@commander-js/extra-typings';
import type { Session } from '../shell/session.ts';
import { showReply, showView, watchOption } from '../shell/watch.ts';
import { objectTable, objectText } from '../tables/object.ts';

export function objectCommands(session: Session): Command {
  const object = new Command('object')
    .description('Inspect storage objects: the replicated disks and definitions of VMs')
    .examples('holdfast object list --problems');

  object
    .command('list')
    .description('List storage objects and their health')
    .option('--vm <name>', 'only the objects of this VM')
    .option('--problems', 'only objects that do not comply with their storage policy')
    .examples('holdfast object list --vm web', 'holdfast object list --problems')
    .addOption(watchOption())
    .action(async ({ vm, problems = false, watch }) => {
      await showView(session, {
        watch,
        load: (client) => client.call('GET /v1/objects', { query: { vm, problems } }),
        text: (objects) => objectTable(session.io, objects, problems),
      });
    });

  object
    .command('show')
    .description("Show where an object's replicas and quorum votes are, and their state")
    .argument(
      '<object>',
      'VM/DISK, VM/namespace (the definition and lock of the VM), or an object id',
    )
    .examples('holdfast object show web/disk0')
    .addOption(watchOption())
    .action((name, { watch }) =>
      showReply(session, { watch, text: objectText }, 'GET /v1/objects/:object', { object: name }),
    );
  return object;
}
