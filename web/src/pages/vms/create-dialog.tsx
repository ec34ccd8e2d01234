// Creates a VM, with an uploaded disk image or installer.

import { useEffect, useMemo, useState } from 'preact/hooks';
import { useLocation } from 'preact-iso';
import { roundSize } from '../../../../src/model/quantities.ts';
import type { VmRequestBody } from '../../../../src/schema/vm/vm-request.ts';
import { call, path } from '../../api/client.ts';
import { Dialog } from '../../components/dialog.tsx';
import { CheckField, optionsFrom, SelectField, TextField } from '../../components/fields.tsx';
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
import { cpusOf, type Machine, machineOf, machineRequest } from './hardware/machine-values.ts';
import {
  CardFields,
  CloudInitFields,
  RuleFields,
  type Settings,
  SettingsFields,
  settingsRequest,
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

export function CreateDialog({ onClose }: { onClose: () => void }) {
  const { route } = useLocation();
  const [settings, setSettings] = useState(defaults);
  const [chosen, setChosen] = useState<ChosenImage>(null);
  const [chosenDrivers, setChosenDrivers] = useState<ChosenImage>(null);
  const [machine, setMachine] = useState(machineOf({}));
  const [bus, setBus] = useState<Bus>('virtio');
  const [scratchGiB, setScratchGiB] = useState('');
  const [sizeGiB, setSizeGiB] = useState('');
  const [placement, setPlacement] = useState(defaultPlacement);
  const [boot, setBoot] = useState('disk');
  const [moreGiB, setMoreGiB] = useState('');
  const [cards, setCards] = useState<readonly Card[]>([]);
  const [cloudInit, setCloudInit] = useState(noCloudInit);
  const [rules, setRules] = useState(rulesOf({}));
  const [shouldStart, setShouldStart] = useState(true);
  const [uploaded, setUploaded] = useState<Uploaded | null>(null);
  const closed = useMemo(() => new AbortController(), []);
  useEffect(() => () => closed.abort(), [closed]);

  const [image, drivers] = [usable(chosen), usable(chosenDrivers)];
  const leastBytes = image === null || image.format === 'iso' ? 0 : image.sizeBytes;
  const { storage, policy } = placement;

  function changeMachine(changed: Machine): void {
    const cpus = cpusOf(changed);
    if (cpus !== null) setSettings({ ...settings, cpus: `${cpus}` });
    setMachine(changed);
  }

  async function create(): Promise<void> {
    const wantedBytes = sizeGiB === '' ? leastBytes : Number(sizeGiB) * 2 ** 30;
    if (wantedBytes < leastBytes)
      throw new Error(`The image needs a disk of at least ${roundSize(leastBytes)}.`);
    const sized = (bytes: number) => ({
      sizeBytes: diskBytes(bytes),
      ...(bus === 'virtio' ? {} : { bus }),
    });
    const disks = [
      ...[wantedBytes, ...sizesOf(moreGiB)].map((bytes) => ({
        ...sized(bytes),
        ...(storage === '' ? {} : { storage }),
      })),
      ...sizesOf(scratchGiB).map((bytes) => ({ ...sized(bytes), scratch: true })),
    ];
    const images = new Map<string, Image>();
    if (image !== null) images.set(image.format === 'iso' ? 'cdrom' : 'disk0', image);
    if (drivers !== null) images.set('cdrom2', drivers);
    const body: VmRequestBody = {
      ...settingsRequest(settings),
      ...machineRequest(machine),
      boot,
      disks,
      ...(policy === '' ? {} : { policy }),
      ...cardRequests(cards),
      ...cloudInitRequest(cloudInit),
      ...ruleRequests(rules),
      ...(image?.format === 'iso' ? { cdrom: { sizeBytes: image.sizeBytes } } : {}),
      ...(drivers === null ? {} : { cdrom2: { sizeBytes: drivers.sizeBytes } }),
    };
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
    if (shouldStart) call('POST /v1/vms/:vm/start', { vm: body.name }).catch(toastError);
    if (!closed.signal.aborted) route(path`/vms/${body.name}`);
  }

  return (
    <Dialog
      title="Create a VM"
      submitLabel="Create"
      disabledReason={
        chosen instanceof Error || chosenDrivers instanceof Error ? 'Choose another image.' : null
      }
      onSubmit={create}
      onClose={onClose}
    >
      {uploaded && <UploadProgress uploaded={uploaded} />}
      <div class="stack" style={{ display: uploaded === null ? undefined : 'none' }}>
        <SettingsFields value={settings} onChange={setSettings} />
        <ImageField
          label="Image"
          hint="A raw or qcow2 disk image, or an ISO installer. Without one, the disk is empty."
          open={openImage}
          value={chosen}
          onChange={setChosen}
        />
        <div class="grid vm-fields">
          <TextField
            label="Disk size (GiB)"
            type="number"
            min={0.001}
            step="any"
            required={leastBytes === 0}
            placeholder={leastBytes === 0 ? '' : 'As the image'}
            value={sizeGiB}
            onChange={setSizeGiB}
          />
          <PlacementFields value={placement} onChange={setPlacement} />
        </div>
        <div class="grid vm-fields">
          <SelectField label="Boot from" options={boots} value={boot} onChange={setBoot} />
          <TextField
            label="More disks (GiB)"
            placeholder="Such as 20, 100"
            value={moreGiB}
            onChange={setMoreGiB}
          />
        </div>
        <CardFields value={cards} onChange={setCards} />
        <MachineFields value={machine} onChange={changeMachine}>
          <div class="grid vm-fields">
            <SelectField
              label="Disk bus"
              options={optionsFrom(busNames)}
              value={bus}
              onChange={setBus}
            />
            <TextField
              label="Scratch disks (GiB)"
              hint="Not replicated, and empty at each start."
              placeholder="Such as 4"
              value={scratchGiB}
              onChange={setScratchGiB}
            />
          </div>
          <ImageField
            label="Second CD-ROM"
            hint="An ISO image, such as one with drivers."
            open={openIso}
            value={chosenDrivers}
            onChange={setChosenDrivers}
          />
        </MachineFields>
        <LabelFields value={machine} onChange={setMachine} />
        <CloudInitFields value={cloudInit} onChange={setCloudInit} />
        <RuleFields value={rules} onChange={setRules} />
        <CheckField label="Start after creation" value={shouldStart} onChange={setShouldStart} />
      </div>
    </Dialog>
  );
}
