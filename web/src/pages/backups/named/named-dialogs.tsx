// The dialogs that add or change a named repository, and give it a new key.

import { useState } from 'preact/hooks';
import {
  defaultRegion,
  isBucket,
  keyBytes,
  maxLockDays,
} from '../../../../../src/model/backup/named-repository.ts';
import type { RepositoryReply } from '../../../../../src/schema/backup/repositories.ts';
import { call } from '../../../api/client.ts';
import { Dialog } from '../../../components/dialog.tsx';
import {
  type Bound,
  binder,
  CheckField,
  FileField,
  NumberField,
  PasswordField,
  TextAreaField,
  TextField,
  useForm,
} from '../../../components/fields.tsx';
import { toast } from '../../../components/toast.tsx';
import { type NamedForm, namedFormOf, settingsOf } from './repository-form.ts';

const keepTheKey = 'Keep a copy outside the cluster: without the key, the backups are lost.';

/** It reports the file's content in base64, and blocks the form until then: a repository must not lose its key silently. */
function KeyField(props: { label: string; hint: string; onChange: (key: string) => void }) {
  async function read(file: File | undefined, input: HTMLInputElement): Promise<void> {
    const { min, max } = keyBytes;
    input.setCustomValidity(`Choose a readable file of ${min} to ${max} bytes.`);
    if (file && (file.size < min || file.size > max)) return;
    props.onChange(
      file ? btoa(String.fromCodePoint(...new Uint8Array(await file.arrayBuffer()))) : '',
    );
    input.setCustomValidity('');
  }
  return <FileField label={props.label} hint={props.hint} onChoose={read} />;
}

function BucketFields(props: Bound<NamedForm> & { isNew: boolean }) {
  const bind = binder(props.value, props.onChange);
  const secret = { required: props.isNew, placeholder: props.isNew ? '' : 'Unchanged' };
  return (
    <>
      <TextField
        label="Endpoint"
        placeholder="https://s3.example.com"
        required
        {...bind('endpoint')}
      />
      <CheckField
        label="Virtual-host URLs"
        hint="Reach the bucket at BUCKET.ENDPOINT, not at ENDPOINT/BUCKET."
        {...bind('virtualHost')}
      />
      <div class="grid fields">
        <TextField label="Access key id" {...secret} {...bind('accessKeyId')} />
        <PasswordField label="Secret key" {...secret} {...bind('secretAccessKey')} />
      </div>
      <PasswordField
        label="Session token"
        hint="Only for temporary credentials. Give it with each new access key."
        {...bind('sessionToken')}
      />
      <div class="grid fields">
        <TextField label="Region" placeholder={defaultRegion} {...bind('region')} />
        <NumberField
          label="Object Lock (days)"
          placeholder="No lock"
          min={1}
          max={maxLockDays}
          {...bind('lockDays')}
        />
      </div>
      <TextAreaField
        label="CA certificate"
        hint={props.isNew ? 'In PEM, if the server has a private CA.' : 'Empty: unchanged.'}
        {...bind('caCertificate')}
      />
    </>
  );
}

export function SettingsDialog(props: {
  current: RepositoryReply | undefined;
  onSaved: (name: string) => void;
}) {
  const { current } = props;
  const [form, bind, setForm] = useForm(namedFormOf(current));
  async function save(): Promise<void> {
    const body = settingsOf(form);
    const { name } = current
      ? await call('PATCH /v1/backup-repositories/:repository', { repository: current.name, body })
      : await call('POST /v1/backup-repositories', { body: { name: form.name.trim(), ...body } });
    props.onSaved(name);
  }
  return (
    <Dialog
      title={current ? `Edit repository ${current.name}` : 'Add a repository'}
      onSubmit={save}
    >
      {!current && (
        <TextField
          label="Name"
          hint="Lower-case letters, digits and hyphens."
          required
          {...bind('name')}
        />
      )}
      <TextField
        label="Location"
        hint="A directory that all hosts mount, or s3://bucket/prefix."
        required
        {...bind('location')}
      />
      {isBucket(form.location.trim()) && (
        <BucketFields value={form} onChange={setForm} isNew={!current?.endpoint} />
      )}
      <NumberField
        label="Bandwidth of each task (MiB/s)"
        placeholder="No limit"
        min={0.25}
        step="any"
        max={2 ** 20}
        requestKey="maxBytesPerSecond"
        {...bind('bandwidth')}
      />
      {current?.encrypted !== false && (
        <KeyField
          label="Key file"
          hint={
            current
              ? 'Only if another cluster has changed the key.'
              : `It encrypts the repository. ${keepTheKey}`
          }
          onChange={bind('key').onChange}
        />
      )}
    </Dialog>
  );
}

export function KeyDialog({ name }: { name: string }) {
  const [key, setKey] = useState('');
  async function change(): Promise<void> {
    await call('PUT /v1/backup-repositories/:repository/key', { repository: name, body: { key } });
    toast(`Changed the key of repository ${name}`);
  }
  return (
    <Dialog
      title={`Change the key of ${name}`}
      submitLabel="Change key"
      disabledReason={key === '' ? 'Choose a key file.' : null}
      onSubmit={change}
    >
      <KeyField label="New key file" hint={keepTheKey} onChange={setKey} />
      <p class="muted">
        All its backups then need the new key, also in other clusters. No data is rewritten.
      </p>
    </Dialog>
  );
}
