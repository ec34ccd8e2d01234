// The dialog that adds an image to the library. For a download it closes once the task has begun.

import { catalogue, catalogueEntry } from '../../../../src/model/images/catalogue.ts';
import { call } from '../../api/client.ts';
import { refusal } from '../../api/session.ts';
import { Dialog } from '../../components/dialog.tsx';
import { SelectField, TextField, useForm } from '../../components/fields.tsx';
import { reportTask, toastDone } from '../../components/outcome.tsx';
import { openImage } from '../../upload/image.ts';
import { type ChosenImage, ImageField, usable } from '../../upload/image-field.tsx';
import { PolicyField } from '../vms/storage-fields.tsx';
import { useUpload } from './use-upload.tsx';

const downloads = [
  { value: 'url', label: 'Download from a URL' },
  ...catalogue.map(({ name, title }) => ({ value: name, label: `${title} cloud image` })),
];

export function AddImageDialog() {
  const disabled = refusal('POST /v1/images') !== null;
  const [form, bind] = useForm({
    source: disabled ? 'file' : 'url',
    name: '',
    url: '',
    checksum: '',
    policy: '',
    file: null as ChosenImage,
  });
  const { upload, progress } = useUpload();
  const entry = catalogueEntry(form.source);
  const image = form.source === 'file' ? usable(form.file) : null;

  async function add(cancelled: AbortSignal): Promise<void> {
    const wanted = { name: form.name || form.source, policy: form.policy || undefined };
    const done = `Added image ${wanted.name}`;
    if (image === null) {
      const source = entry
        ? { from: entry.name }
        : { from: form.url.trim(), checksum: form.checksum.trim() || undefined };
      reportTask(await call('POST /v1/images', { body: { ...wanted, ...source } }), () => done);
    } else toastDone(done, await upload(wanted, image, cancelled));
  }
  return (
    <Dialog
      title="Add an image"
      submitLabel="Add"
      disabledReason={form.source === 'file' && image === null ? 'Choose a file.' : null}
      onSubmit={add}
      isCancellable={image !== null}
    >
      {progress}
      <SelectField
        label="Source"
        hint={
          disabled ? 'A download needs the role admin.' : entry && `Its login is ${entry.user}.`
        }
        options={[
          { value: 'file', label: 'Upload a file' },
          ...downloads.map((one) => ({ ...one, disabled })),
        ]}
        {...bind('source')}
      />
      <TextField label="Name" required={!entry} placeholder={entry?.name ?? ''} {...bind('name')} />
      {form.source === 'url' && (
        <>
          <TextField
            label="URL"
            hint="An ISO or a disk image, also compressed with gzip, xz or zstd. A host downloads it."
            required
            requestKey="from"
            {...bind('url')}
          />
          <TextField
            label="Checksum"
            hint="Optional: SHA-256 or SHA-512, or the URL of a list such as SHA256SUMS."
            {...bind('checksum')}
          />
        </>
      )}
      {form.source === 'file' && (
        <ImageField
          label="File"
          hint="An ISO, or a raw or qcow2 disk image."
          open={openImage}
          {...bind('file')}
        />
      )}
      <PolicyField {...bind('policy')} />
    </Dialog>
  );
}
