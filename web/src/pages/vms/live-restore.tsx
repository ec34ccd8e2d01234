// The progress of a VM's live restore, with the two ways to end it early.

import { useLocation } from 'preact-iso';
import { roundSize } from '../../../../src/model/quantities.ts';
import {
  acceptLossText,
  cancelLossText,
  cancelledText,
  mayBeLost,
  mergingText,
  restoredPercent,
} from '../../../../src/model/text/live-restore-text.ts';
import type { LiveRestoreReply } from '../../../../src/schema/vm/live-restore.ts';
import type { VmReply } from '../../../../src/schema/vm/vm.ts';
import { call } from '../../api/client.ts';
import { Button } from '../../components/button.tsx';
import { Card } from '../../components/card.tsx';
import { confirm } from '../../components/dialog.tsx';
import { Progress } from '../../components/progress.tsx';
import { Notice } from '../../components/states.tsx';
import { toast } from '../../components/toast.tsx';
import { lockReason } from './removal-lock.tsx';

interface Props {
  readonly vm: VmReply;
  readonly restore: LiveRestoreReply;
}

const patience =
  'It goes on by itself when the cause is gone. Accept the loss only if the backup is lost for good';

/** For the buttons of what a live restore refuses. */
export const restoring = ({ name, liveRestore }: VmReply): string | null =>
  liveRestore ? `${name} is still being restored.` : null;

function askToAccept({ vm, restore }: Props): void {
  confirm({
    title: `Give up what ${vm.name} is missing?`,
    body: `${acceptLossText(vm.name, restore)}.`,
    action: 'Accept the loss',
    async run() {
      const body = { lostBytes: restore.missingBytes };
      await call('POST /v1/vms/:vm/live-restore/accept', { vm: vm.id, body });
      toast(`The restore of ${vm.name} is ending`, 'good', "Check its guest's file systems.");
    },
  });
}

function askToCancel({ vm, restore }: Props, onRemoved: () => void): void {
  confirm({
    title: `Cancel the restore of ${vm.name}?`,
    body: `${cancelLossText(vm.name, restore)}.`,
    action: restore.keepsFormerDisks ? 'Go back to the former disks' : 'Remove the VM',
    async run() {
      await call('POST /v1/vms/:vm/live-restore/cancel', {
        vm: vm.id,
        body: { discardWrites: true },
      });
      toast(cancelledText(vm.name, restore), 'good');
      if (!restore.keepsFormerDisks) onRemoved();
    },
  });
}

export function LiveRestoreCard(props: Props) {
  const { route } = useLocation();
  const { backup, repository, remedy, missingBytes, problem, damage, isCopied } = props.restore;
  const percent = restoredPercent(props.restore);
  const actions = (
    <>
      {mayBeLost(props.restore) && (
        <Button needs="POST /v1/vms/:vm/live-restore/accept" onClick={() => askToAccept(props)}>
          Accept the loss
        </Button>
      )}
      <Button
        needs="POST /v1/vms/:vm/live-restore/cancel"
        disabledReason={lockReason(props.vm)}
        onClick={() => askToCancel(props, () => route('/vms'))}
      >
        Cancel restore
      </Button>
    </>
  );
  return (
    <Card stacked title="Live restore" actions={isCopied ? undefined : actions}>
      <Progress
        label="Restored"
        fraction={isCopied ? null : percent / 100}
        text={isCopied ? 'Merging' : `${percent}%`}
      />
      <p class="muted">
        {isCopied
          ? `${mergingText}.`
          : `${roundSize(missingBytes)} still come from backup ${backup} in ${repository}. What the guest writes is kept.`}
        {props.restore.keepsFormerDisks &&
          ' The former disks go to the recycle bin, if that is on, when all is restored.'}
      </p>
      {problem !== null && (
        <Notice tone="danger" title="The restore is stalled">
          {problem}. {remedy ?? patience}.
        </Notice>
      )}
      {damage !== null && (
        <Notice tone="danger" title="The backup is damaged">
          The guest gets I/O errors for {damage}. Put an intact copy of that file into the
          repository.
        </Notice>
      )}
    </Card>
  );
}
