// Replaces a Ceph storage's user, key or ceph.conf. Only what the user has changed is sent.

import { useState } from 'preact/hooks';
import { oldKeyTexts } from '../../../../src/model/storage/old-keys.ts';
import { namesText } from '../../../../src/model/text/names-text.ts';
import type { StorageReply } from '../../../../src/schema/storage/ceph.ts';
import { call } from '../../api/client.ts';
import { Dialog } from '../../components/dialog.tsx';
import {
  CheckField,
  PasswordField,
  TextAreaField,
  TextField,
  useForm,
} from '../../components/fields.tsx';
import { toastDone } from '../../components/outcome.tsx';
import { Sentence } from '../../components/states.tsx';
import { toast } from '../../components/toast.tsx';

export function ChangeStorageDialog({ storage }: { storage: StorageReply }) {
  // The page reloads the storage meanwhile, and that is no change by this user.
  const [before] = useState({ user: storage.user ?? '', conf: storage.conf ?? '' });
  const [form, bind] = useForm({ ...before, key: '', force: false });
  const hasNewUser = form.user !== before.user;
  async function save(): Promise<void> {
    const { user, conf, force } = form;
    const key = form.key.trim();
    const change = {
      ...(hasNewUser && { user }),
      ...(key !== '' && { key }),
      ...(conf !== before.conf && { conf }),
    };
    if (Object.keys(change).length === 0) return;
    const body = { ...change, force };
    const saved = await call('PATCH /v1/storages/:storage', { storage: storage.name, body });
    toastDone(`Changed storage ${saved.name}`, saved);
    if (saved.ignoredOptions.length > 0)
      toast(`Ignored in ceph.conf: ${saved.ignoredOptions.join(', ')}`, 'info');
    const oldKeys = oldKeyTexts(saved);
    if (oldKeys.length > 0)
      toast(`Migrate or restart before you remove the old key: ${namesText(oldKeys)}`, 'info');
  }
  return (
    <Dialog title={`Change storage ${storage.name}`} submitLabel="Check and save" onSubmit={save}>
      <TextField label="Ceph user" required {...bind('user')} />
      <PasswordField
        label="Key"
        required={hasNewUser}
        hint={
          <Sentence text="From `ceph auth get-key`. Leave it empty to keep the present key. A running guest keeps the key that it started with." />
        }
        {...bind('key')}
      />
      <TextAreaField
        label="ceph.conf"
        class="mono"
        rows={5}
        required
        spellcheck={false}
        {...bind('conf')}
      />
      <CheckField
        label="Save even if some hosts cannot use it, or a guest whose disk has moved here since its start is killed"
        {...bind('force')}
      />
    </Dialog>
  );
}
