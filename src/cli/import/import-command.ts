// `holdfast vm import`: creates a VM from its definition in libvirt, Proxmox or OVF.

import { resolve } from 'node:path';
import { type Command, InvalidArgumentError, Option } from '@commander-js/extra-typings';
import type { Destination } from '../../import/cpu.ts';
import { isSpecialTarget, type Mapping } from '../../import/mappings.ts';
import { OfflineCheck } from '../../manager/vm/offline-check.ts';
import { diskBuses } from '../../model/vm/disk-settings.ts';
import { vmRequestProblem } from '../../schema/vm/vm-request-check.ts';
import type { ImportPlan, VmSource } from '../images/import.ts';
import { plainName } from '../shell/arguments.ts';
import { FileError, UsageError } from '../shell/failure.ts';
import { vmName } from '../shell/names.ts';
import { interruption } from '../shell/process/signals.ts';
import type { Session } from '../shell/session.ts';
import { defined, withHome } from '../shell/settings.ts';
import { each } from '../values/device-arguments.ts';
import { machineOptions } from '../values/machine-options.ts';
import { warnIfOneHost } from '../vm/failover-warning.ts';
import { createPlanned, planCreation } from '../vm/vm-create.ts';
import { ScratchFolder } from './scratch-folder.ts';
import { assertStatedSizes, type ForeignSource, readSource } from './source.ts';
import { omissionLines, vmFileOf, vmFileText } from './vm-file-text.ts';

const syntax = `
Mappings of networks (FROM is a bridge, a network, or a card such as net0):
  FROM=BRIDGE[,vlan=N]    attach to this bridge; vlan=none removes a VLAN
  FROM=user, FROM=none    use user-mode networking, or leave the card out
  BRIDGE                  for all cards that no other mapping names

Mappings of disks (FROM is a disk such as vda or scsi0, a storage, or a folder):
  FROM=PATH               the disk is this file, or the volumes are in this folder
  FROM=ceph:STORAGE       adopt the RBD images of the same names in place
  FROM=none               leave it out`;

type Pair = readonly [from: string, to: string];

export function addImport(vm: Command, session: Session): void {
  vm.command('import')
    .description('Create a VM from libvirt, Proxmox, OVF or OVA, powered off')
    .argument('<file>', 'domain XML, Proxmox VM configuration, OVF or OVA; - for standard input')
    .option('--name <name>', 'name of the new VM (default: its old name)', vmName)
    .option(
      '--map-network <mapping>',
      'where a network is; see below (repeatable)',
      each(networkPair),
    )
    .option('--map-disk <mapping>', 'where disks are; see below (repeatable)', each(diskPair))
    .option('--adopt', 'use the disks in place, on shared storage, instead of copying them')
    .option('--storage <storage>', 'copy the disks to this Ceph storage, or `builtin`', plainName)
    .option(
      '--policy <name>',
      "storage policy of its disks (default: the cluster's default policy)",
    )
    .addOption(
      new Option('--disk-bus <bus>', 'attach all disks to this bus instead of their own').choices(
        diskBuses,
      ),
    )
    .addOption(machineOptions.cpuModel)
    .addOption(machineOptions.cpuFlags)
    .option(
      '--allow-backing <dir>',
      'let disks take data from backing files in this folder (repeatable)',
      each(String),
    )
    .option('--temp-dir <dir>', 'where an OVA is unpacked (default: $TMPDIR, or /var/tmp)')
    .option('--allow-degraded', 'if hosts are down, create it with fewer replicas and voters')
    .option('--dry-run', 'check the disks and print the VM file, without creating anything')
    .addHelpText('after', syntax)
    .examples(
      '# From libvirt',
      'holdfast vm import web.xml --map-network default=br0',
      '# From Proxmox, leaving the disks in its Ceph pool',
      'holdfast vm import 100.conf --map-network vmbr0=br0 --map-disk rbd=ceph:fast',
      '# From VMware or VirtualBox',
      'holdfast vm import appliance.ova --map-network br0 --dry-run',
    )
    .action(async (file, options) => {
      const { name, adopt, diskBus, storage, policy, cpuModel, allowDegraded, dryRun } = options;
      const mappings = {
        networks: mappingOf(options.mapNetwork),
        disks: mappingOf(options.mapDisk),
      };
      // Unpacking may take long, so a cluster that does not answer is noticed first.
      if (dryRun !== true) await (await session.client()).answeringSocket();
      const destination = dryRun === true ? undefined : await destinationOf(session);
      const isRemote = dryRun !== true && (await session.isRemote());
      const scratch = new ScratchFolder(
        options.tempDir ?? (session.io.env['TMPDIR'] || '/var/tmp'),
      );
      const stop = interruption('The import', 'No VM was created.');
      try {
        const examine = async (): Promise<[ForeignSource, VmSource, ImportPlan]> => {
          const source = await readSource(
            file,
            {
              ...mappings,
              name,
              adopt,
              diskBus,
              storage,
              isRemote,
              destination,
              backingFolders: options.allowBacking ?? [],
            },
            { session, scratch, signal: stop.signal },
          );
          const wanted = {
            ...source.vm,
            ...defined({ policy, cpuModel, cpuFlags: options.cpuFlags, allowDegraded }),
          };
          const plan = await planCreation(wanted);
          assertStatedSizes(source, plan);
          await assertAcceptable(plan);
          return [source, wanted, plan];
        };
        // Reading standard input cannot be aborted.
        const examined = file === '-' ? Promise.race([examine(), stop.promise]) : examine();
        const [source, wanted, plan] = await examined.finally(() => stop.signal.throwIfAborted());
        if (dryRun !== true) return await create(session, source, plan);
        session.print(resultOf(source, vmFileOf(wanted, source)), (result) =>
          vmFileText(result.vm, source),
        );
      } finally {
        await scratch.remove();
        stop.release();
      }
    });
}

async function destinationOf(session: Session): Promise<Destination> {
  const client = await session.client();
  const [{ level }, hosts] = await Promise.all([
    client.call('GET /v1/cluster/upgrade'),
    client.hosts(),
  ]);
  return { level, hosts };
}

async function create(session: Session, source: ForeignSource, plan: ImportPlan): Promise<void> {
  if (!session.json) for (const line of omissionLines(source)) session.io.err(`${line}\n`);
  const client = await session.client();
  const vm = await createPlanned(session, client, plan);
  session.print(
    resultOf(source, vm),
    () =>
      `Imported VM ${vm.name} (id ${vm.id}). It is powered off.\nMake sure that the old VM cannot start again, then run \`holdfast vm start ${vm.name}\`.\n`,
  );
  await warnIfOneHost(session, client, vm);
}

function resultOf({ format, omissions, unusedMappings }: ForeignSource, vm: object) {
  return { format, vm, omissions, unusedMappings };
}

/** The checks of a host that need no cluster, so that a dry run has them too. */
async function assertAcceptable({ body }: ImportPlan): Promise<void> {
  const problem = vmRequestProblem(body);
  if (problem !== null) throw new UsageError(`VM ${body.name}: ${problem}.`, '');
  const refusals = await new OfflineCheck().problemsOf(body);
  if (refusals.length === 0) return;
  throw new FileError(
    refusals.map(({ path, message }) => `VM ${body.name}: ${path.join('.')}: ${message}`),
    '',
  );
}

/** The name of a network may contain `=`, and that of a bridge cannot. */
function networkPair(text: string): Pair {
  const [, from = '*', to] = /^(?:(.+)=)??([^=,]+(?:,vlan=\w+)?)$/s.exec(text) ?? [];
  if (to === undefined)
    throw new InvalidArgumentError(
      'Expected FROM=BRIDGE[,vlan=N], FROM=user, FROM=none or BRIDGE.',
    );
  return [from, to];
}

function diskPair(text: string): Pair {
  const [, from, to] = /^([^=]+)=(.+)$/s.exec(text) ?? [];
  if (from === undefined || to === undefined) {
    throw new InvalidArgumentError('Expected FROM=PATH, FROM=ceph:STORAGE or FROM=none.');
  }
  return [from, isSpecialTarget(to) ? to : resolve(withHome(to))];
}

function mappingOf(pairs: readonly Pair[] = []): Mapping {
  const mapping = Object.fromEntries(pairs);
  const [twice] = pairs.find(([from, to]) => mapping[from] !== to) ?? [];
  if (twice !== undefined) throw new UsageError(`${twice} is mapped twice.`, '');
  return mapping;
}
