// The places where disks can be: the built-in store and Ceph pools.

import { roundSize } from '../../../../src/model/quantities.ts';
import { oldKeyTexts } from '../../../../src/model/storage/old-keys.ts';
import { isPurgeNeeded } from '../../../../src/model/storage/recycle-bin.ts';
import { namesText } from '../../../../src/model/text/names-text.ts';
import type { StorageReply } from '../../../../src/schema/storage/ceph.ts';
import { call } from '../../api/client.ts';
import { useResource } from '../../api/resource.ts';
import { Badge, badge } from '../../components/badge.tsx';
import { Button } from '../../components/button.tsx';
import { Card, Facts } from '../../components/card.tsx';
import { confirm, Dialog } from '../../components/dialog.tsx';
import { DialogButton } from '../../components/dialog-button.tsx';
import {
  CheckField,
  PasswordField,
  TextAreaField,
  TextField,
  useForm,
} from '../../components/fields.tsx';
import { toastDone } from '../../components/outcome.tsx';
import { Loaded, Sentence } from '../../components/states.tsx';
import { toast } from '../../components/toast.tsx';
import { Usage } from '../../components/usage.tsx';
import { plural } from '../../format.ts';
import { askToPurge } from '../bin/discard-question.ts';
import { ChangeStorageDialog } from './change-storage-dialog.tsx';

const states = {
  ok: ['Available', 'good'],
  degraded: ['Degraded', 'warning'],
  unavailable: ['Unavailable', 'danger'],
} as const;

export function AddStorageDialog() {
  const [form, bind] = useForm({
    name: '',
    pool: '',
    namespace: '',
    user: '',
    key: '',
    conf: '',
    force: false,
  });
  async function add(): Promise<void> {
    const { namespace, ...rest } = form;
    const body = { ...rest, ...(namespace !== '' && { namespace }), key: form.key.trim() };
    const saved = await call('POST /v1/storages', { body });
    toastDone(`Added storage ${saved.name}`, saved);
    if (saved.ignoredOptions.length > 0)
      toast(`Ignored in ceph.conf: ${saved.ignoredOptions.join(', ')}`, 'info');
  }
  return (
    <Dialog title="Add a Ceph storage" submitLabel="Check and add" onSubmit={add}>
      <div class="grid fields">
        <TextField label="Name" required {...bind('name')} />
        <TextField label="Pool" required {...bind('pool')} />
        <TextField label="RADOS namespace" placeholder="None" {...bind('namespace')} />
        <TextField label="Ceph user" required placeholder="client.holdfast" {...bind('user')} />
      </div>
      <PasswordField
        label="Key"
        required
        hint={<Sentence text="From `ceph auth get-key`. It is never shown again." />}
        {...bind('key')}
      />
      <TextAreaField
        label="ceph.conf"
        hint={
          <Sentence text="From `ceph config generate-minimal-conf`. It must have `mon_host`." />
        }
        class="mono"
        rows={5}
        required
        spellcheck={false}
        {...bind('conf')}
      />
      <CheckField label="Add it even if some hosts cannot use it" {...bind('force')} />
    </Dialog>
  );
}

function Actions({ storage }: { storage: StorageReply }) {
  const { name, type, isDefault, disks } = storage;
  const makeDefault = async () =>
    toastDone(
      `New disks are created on ${name}`,
      await call('POST /v1/storages/:storage/default', { storage: name }),
    );
  const send = async (query: { purge?: true }) =>
    toastDone(
      `Removed storage ${name}`,
      await call('DELETE /v1/storages/:storage', { storage: name, query }),
    );
  const remove = () =>
    confirm({
      title: `Remove storage ${name}?`,
      body: 'The hosts forget its key. The pool and its images are not touched.',
      action: 'Remove',
      run: () =>
        send({}).catch((error: unknown) => {
          if (!isPurgeNeeded(error)) throw error;
          askToPurge(`Remove storage ${name}`, error, () => send({ purge: true }));
        }),
    });
  return (
    <>
      {isDefault ? (
        <Badge tone="info">Default</Badge>
      ) : (
        <Button needs="POST /v1/storages/:storage/default" onClick={makeDefault}>
          Make default
        </Button>
      )}
      {type !== 'builtin' && (
        <DialogButton
          needs="PATCH /v1/storages/:storage"
          dialog={<ChangeStorageDialog storage={storage} />}
        >
          Change
        </DialogButton>
      )}
      {type !== 'builtin' && (
        <Button
          needs="DELETE /v1/storages/:storage"
          disabledReason={disks > 0 ? `It still has ${plural(disks, 'disk')} of VMs.` : null}
          onClick={remove}
        >
          Remove
        </Button>
      )}
    </>
  );
}

function StorageCard({ storage }: { storage: StorageReply }) {
  const { name, storedBytes, availableBytes, hosts, vms, missingImages = [] } = storage;
  const oldKeys = oldKeyTexts(storage);
  const isFilling = storage.state === 'ok' && storage.isNearlyFull === true;
  const usable = hosts.filter((host) => host.state === 'ok');
  return (
    <Card title={name} actions={<Actions storage={storage} />}>
      <Facts
        items={[
          ['State', badge(isFilling ? ['Nearly full', 'warning'] : states[storage.state])],
          [
            'Type',
            storage.type === 'ceph'
              ? `Ceph pool ${storage.pool}, as client.${storage.user}`
              : 'Built-in store',
          ],
          storage.namespace !== undefined && ['Namespace', storage.namespace],
          storedBytes !== null &&
            availableBytes !== null && [
              storage.namespace === undefined ? 'Used' : 'Used in the pool',
              <Usage
                label={`Used space of ${name}`}
                usedBytes={storedBytes}
                totalBytes={storedBytes + availableBytes}
              />,
            ],
          ['Disks', `${storage.disks}, with ${roundSize(storage.provisionedBytes)} provisioned`],
          vms.length > 0 && ['VMs', namesText(vms)],
          oldKeys.length > 0 && ['Old key in use', namesText(oldKeys)],
          missingImages.length > 0 && ['Missing images', namesText(missingImages)],
          [
            'Hosts',
            <>
              {usable.length} of {hosts.length} can use it
              {hosts
                .filter((host) => host.state !== 'ok')
                .map(({ host, problem }) => (
                  <p key={host} class="muted">
                    {host}: <Sentence text={problem ?? 'no answer'} />
                  </p>
                ))}
            </>,
          ],
          storage.fsid !== null && ['Ceph cluster', <span class="mono">{storage.fsid}</span>],
        ]}
      />
    </Card>
  );
}

/** Only a role for the cluster opens this page, so the storages have all their fields. */
export function Storages() {
  return (
    <Loaded resource={useResource('GET /v1/storages', {})}>
      {(storages) => (
        <div class="grid" style={{ '--column': '420px' }}>
          {storages.map((storage) => (
            <StorageCard key={storage.name} storage={storage as StorageReply} />
          ))}
        </div>
      )}
    </Loaded>
  );
}
