// The buttons that act on a VM. Whatever interrupts the guest asks first.

import {
  ArrowRightLeft,
  Copy,
  Download,
  Pause,
  Pencil,
  Play,
  Power,
  RotateCw,
  Trash2,
  Unplug,
  Zap,
} from 'lucide-preact';
import { useLocation } from 'preact-iso';
import type { VmReply } from '../../../../src/schema/vm/vm.ts';
import { call } from '../../api/client.ts';
import { resultOf } from '../../api/task.ts';
import { Button } from '../../components/button.tsx';
import { confirm } from '../../components/dialog.tsx';
import { DialogButton } from '../../components/dialog-button.tsx';
import { reportTask, toastDone } from '../../components/outcome.tsx';
import { toast, toastError } from '../../components/toast.tsx';
import { askToDiscard } from '../bin/discard-question.ts';
import { immobility } from '../pools/request-words.ts';
import { CloneDialog } from './clone/clone-dialog.tsx';
import { ExportDialog } from './export-dialog.tsx';
import { restoring } from './live-restore.tsx';
import { lockReason } from './removal-lock.tsx';
import { EditDialog, MigrateDialog } from './vm-dialogs.tsx';

const unsaved = 'Data that the guest has not saved is lost.';
const interruptions = [
  {
    action: 'Shut down',
    done: 'Shut down',
    icon: Power,
    run: (vm: string) => call('POST /v1/vms/:vm/stop', { vm }),
    body: 'The guest is asked to shut down, and is killed if it does not do so in time. HA does not restart it.',
  },
  {
    action: 'Reboot',
    done: 'Rebooted',
    icon: RotateCw,
    run: (vm: string) => call('POST /v1/vms/:vm/reboot', { vm }),
    needsGuest: true,
    body: 'The guest shuts down, and starts again with its pending changes.',
  },
  {
    action: 'Reset',
    done: 'Reset',
    icon: Zap,
    run: (vm: string) => call('POST /v1/vms/:vm/reset', { vm }),
    needsGuest: true,
    body: `The guest restarts at once. ${unsaved}`,
  },
  {
    action: 'Power off',
    done: 'Powered off',
    icon: Unplug,
    run: (vm: string) => call('POST /v1/vms/:vm/stop', { vm, body: { force: true } }),
    body: `The guest is killed at once. ${unsaved}`,
  },
];

function askToSuspend({ id, name }: VmReply): void {
  confirm({
    title: `Suspend ${name}?`,
    body: "The guest's memory is saved, and the guest stops. Resume continues it from there.",
    action: 'Suspend',
    isDestructive: false,
    run: async () =>
      reportTask(await call('POST /v1/vms/:vm/suspend', { vm: id }), () => `Suspended ${name}`),
  });
}

function SuspendedActions({ vm: { id, name } }: { vm: VmReply }) {
  const resume = async () => {
    const resumed = await resultOf(await call('POST /v1/vms/:vm/resume', { vm: id }));
    toastDone(`Resumed ${name} on ${resumed.host}`, resumed);
  };
  const discard = () =>
    confirm({
      title: `Discard the saved memory of ${name}?`,
      body: `The next start boots the guest, as after a power cut. ${unsaved}`,
      action: 'Discard memory',
      async run() {
        await call('POST /v1/vms/:vm/stop', { vm: id, body: { force: true } });
        toast(`Discarded the saved memory of ${name}`);
      },
    });
  return (
    <>
      <Button variant="primary" icon={Play} needs="POST /v1/vms/:vm/resume" onClick={resume}>
        Resume
      </Button>
      <Button icon={Unplug} needs="POST /v1/vms/:vm/stop" onClick={discard}>
        Discard memory
      </Button>
    </>
  );
}

function RemoveButton({ vm }: { vm: VmReply }) {
  const { route } = useLocation();
  const remove = () =>
    askToDiscard({
      vm: vm.id,
      change: 'remove',
      title: `Remove ${vm.name}`,
      action: 'Remove',
      typeToConfirm: vm.name,
      body: (stay) =>
        stay
          ? `The VM ${stay}.`
          : 'The VM and the disks that were created for it are destroyed. This cannot be undone.',
      async run(query) {
        const removal = await call('DELETE /v1/vms/:vm', { vm: vm.id, query });
        toastDone(`Removed VM ${removal.binItem?.name ?? vm.name}`, removal);
        route('/vms');
      },
    });
  const obstacle = lockReason(vm) ?? (vm.power === 'off' ? null : `Shut ${vm.name} down first.`);
  return (
    <Button
      icon={Trash2}
      needs="DELETE /v1/vms/:vm"
      disabledReason={
        vm.importing === 'copying' ? 'Cancel the task of its import first.' : obstacle
      }
      onClick={remove}
    >
      Remove
    </Button>
  );
}

export function VmActions({ vm }: { vm: VmReply }) {
  const { route } = useLocation();
  if (vm.importing !== undefined) return <RemoveButton vm={vm} />;
  if (vm.spec.standby)
    return (
      <Button needs="GET /v1/standbys" onClick={() => route('/standby')}>
        Standby VMs
      </Button>
    );
  const isOff = vm.power === 'off';
  const isTemplate = vm.spec.template === true;
  const canStart = isOff || vm.trouble === 'down';
  const isDown = isOff && vm.protection.status !== 'protected';
  const notRunning = vm.power === 'running' ? null : `${vm.name} is not running.`;

  const start = async () => {
    const started = await call('POST /v1/vms/:vm/start', { vm: vm.id });
    toastDone(`Started ${vm.name} on ${started.host}`, started);
  };

  return (
    <>
      {isOff && vm.suspended && <SuspendedActions vm={vm} />}
      {canStart && !vm.suspended && !isTemplate && (
        <Button variant="primary" icon={Play} needs="POST /v1/vms/:vm/start" onClick={start}>
          Start
        </Button>
      )}
      {!isDown &&
        interruptions.map(({ action, icon, run, needsGuest, body, done }) => (
          <Button
            key={action}
            icon={icon}
            needs="POST /v1/vms/:vm/stop"
            disabledReason={needsGuest ? notRunning : null}
            onClick={() =>
              // A guest may take minutes to shut down, so the dialog does not wait.
              confirm({
                title: `${action} ${vm.name}?`,
                body,
                action,
                run: () =>
                  void run(vm.id).then((it) => toastDone(`${done} ${vm.name}`, it), toastError),
              })
            }
          >
            {action}
          </Button>
        ))}
      {!isDown && (
        <Button
          icon={Pause}
          needs="POST /v1/vms/:vm/suspend"
          disabledReason={notRunning ?? restoring(vm) ?? immobility(vm, 'saved')}
          onClick={() => askToSuspend(vm)}
        >
          Suspend
        </Button>
      )}
      <DialogButton
        icon={ArrowRightLeft}
        needs="POST /v1/vms/:vm/migrate"
        disabledReason={notRunning ?? immobility(vm, 'migrated')}
        dialog={<MigrateDialog vm={vm} />}
      >
        Migrate
      </DialogButton>
      <DialogButton
        variant={isTemplate ? 'primary' : 'default'}
        icon={Copy}
        needs="POST /v1/vms/:vm/clone"
        disabledReason={restoring(vm)}
        dialog={<CloneDialog vm={vm} />}
      >
        Clone
      </DialogButton>
      <DialogButton icon={Download} needs="GET /v1/vms/:vm/file" dialog={<ExportDialog vm={vm} />}>
        Export
      </DialogButton>
      <DialogButton icon={Pencil} needs="PATCH /v1/vms/:vm" dialog={<EditDialog vm={vm} />}>
        Edit
      </DialogButton>
      <RemoveButton vm={vm} />
    </>
  );
}
