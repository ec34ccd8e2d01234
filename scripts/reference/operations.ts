// docs/reference/operations.md.

import { updateLimits } from '../../src/model/ha/update.ts';
import {
  type ClusterOperation,
  type ClusterOutcome,
  clusterOperations,
  clusterOutcome,
  clusterRules,
} from '../../src/model/operations/cluster-conflicts.ts';
import {
  type OperationKind,
  type Outcome,
  operationOutcome,
  operationRules,
  requestOutcome,
} from '../../src/model/operations/conflicts.ts';
import { formatDuration } from '../../src/model/quantities.ts';
import { forwardingSection } from './forwarding.ts';
import { page, table } from './markdown.ts';

const kinds = Object.keys(operationRules) as OperationKind[];
const requested = kinds.filter((kind) => !['merge', 'liveRestore', 'recovery'].includes(kind));
const verbs: Readonly<Record<Outcome, string>> = {
  overlap: 'goes ahead',
  wait: 'waits',
  cancel: 'ends it',
  refuse: 'is refused',
};

/** The usual outcome, and the exceptions. */
function othersText(active: OperationKind): string {
  if (active === 'liveRestore') return '[see below](#during-a-live-restore)';
  const { power } = operationRules[active];
  const usual = operationOutcome('snapshot', 'user', active);
  const exceptions = requested
    .filter((kind) => power === 'any' || [power, 'any'].includes(operationRules[kind].power))
    .filter((kind) => operationOutcome(kind, 'user', active) !== usual)
    .map((kind) => operationRules[kind].title);
  return verbs[usual] + (exceptions.length === 0 ? '' : `; refused: ${exceptions.join(', ')}`);
}

function conflictRow(active: OperationKind): string[] {
  const { title, power } = operationRules[active];
  const ofGuest = (['stop', 'reboot', 'devices', 'drill'] as const).map((request) =>
    power === 'off' ? '-' : verbs[requestOutcome(request, active)],
  );
  const start = power === 'running' ? '-' : verbs[requestOutcome('start', active)];
  return [title, othersText(active), start, ...ofGuest];
}

const clusterVerbs: Readonly<Record<ClusterOutcome, string>> = { ...verbs, hold: 'holds it' };
const commands: Readonly<Record<ClusterOperation, string>> = {
  update: '`cluster update`',
  networkChange: '`network apply`',
  drill: '`drill`',
  qualification: '`cluster qualify`',
  caRotation: '`cluster rotate-ca finish`',
  shutdown: '`cluster shutdown`',
};

function clusterSection(): string[] {
  return [
    '## Operations on the whole cluster',
    'Each row is an operation that is under way, and each column a new request through any host. Of two requests at the same moment, one counts as the first.',
    table(
      ['operation under way', ...clusterOperations.map((kind) => commands[kind])],
      clusterOperations.map((active) => [
        clusterRules[active].title,
        ...clusterOperations.map((wanted) => clusterVerbs[clusterOutcome(wanted, active)]),
      ]),
    ),
    [
      `- "Holds it": the shutdown goes ahead, and no host begins an update script, a reboot or the trial of a network. The operation goes on after \`cluster shutdown --cancel\`, and fails after ${formatDuration(updateLimits.faultMs)} without that. \`cluster shutdown\` [waits for a script](../operating/maintenance.md#shut-down-the-cluster) that has begun.`,
      '- An update that is paused or has failed is not under way. `cluster update resume` counts as a new request.',
      '- `cluster rotate-ca finish` is never refused by this table if it has `--force`, or completes a switch that has stopped halfway.',
      '- Maintenance, the removal of a host and `cluster upgrade finish` go ahead beside all of these, if their own checks pass.',
      '- Hosts that cannot reach each other do not see which operations the others have begun.',
    ].join('\n'),
  ];
}

function importSection(): string[] {
  return [
    '## In the recycle bin',
    'While a VM is in the [recycle bin](../operating/undo.md):',
    table(
      ['request', 'outcome'],
      [
        [
          'a start, each operation of the first table, any change, `vm remove`',
          'is refused, as for a VM that does not exist',
        ],
        ['a backup job or schedule, balancing, HA', 'leaves the VM out'],
        ['repair, a drain, an evacuation', 'treats it like a VM that is off, after all others'],
        ['`bin restore` during its repair', 'goes ahead, and the repair goes on'],
        ['`bin purge` during its repair', 'ends the repair'],
        ['`bin restore` once a purge has begun', verbs.refuse],
      ],
    ),
    '## During the import from a move file',
    'While a VM is [half imported](../operating/move.md#half-imported-vms), whether a command is copying it or not:',
    table(
      ['request', 'outcome'],
      [
        ['a start, and each operation of the first table', verbs.refuse],
        ['`vm set`, `disk set-policy`, a backup schedule, and any other change', verbs.refuse],
        ['`disk export`, `disk serve`', verbs.refuse],
        ['a backup job, repair, balancing', 'leaves the VM out'],
        ['another import of its source', 'waits, and takes over when the first command has ended'],
        ['`vm remove`', 'is refused during a copy, and otherwise needs `--purge`'],
        [
          '`cluster update`, a restart of the daemon, the shutdown of a host',
          'goes ahead, and the command continues the copy afterwards or through another host',
        ],
      ],
    ),
  ];
}

export function operationsPage(): string {
  const cancellable = requested.map((kind) => operationRules[kind]).filter((it) => !it.neverWaits);
  return page('Operations that exclude each other', 'src/model/operations/', [
    'A VM is busy with one operation at a time. Others wait, and `holdfast task list` shows for what. An evacuation goes first, then what users have asked for, then scheduled work. A failover waits for none of them.',
    'Each row is an operation that is under way, and each column a new request for the same VM. A cell says what becomes of the request: "ends it" means that the request ends the operation and then goes ahead. A dash marks a case that cannot occur.',
    table(
      [
        'operation under way',
        'another operation',
        'a start',
        'a stop',
        'a reboot',
        'a reset or device change',
        'a drill',
      ],
      kinds.map(conflictRow),
    ),
    'A merge, backup, clone, copy of a disk or copy of a live restore that was ended in this way begins again by itself. An automatic migration waits where that of a user is refused.',
    'The migration of a guest that is [cut off from its network](network-faults.md#a-vm-that-is-busy) also ends a backup or clone, and goes before all that wait.',
    'Where a device change is refused, `vm set` still records more vCPUs, more memory, cards, USB devices and limits, and the guest gets them afterwards. cloud-init settings can change during every operation.',
    '## During a live restore',
    'Until a [live restore](../operating/live-restore.md) has copied everything, and has merged the writes to its disks on Ceph, whether the VM runs or not:',
    table(
      ['request', 'outcome'],
      [
        ...requested
          .map((kind) => operationRules[kind])
          .map(({ title, toleratesGaps }) => [
            title,
            toleratesGaps ? 'goes ahead if both hosts can read the repository' : verbs.refuse,
          ]),
        ['`disk export`, `disk serve`', verbs.refuse],
        ['a start, reboot or failover', 'goes ahead on a host that can read the repository'],
        ['maintenance, balancing', 'as a migration'],
        [
          '`cluster update`, a restart of the daemon',
          'goes ahead, and the next daemon continues the copy',
        ],
        ['a stop, `cluster shutdown`', 'goes ahead, and the copy continues while the VM is off'],
        ['`vm set`, `disk set-policy`, `vm remove --purge`, a prune of the backup', verbs.overlap],
        ['`backup repository remove`', verbs.refuse],
      ],
    ),
    ...importSection(),
    '## While Ceph is full or does not answer',
    'QEMU waits for all disk requests of a guest before most operations, and would stand still. For a running VM with a disk on that [storage](../operating/ceph.md#a-full-pool):',
    table(
      ['operation', 'outcome'],
      [
        ...requested
          .map((kind) => operationRules[kind])
          .filter(({ drains }) => drains !== undefined)
          .map(({ title, freesPool }) => [
            title,
            freesPool ? 'goes ahead in a full pool, and is refused otherwise' : verbs.refuse,
          ]),
        ['a reboot or reset', verbs.refuse],
        ['a stop', verbs.overlap],
      ],
    ),
    '## With a PCI or USB device',
    'For a running VM with a [device of its host](device-pools.md#snapshots-backups-clones-and-other-operations), also an optional one:',
    table(
      ['operation', 'outcome'],
      requested
        .map((kind) => operationRules[kind])
        .filter(({ power }) => power !== 'off')
        .map(({ title, copiesMemory }) => [title, verbs[copiesMemory ? 'refuse' : 'overlap']]),
    ),
    'The restart by which such a VM leaves a host in maintenance waits for every operation but a merge. At the shutdown of its host it ends the operation, as a stop does.',
    ...clusterSection(),
    '## With a qualification',
    'A [qualification](../operating/qualification.md) works only on its own VMs, for which the first table holds.',
    table(
      ['other work', 'if it is under way first', 'if it is requested during a qualification'],
      [
        [
          'the maintenance of a host',
          'That host gets no test guest, and no host is drilled.',
          'It goes ahead, and the steps that need the host do not pass.',
        ],
        [
          'a running VM',
          'A disruptive run is refused, and so is the power test of a host that the VM uses.',
          'The VM starts, and those steps end.',
        ],
      ],
    ),
    '## Cancelling',
    '`holdfast task cancel` ends an operation that waits, or that has not reached its final step.',
    table(
      ['operation', 'power state of the VM', 'it is too late to cancel when'],
      cancellable.map(({ title, power, finalStep = 'its result is being saved' }) => [
        title,
        power === 'any' ? 'running or off' : power,
        finalStep,
      ]),
    ),
    ...forwardingSection(),
  ]);
}
