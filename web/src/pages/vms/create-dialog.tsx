// Creates a VM, with an uploaded disk image or installer.

import { useEffect, useMemo, useState } from 'preact/hooks';
import { useLocation } from 'preact-iso';
import type { StorageReply } from '../../../../src/api/schema/operations/storages.ts';
import type { VmRequestBody } from '../../../../src/api/schema/vm-request.ts';
import { api, asApiError, path } from '../../api/client.ts';
import { useResource } from '../../api/resource.ts';
import { Dialog } from '../../components/dialog.tsx';
import { CheckField, Field, SelectField, TextField } from '../../components/fields.tsx';
import { Progress } from '../../components/progress.tsx';
import { Notice, Sentence } from '../../components/states.tsx';
import { toast, toastError } from '../../components/toast.tsx';
import { formatBytes } from '../../format.ts';
import { type Image, openImage } from '../../upload/image.ts';
import { importVm } from '../../upload/import.ts';
import {
  type Card,
  cardRequests,
  cloudInitRequest,
  noCloudInit,
  ruleRequests,
  rulesOf,
  sizesOf,
} from './form-values.ts';
import {
  CardFields,
  CloudInitFields,
  mebibyte,
  RuleFields,
  requestOf,
  type Settings,
  SettingsFields,
} from './settings-fields.tsx';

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
const once = { everyMs: Infinity, when: () => false };

function ImageField({
  image,
  onChange,
}: {
  image: Image | Error | null;
  onChange: (image: Image | Error | null) => void;
}) {
  const hint =
    image === null || image instanceof Error
      ? 'A raw or qcow2 disk image, or an ISO installer. Without one, the disk is empty.'
      : `${image.format}, ${formatBytes(image.sizeBytes)}`;
  return (
    <>
      <Field label="Image" hint={hint}>
        {(control) => (
          <input
            {...control}
            type="file"
            onChange={(event) => {
              const file = event.currentTarget.files?.[0];
              if (file === undefined) onChange(null);
              else void openImage(file).catch(asApiError).then(onChange);
            }}
          />
        )}
      </Field>
      {image instanceof Error && (
        <div role="alert">
          <Notice tone="danger">
            <Sentence text={image.message} />
          </Notice>
        </div>
      )}
    </>
  );
}

export function CreateDialog({ onClose }: { onClose: () => void }) {
  const { route } = useLocation();
  const storages = useResource<StorageReply[]>('/v1/storages', once).data ?? [];
  const policies = useResource<{ name: string }[]>('/v1/policies', once).data ?? [];
  const [settings, setSettings] = useState(defaults);
  const [chosen, setChosen] = useState<Image | Error | null>(null);
  const [sizeGiB, setSizeGiB] = useState('');
  const [storage, setStorage] = useState('');
  const [policy, setPolicy] = useState('');
  const [boot, setBoot] = useState('disk');
  const [moreGiB, setMoreGiB] = useState('');
  const [cards, setCards] = useState<readonly Card[]>([]);
  const [cloudInit, setCloudInit] = useState(noCloudInit);
  const [rules, setRules] = useState(rulesOf({}));
  const [shouldStart, setShouldStart] = useState(true);
  const [uploaded, setUploaded] = useState<number | null>(null);
  const closed = useMemo(() => new AbortController(), []);
  useEffect(() => () => closed.abort(), [closed]);

  const image = chosen instanceof Error ? null : chosen;
  const leastBytes = image === null || image.format === 'iso' ? 0 : image.sizeBytes;
  const isCeph =
    storages.find((one) => (storage === '' ? one.isDefault : one.name === storage))?.type ===
    'ceph';
  const options = (none: string, names: Iterable<string>) => [
    { value: '', label: none },
    ...[...names].map((name) => ({ value: name, label: name })),
  ];

  async function create(): Promise<void> {
    const wantedBytes = sizeGiB === '' ? leastBytes : Number(sizeGiB) * 2 ** 30;
    if (wantedBytes < leastBytes)
      throw new Error(`The image needs a disk of at least ${formatBytes(leastBytes)}.`);
    const disks = [wantedBytes, ...sizesOf(moreGiB)].map((bytes) => ({
      sizeBytes: Math.ceil(bytes / mebibyte) * mebibyte,
      ...(storage === '' ? {} : { storage }),
    }));
    const body: VmRequestBody = {
      ...requestOf(settings),
      boot,
      disks,
      ...(policy === '' || isCeph ? {} : { policy }),
      ...cardRequests(cards),
      ...cloudInitRequest(cloudInit),
      ...ruleRequests(rules),
      ...(image?.format === 'iso' ? { cdrom: { sizeBytes: image.sizeBytes } } : {}),
    };
    try {
      if (image === null) await api.post('/v1/vms', body);
      else await importVm(body, image, setUploaded, closed.signal);
    } catch (error) {
      if (image !== null && closed.signal.aborted)
        return toast('The upload was cancelled.', 'info');
      throw error;
    } finally {
      setUploaded(null);
    }
    toast(`Created VM ${body.name}`);
    if (shouldStart) api.post(path`/v1/vms/${body.name}/start`).catch(toastError);
    if (!closed.signal.aborted) route(path`/vms/${body.name}`);
  }

  return (
    <Dialog
      title="Create a VM"
      submitLabel="Create"
      disabledReason={chosen instanceof Error ? 'Choose another image.' : null}
      onSubmit={create}
      onClose={onClose}
    >
      {uploaded !== null ? (
        <Progress
          label="Upload"
          fraction={uploaded}
          text={`Uploading the image: ${Math.floor(100 * uploaded)}%. Keep this page open.`}
        />
      ) : null}
      <div class="stack" style={{ display: uploaded === null ? undefined : 'none' }}>
        <SettingsFields value={settings} onChange={setSettings} />
        <ImageField image={chosen} onChange={setChosen} />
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
          {storages.length > 1 && (
            <SelectField
              label="Storage"
              options={options(
                'Default',
                storages.map(({ name }) => name),
              )}
              value={storage}
              onChange={setStorage}
            />
          )}
          {!isCeph && (
            <SelectField
              label="Storage policy"
              options={options(
                'Default',
                policies.map(({ name }) => name),
              )}
              value={policy}
              onChange={setPolicy}
            />
          )}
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
        <CloudInitFields value={cloudInit} onChange={setCloudInit} />
        <RuleFields value={rules} onChange={setRules} />
        <CheckField label="Start after creation" value={shouldStart} onChange={setShouldStart} />
      </div>
    </Dialog>
  );
}
