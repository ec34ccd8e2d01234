// `holdfast storage add|list|show|set|default|remove`.

import { Command } from '@commander-js/extra-typings';
import { withoutClientPrefix } from '../../model/storage/ceph-conf.ts';
import type { StorageSavedReply } from '../../schema/storage/ceph.ts';
import { plainName } from '../shell/arguments.ts';
import { confirmLoss } from '../shell/confirm.ts';
import { UsageError } from '../shell/failure.ts';
import type { Session } from '../shell/session.ts';
import { defined, withHome } from '../shell/settings.ts';
import { showReply, watchOption } from '../shell/watch.ts';
import { printSaved } from '../tables/pending.ts';
import { readCephConf, readCephKey } from './ceph-files.ts';
import { savedText, storageTable, storageText } from './storage-views.ts';

const help = {
  name: 'name of the storage',
  conf: 'ceph.conf with the addresses of the monitors',
  user: 'Ceph user, with or without `client.`',
  keyring: "file with the user's keyring or key, or - for standard input",
  force: 'accept hosts that are down or fail the check; no VM is placed where it fails',
};

export function storageCommands(session: Session): Command {
  const storage = new Command('storage')
    .description('Keep VM disks in a Ceph pool')
    .note(
      "A storage is a Ceph pool that you have added under a name. The hosts' own drives need none: they form the built-in store, which `holdfast host add-device` extends. A disk on NFS or a SAN only has a path.",
    )
    .examples('holdfast storage list');
  addAdd(storage, session);
  addViews(storage, session);
  addSet(storage, session);

  storage
    .command('default')
    .description('Set the storage of new disks that name none')
    .argument('<name>', `${help.name}, or \`builtin\``)
    .note('A disk with a storage policy always goes to the built-in store.')
    .examples('holdfast storage default fast')
    .action(async (name) => {
      const write = await session.call('POST /v1/storages/:storage/default', { storage: name });
      printSaved(session, { default: name, ...write }, `The default storage is ${name}.`);
    });

  storage
    .command('remove')
    .description('Remove a storage that no VM uses')
    .argument('<name>', help.name)
    .option('--purge', 'also purge the items of the recycle bin that have images there')
    .option('-y, --yes', 'do not ask for confirmation at a terminal')
    .note('Without `--purge`, nothing is deleted in Ceph.')
    .examples('holdfast storage remove fast')
    .action(async (name, { purge, yes }) => {
      if (purge && !yes) await confirmLoss(session.io, 'storage remove', `Remove storage ${name}`);
      const write = await session.call('DELETE /v1/storages/:storage', {
        storage: name,
        query: { purge },
      });
      printSaved(session, { removed: name, ...write }, `Removed storage ${name}.`);
    });
  return storage;
}

function addAdd(storage: Command, session: Session): void {
  storage
    .command('add')
    .description('Add a Ceph pool, after checking it from every host')
    .argument('<name>', `${help.name}: lower-case letters, digits, hyphens`, plainName)
    .requiredOption('--ceph-conf <file>', help.conf, withHome)
    .requiredOption('--pool <pool>', 'the pool for the RBD images')
    .option('--namespace <name>', 'the RADOS namespace in the pool; it cannot be changed later')
    .requiredOption('--user <ceph-user>', help.user, withoutClientPrefix)
    .requiredOption('--keyring <file>', help.keyring, withHome)
    .option('--force', help.force)
    .note(
      "The files are read here; the hosts need no copy. Create the user with: ceph auth get-or-create client.holdfast mon 'profile rbd' osd 'profile rbd pool=vms'",
    )
    .examples(
      'holdfast storage add fast --ceph-conf /etc/ceph/ceph.conf --pool vms \\',
      '    --user holdfast --keyring holdfast.keyring',
    )
    .action(async (name, { cephConf, pool, namespace, user, keyring, force }) => {
      const conf = await readCephConf(cephConf, user);
      const key = await readCephKey(keyring, user);
      const body = { name, conf: conf.text, pool, user, key, ...defined({ namespace, force }) };
      const next = `Use it with \`holdfast vm create --disk SIZE,storage=${name}\`.`;
      const work = (await session.client()).call('POST /v1/storages', { body });
      await report(session, work, conf.ignored, `Added storage ${name}. ${next}`);
    });
}

function addViews(storage: Command, session: Session): void {
  storage
    .command('list')
    .description('List the storages, with their state and space')
    .addOption(watchOption())
    .examples('holdfast storage list')
    .action(({ watch }) => showReply(session, { watch, text: storageTable }, 'GET /v1/storages'));

  storage
    .command('show')
    .description('Show a storage, and which hosts can use it')
    .argument('<name>', help.name)
    .addOption(watchOption())
    .examples('holdfast storage show fast')
    .action((name, { watch }) =>
      showReply(session, { watch, text: storageText }, 'GET /v1/storages/:storage', {
        storage: name,
      }),
    );
}

function addSet(storage: Command, session: Session): void {
  storage
    .command('set')
    .description("Replace a storage's key, user or ceph.conf, after checking it from every host")
    .argument('<name>', help.name)
    .option('--keyring <file>', help.keyring, withHome)
    .option('--user <ceph-user>', `${help.user}; needs --keyring`, withoutClientPrefix)
    .option('--ceph-conf <file>', help.conf, withHome)
    .option('--force', help.force)
    .note('A running VM keeps the old key until it is migrated or restarted. Revoke it after that.')
    .examples('holdfast storage set fast --user holdfast2 --keyring holdfast2.keyring')
    .action(async (name, { cephConf, user, keyring, force }) => {
      if (keyring === undefined && (user !== undefined || cephConf === undefined)) {
        throw new UsageError(`Give --keyring${user === undefined ? ' or --ceph-conf' : ' too'}.`);
      }
      const current = await session.call('GET /v1/storages/:storage', { storage: name });
      const owner = user ?? current.user;
      if (owner === null) throw new UsageError('The built-in store has no key or ceph.conf.', '');
      const conf = cephConf === undefined ? undefined : await readCephConf(cephConf, owner);
      const key = keyring === undefined ? undefined : await readCephKey(keyring, owner);
      const work = session.call('PATCH /v1/storages/:storage', {
        storage: name,
        body: { conf: conf?.text, user, key, force },
      });
      const later = ' Running VMs get the change when they are migrated or restarted.';
      const text = `Changed storage ${name}.${current.vms.length === 0 ? '' : later}`;
      await report(session, work, conf?.ignored ?? [], text);
    });
}

async function report(
  session: Session,
  work: Promise<StorageSavedReply>,
  ignoredOptions: readonly string[],
  text: string,
): Promise<void> {
  const saved = await session.during('checking Ceph from every host', work);
  session.print({ ...saved, ignoredOptions }, (one) => savedText(session.io, one, text));
}
