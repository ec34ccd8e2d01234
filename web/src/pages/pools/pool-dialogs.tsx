// The dialogs that create, describe and remove a device pool, and add and remove its devices.

import { useState } from 'preact/hooks';
import type { DeviceBus } from '../../../../src/model/passthrough/host-device.ts';
import {
  busNames,
  curableObstacles,
  idsText,
  removalKey,
} from '../../../../src/model/passthrough/pool.ts';
import { namesText } from '../../../../src/model/text/names-text.ts';
import type {
  DevicePoolReply,
  HostDeviceReply,
} from '../../../../src/schema/cluster/device-pools.ts';
import { call } from '../../api/client.ts';
import { cluster } from '../../api/live.ts';
import { once, useResource } from '../../api/resource.ts';
import { confirm, Dialog } from '../../components/dialog.tsx';
import { namedOptions, SelectField, TextField, useForm } from '../../components/fields.tsx';
import { toastDone } from '../../components/outcome.tsx';
import { Loaded, Notice } from '../../components/states.tsx';
import { given } from '../../given.ts';
import { isConnected } from '../hosts/host-state.tsx';

export function PoolDialog({ pool }: { pool?: DevicePoolReply }) {
  const [form, bind] = useForm({
    name: '',
    bus: 'pci' as DeviceBus,
    description: pool?.description ?? '',
  });
  async function save(): Promise<void> {
    const [name, description] = [form.name.trim(), form.description.trim()];
    const saved = await (pool
      ? call('PATCH /v1/device-pools/:pool', { pool: pool.name, body: { description } })
      : call('POST /v1/device-pools', {
          body: { name, bus: form.bus, ...given({ description }) },
        }));
    toastDone(`${pool ? 'Saved' : 'Created'} device pool ${saved.name}`, saved);
  }
  return (
    <Dialog
      title={pool ? `Edit ${pool.name}` : 'Create a device pool'}
      submitLabel={pool ? 'Save' : 'Create'}
      onSubmit={save}
    >
      {!pool && (
        <div class="grid fields">
          <TextField label="Name" required requestKey="name" {...bind('name')} />
          <SelectField label="Bus" options={busNames} {...bind('bus')} />
        </div>
      )}
      <TextField label="Description" requestKey="description" {...bind('description')} />
    </Dialog>
  );
}

/** Whether the device can join a pool, if need be before its obstacle is cured. A card joins by its first function. */
export function canJoin(device: HostDeviceReply, all: readonly HostDeviceReply[]): boolean {
  const { pool, obstacle, address } = device;
  if (pool !== null || obstacle === null) return pool === null;
  const isPartOfCard = all.some((one) => one.address < address && one.functions.includes(address));
  return !isPartOfCard && curableObstacles.some((kind) => kind === obstacle.kind);
}

async function add(pool: string, host: string, { address, obstacle }: HostDeviceReply) {
  const body = { host, address, ...(obstacle !== null && { force: true }) };
  const saved = await call('POST /v1/device-pools/:pool/devices', { pool, body });
  toastDone(`Added ${address} of ${host} to pool ${pool}`, saved);
}

function Consequences({ host, device }: { host: string; device: HostDeviceReply }) {
  const { obstacle, functions, reachesOutside } = device;
  return (
    <>
      <p>
        {host} gives the device up when a guest needs it.
        {functions.length > 0 && ` The guest gets it together with ${functions.join(', ')}.`}
        {reachesOutside &&
          " It can reach the outside, so its guest is killed, not paused, if the guest's lease ends."}
      </p>
      {obstacle && (
        <Notice tone="warning" title="It cannot be passed yet">
          <span class="device-text">No guest gets it while {obstacle.detail}.</span>
        </Notice>
      )}
    </>
  );
}

const addLabel = (device: HostDeviceReply | undefined) => (device?.obstacle ? 'Add anyway' : 'Add');

/** For a device of a host's list. */
export function ChoosePoolDialog({ host, device }: { host: string; device: HostDeviceReply }) {
  const pools = useResource('GET /v1/device-pools', {});
  const fitting = pools.data?.filter(({ bus }) => bus === device.bus) ?? [];
  const alike = fitting.find(({ devices }) =>
    devices.some((it) => idsText(it) === idsText(device)),
  );
  const [chosen, setChosen] = useState<string | null>(null);
  const [{ newName }, bind] = useForm({ newName: '' });
  const pool = chosen ?? alike?.name ?? '';
  async function save(): Promise<void> {
    const name = pool || newName.trim();
    if (pool === '') {
      await call('POST /v1/device-pools', { body: { name, bus: device.bus } });
      setChosen(name);
    }
    await add(name, host, device);
  }
  return (
    <Dialog
      title={`Add ${device.address} of ${host} to a pool`}
      submitLabel={addLabel(device)}
      disabledReason={pools.data ? null : 'The pools are not loaded yet.'}
      onSubmit={save}
    >
      <p class="device-text">{`${device.name} (${idsText(device)})`}</p>
      <Loaded resource={pools}>
        {() => (
          <div class="grid fields">
            <SelectField
              label="Pool"
              options={namedOptions([...fitting.map(({ name }) => name), pool, ''], 'A new pool')}
              value={pool}
              onChange={setChosen}
            />
            {pool === '' && (
              <TextField label="Name" required requestKey="name" {...bind('newName')} />
            )}
          </div>
        )}
      </Loaded>
      <Consequences host={host} device={device} />
    </Dialog>
  );
}

/** For a pool. No device is chosen at first, because the host would lose a wrong one. */
export function ChooseDeviceDialog({ pool }: { pool: DevicePoolReply }) {
  const hosts = (cluster.value?.hosts ?? []).filter(isConnected).map(({ name }) => name);
  const [form, bind, setForm] = useForm({
    host: hosts.find((one) => pool.devices.every(({ host }) => host !== one)) ?? hosts[0] ?? '',
    address: '',
  });
  const { host, address } = form;
  const listed = useResource('GET /v1/hosts/:host/passthrough-devices', { host, ...once });
  const choices = (listed.data ?? []).filter(
    (one, _, all) => one.bus === pool.bus && canJoin(one, all),
  );
  const device = choices.find((one) => one.address === address);
  const options = choices.map((one) => ({
    value: one.address,
    label: `${one.address} ${one.name} (${idsText(one)})`,
  }));
  const none = `${host} has no ${busNames[pool.bus]} device to add. Its page says why.`;
  return (
    <Dialog
      title={`Add a device to ${pool.name}`}
      submitLabel={addLabel(device)}
      disabledReason={device ? null : 'Choose a device first.'}
      onSubmit={() => device && add(pool.name, host, device)}
    >
      <SelectField
        label="Host"
        options={namedOptions(hosts)}
        value={host}
        onChange={(other) => setForm({ host: other, address: '' })}
      />
      <Loaded resource={listed}>
        {() =>
          options.length === 0 ? (
            <p class="muted">{none}</p>
          ) : (
            <SelectField
              label="Device"
              options={[{ value: '', label: 'Choose one' }, ...options]}
              {...bind('address')}
            />
          )
        }
      </Loaded>
      {device && <Consequences host={host} device={device} />}
    </Dialog>
  );
}

export function askToRemoveMember(
  { name: pool, devices, vms }: DevicePoolReply,
  member: DevicePoolReply['devices'][number],
): void {
  const { host, address, usedBy } = member;
  const isLast = vms.length > 0 && devices.every((one) => one === member || one.host !== host);
  const effects = [
    usedBy ? `The guest of ${usedBy.name} keeps it until it stops.` : 'No guest gets it any more.',
    isLast && `${host} then has no device of this pool for ${namesText(vms.map((vm) => vm.name))}.`,
  ];
  confirm({
    title: `Remove ${address} of ${host} from ${pool}?`,
    body: effects.filter(Boolean).join(' '),
    action: 'Remove',
    async run() {
      const input = { pool, host, address: removalKey(member, devices) };
      const saved = await call('DELETE /v1/device-pools/:pool/devices/:host/:address', input);
      toastDone(`Removed ${address} of ${host} from pool ${pool}`, saved);
    },
  });
}

export function askToRemovePool(pool: string, then: () => void): void {
  confirm({
    title: `Remove device pool ${pool}?`,
    body: 'Its devices return to their hosts.',
    action: 'Remove',
    async run() {
      toastDone(
        `Removed device pool ${pool}`,
        await call('DELETE /v1/device-pools/:pool', { pool }),
      );
      then();
    },
  });
}
