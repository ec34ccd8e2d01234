// `holdfast_device_pool`: a pool of PCI or USB devices, with its members. Their order and their states are no drift.

import { admittedDevice } from '../../manager/cluster/pools/admission.ts';
import { errorData, HoldfastError } from '../../model/errors.ts';
import type { DeviceBus, HostDevice } from '../../model/passthrough/host-device.ts';
import { canonicalAddress, removalKey } from '../../model/passthrough/pool.ts';
import { namesText } from '../../model/text/names-text.ts';
import { printable } from '../../model/text/printable.ts';
import {
  type DevicePoolReply,
  type DevicePoolRequest,
  DevicePoolRequestSchema,
  type PoolDeviceRequest,
  PoolDeviceRequestSchema,
} from '../../schema/cluster/device-pools.ts';
import type { Problem } from '../../schema/problems.ts';
import { AttributeError, nullFor } from '../diagnostics.ts';
import type { Run } from '../run.ts';
import { adjusted, routeAttributes, textAttribute } from '../schema/attributes.ts';
import { isObject, mapItems, unknownValue, type Values } from '../schema/values.ts';
import {
  type Change,
  type Context,
  changedKeys,
  type Resource,
  removalHint,
  requestCheck,
  type Work,
} from './resource.ts';
import { patiently } from './vm/power.ts';

type Member = DevicePoolReply['devices'][number];

const type = 'holdfast_device_pool';
const poolProblems = requestCheck(DevicePoolRequestSchema);
const blockProblems = requestCheck(PoolDeviceRequestSchema);

const find = ({ client }: Context, name: unknown): Promise<DevicePoolReply | null> =>
  client.call('GET /v1/device-pools/:pool', { pool: String(name) }).catch(nullFor('unknown-pool'));

const blocksOf = (values: Values | null | undefined): Values[] =>
  Array.isArray(values?.['devices']) ? values['devices'].filter(isObject) : [];

/** Null while it is not known. */
function placeOf({ host, address }: Values): string | null {
  const isKnown = typeof host === 'string' && typeof address === 'string';
  return isKnown ? `${canonicalAddress(address)} of ${host}` : null;
}

/** A USB device with a serial number stays the same member at another port. */
function memberOf(block: Values, members: readonly Member[]): Member | undefined {
  const { host, serial } = block;
  const isAtPlace = (one: Member): boolean => placeOf(one) === placeOf(block);
  const alike = members.filter((one) => serial && one.host === host && one.serial === serial);
  return alike.find(isAtPlace) ?? alike[0] ?? members.find(isAtPlace);
}

function requestOf({ host, address, force }: Values): PoolDeviceRequest {
  return { host, address, ...(force === true && { force }) } as PoolDeviceRequest;
}

function problems(config: Values): Problem[] {
  const { devices: _, ...settings } = config;
  const places = blocksOf(config).map(placeOf);
  const ofBlocks = blocksOf(config).flatMap((block, at): Problem[] => {
    const [path, place = null] = [['devices', String(at)], places[at]];
    if (place !== null && places.indexOf(place) < at)
      return [{ path, text: `Two \`device\` blocks name ${place}.` }];
    return blockProblems(requestOf(block)).map((one) => ({ ...one, path: [...path, ...one.path] }));
  });
  return [...poolProblems(settings), ...ofBlocks];
}

/** A block keeps its serial number wherever it moves in the list. */
function plan({ prior, planned }: Change): Values {
  const devices = mapItems(planned['devices'], (block) => {
    if (!isObject(block)) return block;
    const before = blocksOf(prior).find((one) => placeOf(one) === placeOf(block));
    const serial = before === undefined ? unknownValue : before['serial'];
    return mapItems({ ...block, serial }, (value) => value);
  });
  return devices === undefined ? planned : { ...planned, devices };
}

async function observe(context: Context, known: Values): Promise<Values | null> {
  const found = await find(context, known['id']);
  if (found === null) return null;
  const kept = blocksOf(known).flatMap((block) => {
    const member = memberOf(block, found.devices);
    return member === undefined ? [] : { block, member };
  });
  const others = found.devices.filter((one) => kept.every(({ member }) => member !== one));
  const devices = [
    ...kept.map(({ block, member }) => ({ ...block, serial: member.serial })),
    ...others,
  ];
  if (known['name'] !== undefined) warnOfUnusable(context, found);
  const { name, bus, description } = found;
  return {
    ...{ id: name, name, bus },
    description: description || undefined,
    devices: devices.length > 0 ? devices : undefined,
  };
}

function warnOfUnusable({ diagnostics }: Context, { name, devices }: DevicePoolReply): void {
  const lines = devices.flatMap((one) =>
    one.problem ? `${placeOf(one)}: ${printable(one.problem)}.` : [],
  );
  if (lines.length > 0)
    diagnostics.warn(`Device pool ${name} has devices that no guest can get`, lines.join('\n'));
}

async function check(
  context: Context,
  { config, prior }: Change,
  replaced: Values | null,
): Promise<unknown[]> {
  const hint = 'Take the pool from its VMs first, in an apply of its own.';
  if (replaced !== null) await assertUnused(context, replaced, hint);
  const { name, bus } = config;
  if (typeof name !== 'string' || typeof bus !== 'string') return [];
  const refusals = blocksOf(config).map(async (block, at) => {
    const place = placeOf(block);
    if (place === null || blocksOf(prior).some((one) => placeOf(one) === place)) return [];
    const text = await refusalOf(context, { name, bus: bus as DeviceBus }, requestOf(block));
    return text === null ? [] : [new AttributeError(['devices', String(at)], text)];
  });
  return (await Promise.all(refusals)).flat();
}

async function refusalOf(
  { client, run }: Context,
  pool: Pick<DevicePoolRequest, 'name' | 'bus'>,
  request: PoolDeviceRequest,
): Promise<string | null> {
  const query = { host: request.host, query: { all: true } };
  const listed = await client.call('GET /v1/hosts/:host/passthrough-devices', query);
  const devices = listed.map(
    (one) => ({ ...one, deviceClass: one.class }) as unknown as HostDevice,
  );
  try {
    const device = admittedDevice(pool, { ...request, force: true }, devices);
    if (device.obstacle !== null && request.force !== true) {
      const cure =
        'With `force = true` it joins the pool now, and guests get it once that is put right.';
      return `Device ${placeOf(request)} cannot be passed: ${printable(device.obstacle.detail)}\n\n${cure}`;
    }
    const owner = listed[devices.indexOf(device)]?.pool ?? null;
    if (owner === null || owner === pool.name || mayRelease(run, owner, request)) return null;
    return `Device ${placeOf(request)} is in pool ${owner}, and a device is in one pool only.`;
  } catch (error) {
    if (!(error instanceof HoldfastError)) throw error;
    const { message, todo } = errorData(error);
    return `${printable(message)}\n\n${todo}`.trim();
  }
}

/** Whether this run may take the device out of that pool, which need not have been planned yet. */
function mayRelease(run: Run, owner: string, block: Values): boolean {
  if (!run.states(type).some(({ id }) => id === owner)) return false;
  if (!run.hasPlanned(type, owner)) return true;
  const changed = run.pending(type, owner);
  return changed !== undefined && blocksOf(changed).every((one) => placeOf(one) !== placeOf(block));
}

async function assertUnused(context: Context, { id }: Values, hint: string): Promise<void> {
  const vms = (await find(context, id))?.vms.map(({ name }) => name) ?? [];
  if (vms.length === 0) return;
  const text = `Device pool ${String(id)} is named by VM ${namesText(vms)}, so it cannot be removed`;
  throw new HoldfastError('conflict', text, { hint });
}

/** Adds before it removes, so that a refusal leaves the VMs their devices. A device of another pool comes last, and is
 * waited for: that pool may be giving it up at the same time. */
async function setMembers({ client, planned, diagnostics }: Work, pool: string): Promise<void> {
  const pools = await client.call('GET /v1/device-pools');
  const members = pools.find(({ name }) => name === pool)?.devices ?? [];
  const kept = blocksOf(planned).map((block) => memberOf(block, members));
  const added = blocksOf(planned).filter((_, at) => kept[at] === undefined);
  const isTaken = (block: Values): boolean =>
    pools.some(({ devices }) => devices.some((one) => placeOf(one) === placeOf(block)));
  const add = (block: Values) =>
    client.call('POST /v1/device-pools/:pool/devices', { pool, body: requestOf(block) });
  const notes: string[] = [];
  for (const block of added.filter((one) => !isTaken(one))) notes.push(...(await add(block)).notes);
  for (const member of members.filter((one) => !kept.includes(one))) {
    const input = { pool, host: member.host, address: removalKey(member, members) };
    const saved = await client.call('DELETE /v1/device-pools/:pool/devices/:host/:address', input);
    notes.push(...saved.notes);
  }
  for (const block of added.filter(isTaken))
    notes.push(...(await patiently(() => add(block))).notes);
  if (notes.length > 0)
    diagnostics.warn(`The devices of pool ${pool} have changed`, [...new Set(notes)].join('\n'));
}

const blockAttributes = {
  ...routeAttributes('POST /v1/device-pools/:pool/devices', 'body'),
  serial: textAttribute(
    'reported',
    'The serial number by which a USB device is found at any port.',
  ),
};

export const devicePoolResource: Resource = {
  type,
  noun: 'device pool',
  meaning:
    'A pool of PCI or USB devices. A new `name` or `bus` replaces it, so take it from all VMs first.',
  attributes: {
    id: textAttribute('reported', 'Its name.'),
    ...adjusted(routeAttributes('POST /v1/device-pools', 'body'), {
      bus: { meaning: '`pci` or `usb`.' },
    }),
    devices: {
      shape: { kind: 'list', item: { kind: 'object', attributes: blockAttributes } },
      use: 'optional',
      meaning: 'A device of the pool. Its host must be reachable when the block is added.',
    },
  },
  importSyntax: 'NAME',
  problems,
  plan,
  replacedBy: (prior, planned) => changedKeys(prior, planned, ['name', 'bus']),
  check,
  observe,
  async create(work) {
    const { devices: _, ...body } = work.config;
    const { name } = await work.client.call('POST /v1/device-pools', {
      body: body as DevicePoolRequest,
    });
    work.note({ id: name });
    await setMembers(work, name);
  },
  async update(work, prior) {
    const pool = String(prior['id']);
    const { description = '' } = work.planned as Partial<DevicePoolRequest>;
    if (description !== (prior['description'] ?? ''))
      await work.client.call('PATCH /v1/device-pools/:pool', { pool, body: { description } });
    if (changedKeys(prior, work.planned, ['devices']).length > 0) await setMembers(work, pool);
  },
  async remove(context, prior) {
    await assertUnused(context, prior, removalHint);
    await context.client.call('DELETE /v1/device-pools/:pool', { pool: String(prior['id']) });
  },
};
