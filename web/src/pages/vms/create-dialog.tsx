// Creates a VM, with a disk image or an installer from the library or a file.

import type { ComponentProps } from 'preact';
import { useState } from 'preact/hooks';
import type { DeviceRequest } from '../../../../src/model/passthrough/requests.ts';
import { roundSize } from '../../../../src/model/quantities.ts';
import type { VmRequestBody } from '../../../../src/schema/vm/vm-request.ts';
import { call, path } from '../../api/client.ts';
import { useResource } from '../../api/resource.ts';
import { beginTask, resultOf, tooLateText } from '../../api/task.ts';
import { Dialog } from '../../components/dialog.tsx';
import {
  type Bound,
  CheckField,
  Folded,
  NumberField,
  SelectField,
  TextField,
  useForm,
} from '../../components/fields.tsx';
import { toastDone } from '../../components/outcome.tsx';
import { ActiveTasks } from '../../components/task-state.tsx';
import { toastError } from '../../components/toast.tsx';
import { useRouteWhileShown } from '../../components/while-shown.ts';
import { given } from '../../given.ts';
import { type Image } from '../../upload/image.ts';
import { importVm, type Uploaded } from '../../upload/import.ts';
import { UploadProgress } from '../../upload/upload-progress.tsx';
import { useCardContext } from '../firewall/card/card-context.ts';
import { type Demands, staticAddressOf } from '../firewall/card/security-values.ts';
import { contentOf, type Source, SourceField } from '../images/source-field.tsx';
import { Costs, RequestFields } from '../pools/request-fields.tsx';
import { settingsOf } from '../pools/request-words.ts';
import {
  type Card,
  cardRequests,
  cloudInitRequest,
  noCloudInit,
  ruleRequests,
  rulesOf,
  sizesOf,
} from './form-values.ts';
import { type Bus, busNames, diskBytes } from './hardware/disk-values.ts';
import { LabelFields, MachineFields, ServiceFields } from './hardware/machine-fields.tsx';
import { machineOf, machineRequest } from './hardware/machine-values.ts';
import {
  CardFields,
  CloudInitFields,
  RuleFields,
  type Settings,
  SettingsFields,
  settingsRequest,
  withMachine,
} from './settings-fields.tsx';
import { defaultPlacement, isCeph, PlacementFields, useStorages } from './storage-fields.tsx';

const defaults: Settings = {
  name: '',
  cpus: '1',
  memoryMiB: '1024',
  priority: 'medium',
  protected: true,
};
const boots = { disk: 'Disk or CD-ROM', counter: 'Built-in test guest' };

const emptyForm = {
  settings: defaults,
  chosen: null as Source,
  chosenDrivers: null as Source,
  machine: machineOf({}),
  bus: 'virtio' as Bus,
  scratchGiB: '',
  sizeGiB: '',
  placement: defaultPlacement,
  full: false,
  boot: 'disk',
  moreGiB: '',
  cards: [] as readonly Card[],
  devices: [] as readonly DeviceRequest[],
  cloudInit: noCloudInit,
  rules: rulesOf({}),
  shouldStart: true,
};

const leastBytesFor = (image: ReturnType<typeof contentOf>): number =>
  image?.kind === 'disk' ? image.sizeBytes : 0;

const isLibraryDisk = (image: ReturnType<typeof contentOf>): boolean =>
  image?.kind === 'disk' && image.upload === null;

/** Only a disk on Ceph can be linked to its image. */
function FullCopyField({ form, ...field }: { form: typeof emptyForm } & Bound<boolean>) {
  const storages = useStorages();
  if (!isLibraryDisk(contentOf(form.chosen)) || !isCeph(storages, form.placement.storage))
    return null;
  return (
    <CheckField
      label="Full copy"
      hint="Otherwise, the disk is linked to the image: that takes seconds, and shares unchanged data."
      {...field}
    />
  );
}

function planCreation(form: typeof emptyForm, demands: Demands) {
  const { sizeGiB, bus, boot } = form;
  const { storage, policy } = form.placement;
  const [image, drivers] = [contentOf(form.chosen), contentOf(form.chosenDrivers)];
  const leastBytes = leastBytesFor(image);
  const wantedBytes = sizeGiB === '' ? leastBytes : Number(sizeGiB) * 2 ** 30;
  if (wantedBytes < leastBytes)
    throw new Error(`The image needs a disk of at least ${roundSize(leastBytes)}.`);
  const sized = (bytes: number) => ({
    sizeBytes: diskBytes(bytes),
    ...(bus === 'virtio' ? {} : { bus }),
  });
  const disks = [
    ...[wantedBytes, ...sizesOf(form.moreGiB)].map((bytes, index) => ({
      ...(index === 0 && image?.kind === 'disk' && image.request),
      ...(index === 0 && form.full && isLibraryDisk(image) && { full: true }),
      ...sized(bytes),
      ...given({ storage }),
    })),
    ...sizesOf(form.scratchGiB).map((bytes) => ({ ...sized(bytes), scratch: true })),
  ];
  const images = new Map<string, Image>();
  if (image?.upload) images.set(image.kind === 'iso' ? 'cdrom' : 'disk0', image.upload);
  if (drivers?.upload) images.set('cdrom2', drivers.upload);
  const body: VmRequestBody = {
    ...settingsRequest(form.settings),
    ...machineRequest(form.machine),
    boot,
    disks,
    ...given({ policy }),
    ...cardRequests(form.cards, demands),
    ...settingsOf(form.devices),
    ...cloudInitRequest(form.cloudInit),
    ...ruleRequests(form.rules),
    ...(image?.kind === 'iso' ? { cdrom: image.request } : {}),
    ...(drivers === null ? {} : { cdrom2: drivers.request }),
  };
  return { body, images };
}

function DeviceFields(props: Omit<ComponentProps<typeof RequestFields>, 'pools'>) {
  const pools = useResource('GET /v1/device-pools', {}).data ?? [];
  if (pools.length + props.value.length === 0) return null;
  return (
    <Folded summary="PCI and USB devices">
      <RequestFields pools={pools} {...props} />
      <Costs requests={props.value} pools={pools} />
    </Folded>
  );
}

export function CreateDialog({ image: chosen = null }: { image?: Source }) {
  const route = useRouteWhileShown();
  const [form, bind, setForm] = useForm({ ...emptyForm, chosen });
  const [uploaded, setUploaded] = useState<Uploaded | null>(null);

  const context = useCardContext(form.machine.project);
  const staticAddress = staticAddressOf(form.cloudInit) || undefined;
  const demands = { required: context.project?.filter, staticAddress };
  const hasBadImage = form.chosen instanceof Error || form.chosenDrivers instanceof Error;
  const leastBytes = leastBytesFor(contentOf(form.chosen));

  async function create(cancelled: AbortSignal): Promise<void> {
    const { body, images } = planCreation(form, demands);
    const vm = body.name;
    const created = await (images.size === 0
      ? beginTask('POST /v1/vms', { body }).then((task) => resultOf(task, cancelled))
      : importVm(body, images, setUploaded, cancelled).finally(() => setUploaded(null)));
    const late = cancelled.aborted ? `${tooLateText} The VM is powered off.` : '';
    toastDone(`Created VM ${vm}`, created ?? {}, late, late ? 'warning' : 'good');
    if (cancelled.aborted) return;
    if (form.shouldStart)
      call('POST /v1/vms/:vm/start', { vm }).then(
        (started) => toastDone(`Started ${vm} on ${started.host}`, started),
        toastError,
      );
    route(path`/vms/${vm}`);
  }

  return (
    <Dialog
      title="Create a VM"
      submitLabel="Create"
      disabledReason={hasBadImage ? 'Choose another image.' : null}
      onSubmit={create}
      isCancellable={form.chosen !== null || form.chosenDrivers !== null}
    >
      {contentOf(form.chosen)?.upload === null && (
        <ActiveTasks
          shows={({ kind, vmName }) => kind === 'vm.create' && vmName === form.settings.name}
        />
      )}
      {uploaded && <UploadProgress uploaded={uploaded} />}
      <div class="stack" style={{ display: uploaded === null ? undefined : 'none' }}>
        <SettingsFields {...bind('settings')} />
        <SourceField
          label="Image"
          hint="A raw or qcow2 disk image, or an ISO installer. Without one, the disk is empty."
          libraryLabel="From the library"
          {...bind('chosen')}
        />
        <div class="grid fields">
          <NumberField
            label="Disk size (GiB)"
            min={0.001}
            step="any"
            required={leastBytes === 0}
            placeholder={leastBytes === 0 ? '' : 'As the image'}
            {...bind('sizeGiB')}
          />
          <PlacementFields {...bind('placement')} />
        </div>
        <FullCopyField form={form} {...bind('full')} />
        <div class="grid fields">
          <SelectField label="Boot from" options={boots} {...bind('boot')} />
          <TextField label="More disks (GiB)" placeholder="Such as 20, 100" {...bind('moreGiB')} />
        </div>
        <CardFields context={context} demands={demands} {...bind('cards')} />
        <MachineFields
          value={form.machine}
          onChange={(machine) => setForm(withMachine(form, machine))}
        >
          <div class="grid fields">
            <SelectField label="Disk bus" options={busNames} {...bind('bus')} />
            <TextField
              label="Scratch disks (GiB)"
              hint="Not replicated, and empty at each start."
              placeholder="Such as 4"
              {...bind('scratchGiB')}
            />
          </div>
          <SourceField
            label="Second CD-ROM"
            hint="An ISO image, such as one with drivers."
            libraryLabel="Second drive from the library"
            onlyIso
            {...bind('chosenDrivers')}
          />
        </MachineFields>
        <DeviceFields project={context.project} {...bind('devices')} />
        <ServiceFields {...bind('machine')} />
        <LabelFields {...bind('machine')} />
        <CloudInitFields {...bind('cloudInit')} />
        <RuleFields {...bind('rules')} />
        <CheckField label="Start after creation" {...bind('shouldStart')} />
      </div>
    </Dialog>
  );
}
