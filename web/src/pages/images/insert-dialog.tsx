// Inserts an ISO image into a VM, and ejects one.

import { imagePrefix, uploadName } from '../../../../src/model/images/image.ts';
import type { CdromName } from '../../../../src/model/vm/vm.ts';
import type { VmReply } from '../../../../src/schema/vm/vm.ts';
import { call } from '../../api/client.ts';
import { resultOf } from '../../api/task.ts';
import { Button } from '../../components/button.tsx';
import { confirm, Dialog } from '../../components/dialog.tsx';
import { SelectField, useForm } from '../../components/fields.tsx';
import { reportTask, toastDone } from '../../components/outcome.tsx';
import { toastError } from '../../components/toast.tsx';
import type { Disk } from '../vms/hardware/disk-values.ts';
import { contentOf, type Source, SourceField } from './source-field.tsx';
import { useUpload } from './use-upload.tsx';

const drives = { cdrom: 'First drive', cdrom2: 'Second drive' };

export function InsertDialog({ vm }: { vm: VmReply }) {
  const [{ source, drive }, bind] = useForm({
    source: null as Source,
    drive: 'cdrom' as CdromName,
  });
  const { upload, progress } = useUpload();
  const content = contentOf(source);

  async function copy(from: string, cancelled?: AbortSignal): Promise<void> {
    const task = await call('PUT /v1/vms/:vm/drives/:drive', { vm: vm.id, drive, body: { from } });
    const result = await resultOf(task, cancelled);
    const isLate = !result.isAttached && vm.power !== 'off';
    toastDone(
      `Inserted the ISO into ${vm.name}`,
      result,
      isLate ? 'Its guest gets it at its next start.' : '',
    );
  }
  async function insert(cancelled: AbortSignal): Promise<void> {
    if (content === null) return;
    if (content.upload === null) return void copy(content.request.from).catch(toastError);
    // The file passes through the library, because the VM may run on another host.
    const name = uploadName(content.upload.fileName ?? '', crypto.randomUUID().slice(0, 6));
    await upload({ name }, content.upload, cancelled);
    try {
      await copy(imagePrefix + name, cancelled);
    } finally {
      await call('DELETE /v1/images/:image', { image: name }).catch(toastError);
    }
  }
  const isLoaded = vm.spec.disks.some(({ name }) => name === drive);
  return (
    <Dialog
      title={`Insert an ISO into ${vm.name}`}
      submitLabel="Insert"
      disabledReason={content === null ? 'Choose an ISO image.' : null}
      onSubmit={insert}
      isCancellable
    >
      {progress}
      <SourceField
        libraryLabel="From the library"
        label="File"
        hint="An ISO image for this VM alone."
        onlyIso
        {...bind('source')}
      />
      <SelectField
        label="Drive"
        hint={isLoaded && 'The image that is in this drive is deleted.'}
        options={drives}
        {...bind('drive')}
      />
    </Dialog>
  );
}

export function DriveButton({ vm, disk }: { vm: VmReply; disk: Disk }) {
  const drive = disk.name as CdromName;
  const setEjected = (ejected: boolean) =>
    call('POST /v1/vms/:vm/cdrom', { vm: vm.id, body: { ejected, drive } });
  function askToDelete(action: string): void {
    confirm({
      title: `${action} ${vm.name}/${drive}?`,
      body: "The VM's copy of the ISO image is deleted. The library is not affected.",
      action,
      run: async () =>
        reportTask(
          await call('DELETE /v1/vms/:vm/drives/:drive', { vm: vm.id, drive }),
          () => `Ejected ${vm.name}/${drive}`,
        ),
    });
  }
  const button = (verb: string, onClick = (): unknown => askToDelete(verb)) => (
    <Button needs="POST /v1/vms/:vm/cdrom" label={`${verb} ${drive}`} onClick={onClick}>
      {verb}
    </Button>
  );
  if ('ejected' in disk && disk.ejected) {
    return (
      <div class="row vm-row-actions">
        {button('Insert', () => setEjected(false))}
        {button('Discard')}
      </div>
    );
  }
  // A file that the VM was created with is kept.
  return 'source' in disk ? button('Eject') : button('Eject', () => setEjected(true));
}
