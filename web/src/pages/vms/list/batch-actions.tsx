// What can be done to a selection of VMs. Each action says what it asks, and what it sends for each VM.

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
import { stayText } from '../../../../../src/model/storage/bin-text.ts';
import { type BatchAction, removalObstacle } from '../../../../../src/model/vm/batch.ts';
import type { VmReply } from '../../../../../src/schema/vm/vm.ts';
import { call } from '../../../api/client.ts';
import { binder, TextField } from '../../../components/fields.tsx';
import { given } from '../../../given.ts';
import { RepositoryFields } from '../../backups/backup-fields.tsx';
import { type RepositoryForm, repositoryKeys } from '../../backups/backup-values.ts';
import { immobility } from '../../pools/request-words.ts';
import { TargetField } from '../migration-fields.tsx';
import { ExpiryField, expiryOf } from '../snapshots/expiry.tsx';

/** The fields of all actions. */
export interface BatchForm extends RepositoryForm {
  readonly to: string;
  readonly snapshot: string;
  readonly expires: string;
  readonly addTags: string;
  readonly removeTags: string;
}

export interface Effect {
  readonly text: string;
  /** The options that make each step fail unless the text is still true. */
  readonly promised?: Readonly<Record<string, unknown>>;
}

export interface BatchButton {
  readonly name: string;
  readonly action: BatchAction;
  readonly icon: LucideIcon;
  /** A function is asked before the dialog opens, and again before the batch begins. */
  readonly effect: string | (() => Promise<Effect>);
  readonly harm?: 'interrupts' | 'destroys';
  /** Why the VM's request would be refused. Such a VM is left out. */
  readonly obstacle?: (vm: VmReply) => string | false;
  readonly fields?: (form: BatchForm, onChange: (form: BatchForm) => void) => ComponentChildren;
  readonly options?: (form: BatchForm) => object;
}

const words = (text: string): string[] => text.match(/[^\s,]+/g) ?? [];

export const batchButtons: readonly BatchButton[] = [
  {
    name: 'Start',
    action: 'start',
    icon: Play,
    effect: 'Each starts on the best host, in the start order. Suspended VMs resume.',
  },
  {
    name: 'Shut down',
    action: 'stop',
    icon: Power,
    effect: 'The guests are asked to shut down. HA does not restart them.',
    harm: 'interrupts',
  },
  {
    name: 'Reboot',
    action: 'reboot',
    icon: RotateCw,
    effect: 'The guests shut down, several at once, and start again with their pending changes.',
    harm: 'interrupts',
  },
  {
    name: 'Power off',
    action: 'stop',
    icon: Unplug,
    effect: 'The guests are killed at once. Data that they have not saved is lost.',
    harm: 'interrupts',
    options: () => ({ force: true }),
  },
  {
    name: 'Migrate',
    action: 'migrate',
    icon: ArrowRightLeft,
    effect: 'The guests keep running while their memory is copied.',
    obstacle: (vm) => immobility(vm, 'migrated') !== null && 'Has a PCI or USB device',
    fields: (form, onChange) => <TargetField from={null} {...binder(form, onChange)('to')} />,
    options: ({ to }) => given({ to }),
  },
  {
    name: 'Snapshot',
    action: 'snapshot',
    icon: Camera,
    effect: 'Each gets a snapshot of its disks. The snapshots are not of the same instant.',
    fields: (form, onChange) => (
      <>
        <TextField label="Name" placeholder="Automatic" {...binder(form, onChange)('snapshot')} />
        <ExpiryField {...binder(form, onChange)('expires')} />
      </>
    ),
    options: (form) => ({ ...given({ name: form.snapshot.trim() }), ...expiryOf(form.expires) }),
  },
  {
    name: 'Back up',
    action: 'backup',
    icon: Archive,
    effect: 'Running guests keep running.',
    fields: (form, onChange) => <RepositoryFields isTarget value={form} onChange={onChange} />,
    options: repositoryKeys,
  },
  {
    name: 'Tag',
    action: 'set',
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
    options: (form) => ({ addTags: words(form.addTags), removeTags: words(form.removeTags) }),
  },
  {
    name: 'Remove',
    action: 'remove',
    icon: Trash2,
    async effect() {
      const stay = stayText(await call('GET /v1/cluster/recycle-bin'));
      return stay === null
        ? {
            text: 'The VMs and the disks that were created for them are destroyed. This cannot be undone.',
          }
        : { text: `Each VM ${stay}.`, promised: { keep: 'true' } };
    },
    harm: 'destroys',
    obstacle: removalObstacle,
  },
];
