// Creates a VM, with an uploaded disk image or installer.

import { useEffect, useMemo, useState } from 'preact/hooks';
import { useLocation } from 'preact-iso';
import { roundSize } from '../../../../src/model/quantities.ts';
import type { VmRequestBody } from '../../../../src/schema/vm/vm-request.ts';
import { call, path } from '../../api/client.ts';
import { Dialog } from '../../components/dialog.tsx';
import {
  binder,
  CheckField,
  optionsFrom,
  SelectField,
  TextField,
} from '../../components/fields.tsx';
import { toast, toastError } from '../../components/toast.tsx';
import { type Image, openImage, openIso } from '../../upload/image.ts';
import { type ChosenImage, ImageField, usable } from '../../upload/image-field.tsx';
import { importVm, type Uploaded } from '../../upload/import.ts';
import { UploadProgress } from '../../upload/upload-progress.tsx';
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
import { LabelFields, MachineFields } from './hardware/machine-fields.tsx';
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
import { defaultPlacement, PlacementFields } from './storage-fields.tsx';

const defaults: Settings = {
  name: '',
  cpus: '1',
  memoryMiB: '1024',
  priority: 'medium',
  protected: true,
};
const boots = [
  { value: 'disk', label: 'Disk or CD-ROM' },
  { value: 'counter', label: 'Built-in test guest' },
];

const emptyForm = {
  settings: defaults,
  chosen: null as ChosenImage,
  chosenDrivers: null as ChosenImage,
  machine: machineOf({}),
  bus: 'virtio' as Bus,
  scratchGiB: '',
  sizeGiB: '',
  placement: defaultPlacement,
  boot: 'disk',
  moreGiB: '',
  cards: [] as readonly Card[],
  cloudInit: noCloudInit,
  rules: rulesOf({}),
  shouldStart: true,
};

const leastBytesFor = (image: Image | null): number =>
  image === null || image.format === 'iso' ? 0 : image.sizeBytes;

function planCreation(form: typeof emptyForm) {
  const { sizeGiB, bus, boot } = form;
  const { storage, policy } = form.placement;
  const [image, drivers] = [usable(form.chosen), usable(form.chosenDrivers)];
  const leastBytes = leastBytesFor(image);
  const wantedBytes = sizeGiB === '' ? leastBytes : Number(sizeGiB) * 2 ** 30;
  if (wantedBytes < leastBytes)
    throw new Error(`The image needs a disk of at least ${roundSize(leastBytes)}.`);
  const sized = (bytes: number) => ({
    sizeBytes: diskBytes(bytes),
    ...(bus === 'virtio' ? {} : { bus }),
  });
  const disks = [
    ...[wantedBytes, ...sizesOf(form.moreGiB)].map((bytes) => ({
      ...sized(bytes),
      ...(storage === '' ? {} : { storage }),
    })),
    ...sizesOf(form.scratchGiB).map((bytes) => ({ ...sized(bytes), scratch: true })),
  ];
  const images = new Map<string, Image>();
  if (image !== null) images.set(image.format === 'iso' ? 'cdrom' : 'disk0', image);
  if (drivers !== null) images.set('cdrom2', drivers);
  const body: VmRequestBody = {
    ...settingsRequest(form.settings),
    ...machineRequest(form.machine),
    boot,
    disks,
    ...(policy === '' ? {} : { policy }),
    ...cardRequests(form.cards),
    ...cloudInitRequest(form.cloudInit),
    ...ruleRequests(form.rules),
    ...(image?.format === 'iso' ? { cdrom: { sizeBytes: image.sizeBytes } } : {}),
    ...(drivers === null ? {} : { cdrom2: { sizeBytes: drivers.sizeBytes } }),
  };
  return { body, images };
}

export function CreateDialog({ onClose }: { onClose: () => void }) {
  const { route } = useLocation();
  const [form, setForm] = useState(emptyForm);
  const bind = binder(form, setForm);
  // An image takes time to examine, and other fields may change meanwhile.
  const bindImage = (key: 'chosen' | 'chosenDrivers') => ({
    value: form[key],
    onChange: (image: ChosenImage) => setForm((last) => ({ ...last, [key]: image })),
  });
  const [uploaded, setUploaded] = useState<Uploaded | null>(null);
  const closed = useMemo(() => new AbortController(), []);
  useEffect(() => () => closed.abort(), [closed]);

  const hasBadImage = form.chosen instanceof Error || form.chosenDrivers instanceof Error;
  const leastBytes = leastBytesFor(usable(form.chosen));

  async function create(): Promise<void> {
    const { body, images } = planCreation(form);
    try {
      if (images.size === 0) await call('POST /v1/vms', { body });
      else await importVm(body, images, setUploaded, closed.signal);
    } catch (error) {
      if (images.size > 0 && closed.signal.aborted)
        return toast('The upload was cancelled.', 'info');
      throw error;
    } finally {
      setUploaded(null);
    }
    toast(`Created VM ${body.name}`);
    if (form.shouldStart) call('POST /v1/vms/:vm/start', { vm: body.name }).catch(toastError);
    if (!closed.signal.aborted) route(path`/vms/${body.name}`);
  }

  return (
    <Dialog
      title="Create a VM"
      submitLabel="Create"
      disabledReason={hasBadImage ? 'Choose another image.' : null}
      onSubmit={create}
      onClose={onClose}
    >
      {uploaded && <UploadProgress uploaded={uploaded} />}
      <div class="stack" style={{ display: uploaded === null ? undefined : 'none' }}>
        <SettingsFields {...bind('settings')} />
        <ImageField
          label="Image"
          hint="A raw or qcow2 disk image, or an ISO installer. Without one, the disk is empty."
          open={openImage}
          {...bindImage('chosen')}
        />
        <div class="grid vm-fields">
          <TextField
            label="Disk size (GiB)"
            type="number"
            min={0.001}
            step="any"
            required={leastBytes === 0}
            placeholder={leastBytes === 0 ? '' : 'As the image'}
            {...bind('sizeGiB')}
          />
          <PlacementFields {...bind('placement')} />
        </div>
        <div class="grid vm-fields">
          <SelectField label="Boot from" options={boots} {...bind('boot')} />
          <TextField label="More disks (GiB)" placeholder="Such as 20, 100" {...bind('moreGiB')} />
        </div>
        <CardFields {...bind('cards')} />
        <MachineFields
          value={form.machine}
          onChange={(machine) => setForm(withMachine(form, machine))}
        >
          <div class="grid vm-fields">
            <SelectField label="Disk bus" options={optionsFrom(busNames)} {...bind('bus')} />
            <TextField
              label="Scratch disks (GiB)"
              hint="Not replicated, and empty at each start."
              placeholder="Such as 4"
              {...bind('scratchGiB')}
            />
          </div>
          <ImageField
            label="Second CD-ROM"
            hint="An ISO image, such as one with drivers."
            open={openIso}
            {...bindImage('chosenDrivers')}
          />
        </MachineFields>
        <LabelFields {...bind('machine')} />
        <CloudInitFields {...bind('cloudInit')} />
        <RuleFields {...bind('rules')} />
        <CheckField label="Start after creation" {...bind('shouldStart')} />
      </div>
    </Dialog>
  );
}
