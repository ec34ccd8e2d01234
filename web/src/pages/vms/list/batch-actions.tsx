// What can be done to a selection of VMs. Each action says which VMs it skips, what it asks, and what it does to one.

import {
  Archive,
  ArrowRightLeft,
  Camera,
  type LucideIcon,
  Play,
  Power,
  RotateCw,
  Tag,
  Trash2,
  Unplug,
} from 'lucide-preact';
import type { ComponentChildren } from 'preact';
import { roundSize } from '../../../../../src/model/quantities.ts';
import type { VmReply } from '../../../../../src/schema/vm/vm.ts';
import { call } from '../../../api/client.ts';
import type { Need } from '../../../api/session.ts';
import { callAsTask, resultOf } from '../../../api/task.ts';
import { binder, TextField } from '../../../components/fields.tsx';
import { given } from '../../../given.ts';
import { RepositoryFields } from '../../backups/backup-fields.tsx';
import { type RepositoryForm, repositoryKeys } from '../../backups/backup-values.ts';
import { immobility } from '../../pools/request-words.ts';
import { TargetField } from '../migration-fields.tsx';
import { isLocked } from '../removal-lock.tsx';
import { ExpiryField, expiryOf } from '../snapshots/expiry.tsx';
import type { Work } from './batches.tsx';

/** The fields of all actions. */
export interface BatchForm extends RepositoryForm {
  readonly to: string;
  readonly snapshot: string;
  readonly expires: string;
  readonly addTags: string;
  readonly removeTags: string;
}

export interface BatchAction {
  readonly name: string;
  readonly icon: LucideIcon;
  readonly effect: string;
  /** Absent: whoever may change a VM may do it. */
  readonly needs?: Need;
  readonly harm?: 'interrupts' | 'destroys';
  readonly skipReason?: (vm: VmReply, form: BatchForm) => string | false;
  readonly fields?: (form: BatchForm, onChange: (form: BatchForm) => void) => ComponentChildren;
  readonly run: (vm: VmReply, form: BatchForm) => ReturnType<Work>;
  readonly undo?: Work;
}

const unlessRunning = (vm: VmReply) => vm.power !== 'running' && 'Not running';
const ifNeverRuns = (vm: VmReply) =>
  (vm.importing !== undefined && 'Half imported') ||
  (vm.spec.standby ? 'A standby VM' : vm.spec.template === true && 'A template');
/** A suspended VM is always skipped, because a forced stop would discard its memory. */
const ifDown = (vm: VmReply) =>
  vm.power === 'off' &&
  (vm.suspended ? 'Suspended' : vm.protection.status === 'unprotected' && 'Already powered off');
const words = (text: string): string[] => text.match(/[^\s,]+/g) ?? [];

async function migrate({ id: vm, host }: VmReply, { to }: BatchForm): Promise<string> {
  const current = () => call('GET /v1/vms/:vm', { vm });
  // Another VM of its `together` group may have taken it along, or do so at this moment.
  if ((await current()).host === host) {
    const [migration] = await call('POST /v1/vms/:vm/migrate', {
      vm,
      body: given({ to }),
    }).catch(async (error: unknown) => {
      const begun = (await current()).migration;
      if (begun === undefined || (to !== '' && begun.to !== to)) throw error;
      return [begun];
    });
    if (migration !== undefined) {
      await resultOf(await call('GET /v1/tasks/:id', { id: migration.id }));
      return `Now on ${migration.to}`;
    }
  }
  const now = (await current()).host;
  if (now !== null && (to === '' || now === to)) return `Now on ${now}`;
  throw new Error(`It no longer runs on ${host}`);
}

export const batchActions: readonly BatchAction[] = [
  {
    name: 'Start',
    icon: Play,
    effect: 'Each starts on the best host. Suspended VMs resume.',
    skipReason: (vm) => ifNeverRuns(vm) || (vm.power === 'running' && 'Already running'),
    run: ({ id }) => callAsTask('POST /v1/vms/:vm/start', { vm: id }),
  },
  {
    name: 'Shut down',
    icon: Power,
    effect: 'The guests are asked to shut down. HA does not restart them.',
    harm: 'interrupts',
    skipReason: ifDown,
    run: ({ id }) => callAsTask('POST /v1/vms/:vm/stop', { vm: id }),
  },
  {
    name: 'Reboot',
    icon: RotateCw,
    effect: 'The guests shut down, several at once, and start again with their pending changes.',
    harm: 'interrupts',
    skipReason: unlessRunning,
    run: ({ id }) => callAsTask('POST /v1/vms/:vm/reboot', { vm: id }),
  },
  {
    name: 'Power off',
    icon: Unplug,
    effect: 'The guests are killed at once. Data that they have not saved is lost.',
    harm: 'interrupts',
    skipReason: ifDown,
    run: ({ id }) => callAsTask('POST /v1/vms/:vm/stop', { vm: id, body: { force: true } }),
  },
  {
    name: 'Migrate',
    icon: ArrowRightLeft,
    effect: 'The guests keep running while their memory is copied.',
    skipReason: (vm, { to }) =>
      unlessRunning(vm) ||
      (vm.host === to && `Already on ${to}`) ||
      (immobility(vm, 'migrated') !== null && 'Has a PCI or USB device'),
    fields: (form, onChange) => <TargetField from={null} {...binder(form, onChange)('to')} />,
    needs: 'POST /v1/vms/:vm/migrate',
    run: migrate,
  },
  {
    name: 'Snapshot',
    icon: Camera,
    effect: 'Each gets a snapshot of its disks. The snapshots are not of the same instant.',
    skipReason: ifNeverRuns,
    fields: (form, onChange) => (
      <>
        <TextField label="Name" placeholder="Automatic" {...binder(form, onChange)('snapshot')} />
        <ExpiryField {...binder(form, onChange)('expires')} />
      </>
    ),
    async run({ id }, form) {
      const body = { ...given({ name: form.snapshot.trim() }), ...expiryOf(form.expires) };
      const task = await call('POST /v1/vms/:vm/snapshots', { vm: id, body });
      return `Created ${(await resultOf(task)).snapshot}`;
    },
  },
  {
    name: 'Back up',
    icon: Archive,
    effect: 'Running guests keep running.',
    needs: 'POST /v1/vms/:vm/backups',
    fields: (form, onChange) => <RepositoryFields isTarget value={form} onChange={onChange} />,
    async run({ id }, form) {
      const task = await call('POST /v1/vms/:vm/backups', { vm: id, body: repositoryKeys(form) });
      return `${roundSize((await resultOf(task)).storedBytes)} of new data`;
    },
  },
  {
    name: 'Tag',
    icon: Tag,
    effect: 'Separate tags with spaces or commas. Other tags stay.',
    fields: (form, onChange) => (
      <>
        <TextField
          label="Tags to add"
          required={form.removeTags === ''}
          {...binder(form, onChange)('addTags')}
        />
        <TextField label="Tags to remove" {...binder(form, onChange)('removeTags')} />
      </>
    ),
    async run({ id, spec }, form) {
      const removeTags = words(form.removeTags).filter((tag) => spec.tags?.includes(tag));
      const body = { addTags: words(form.addTags), removeTags };
      return (await call('PATCH /v1/vms/:vm', { vm: id, body })).spec.tags?.join(', ');
    },
  },
  {
    name: 'Remove',
    icon: Trash2,
    effect:
      'The VMs stay in the recycle bin, while there is room. If the bin is off, they are destroyed, with the disks that were created for them.',
    harm: 'destroys',
    skipReason: (vm) =>
      isLocked(vm) ? 'Locked against removal' : vm.power !== 'off' && 'Not powered off',
    run: ({ id }) => callAsTask('DELETE /v1/vms/:vm', { vm: id }),
    async undo({ id }) {
      const { notes } = await call('POST /v1/recycle-bin/:item/restore', { item: id, body: {} });
      return ['Restored, and powered off', ...notes].join('. ');
    },
  },
];
