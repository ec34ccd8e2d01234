// Has the cluster check the plan for a VM. What the same run creates first does not exist yet, so it is left out or
// written out in the request.

import { type ApiClient, ApiError } from '../../../api/client/client.ts';
import type { WholeChange } from '../../../manager/vms/definition/partial-change.ts';
import { hasParts, replacing } from '../../../manager/vms/definition/partial-change.ts';
import { HoldfastError } from '../../../model/errors.ts';
import { imagePrefix } from '../../../model/images/image.ts';
import { limits } from '../../../model/limits.ts';
import { isWithin } from '../../../model/network/address-range.ts';
import { isPrivateBridge } from '../../../model/network/private-networks.ts';
import { sum } from '../../../model/primitives/totals.ts';
import {
  allowsNetwork,
  notAllowed,
  quotaExceeded,
  quotaKinds,
} from '../../../model/settings/projects.ts';
import { withoutLabel } from '../../../model/vm/device-labels/labels.ts';
import { type Nic, networkOf } from '../../../model/vm/nic.ts';
import type { VmCheckBody, VmCheckReply } from '../../../schema/vm/plan.ts';
import type { VmReply } from '../../../schema/vm/vm.ts';
import { nullFor } from '../../diagnostics.ts';
import type { Run } from '../../run.ts';
import { hasUnknown, isObject, mapItems, type Values, valueAt } from '../../schema/values.ts';
import type { Change, Context, Update } from '../resource.ts';
import { atCard, mapGroups, warnOfUnshownChanges, withUnmanagedSecurity } from './card-security.ts';
import { clonedCards, clonedDisks, sourceOf } from './clone.ts';
import { exists, isUnfinished } from './create.ts';
import { cardsOf, creationOf } from './definition.ts';
import { isBus, poolRefusals, withKnownPools, withoutNewPools } from './device-pools.ts';
import { differenceOf } from './difference.ts';
import { disksOf } from './disks.ts';
import { ownPart } from './inheritance.ts';

/** No other setting depends on these, so a plan is checked without them while they are not known. */
const independentKeys = ['description', 'tags', 'cloudInit', 'after', 'checks'];
/** The cluster refuses these while the VM runs. */
const offlineKeys = ['firmware', 'secureBoot', 'tpm', 'template'];

const without = (values: Values, keys: readonly string[]): Values =>
  mapItems(values, (value, key) => (keys.includes(key) ? undefined : value)) as Values;

interface Checking extends Context {
  readonly cardDefaults: Values;
}

export async function checkVm(
  context: Context,
  change: Change,
  replaced: Values | null,
): Promise<unknown[]> {
  const open = independentKeys.filter((key) => hasUnknown(change.config[key]));
  const [config = {}, planned = {}] = [change.config, change.planned].map((values) =>
    withKnownPools(withKnownGroups(without(values, open))),
  );
  if (hasUnknown(config)) return [];
  const prior = change.prior && without(change.prior, open);
  const { run } = context;
  const cluster = { cardDefaults: cardDefaults(run, change.planned) };
  const reply = await (prior === null
    ? checkCreation({ ...context, ...cluster }, config, replaced)
    : checkUpdate({ ...context, ...cluster }, { prior, planned, config }));
  const project = run.pending('holdfast_project', planned['project']);
  const name = project?.['name'] ?? reply?.gain?.project ?? (planned['project'] || null);
  // The order of an apply is not known, so nobody can tell whether the room is free in time.
  const isRoomOpen = typeof name === 'string' && run.shrinking.has(name);
  if (prior !== null && isSmaller(prior, planned)) run.shrinking.add(prior['project']);
  const ignored = project ? ['quota-exceeded', 'forbidden'] : isRoomOpen ? ['quota-exceeded'] : [];
  const isOnNewStorage = Object.values(disksOf(planned)).some((disk) =>
    run.pending('holdfast_storage', valueAt(disk, 'storage')),
  );
  if (isOnNewStorage) ignored.push('unknown-storage');
  const mayGetBridge = run.pending('holdfast_host_networks', 'cluster') !== undefined;
  const refusals = (reply?.refusals ?? []).filter(
    ({ code, details }) =>
      !ignored.includes(code) && !(mayGetBridge && details?.kind === 'missing-bridge'),
  );
  if (refusals.length > 0) return refusals.map((refusal) => atCard(new ApiError(refusal), planned));
  if (typeof name === 'string' && reply?.gain && !isRoomOpen) {
    run.gains.set((prior ?? replaced)?.['id'] ?? config['name'], { ...reply.gain, project: name });
    await assertQuota(context, name, reply.gain);
  }
  const ofPools = await poolRefusals(context, name, prior ?? {}, config);
  if (project === undefined || ofPools.length > 0) return ofPools;
  const outside = addressRefusals(project, prior ?? {}, config);
  return prior === null ? [...networkRefusals(project, config), ...outside] : outside;
}

/** The id of a group that the same apply creates is not known. */
function withKnownGroups(values: Values): Values {
  const nics = mapGroups(values['nics'], (groups) => groups.filter((one) => !hasUnknown(one)));
  return nics === undefined ? values : { ...values, nics };
}

function isSmaller(prior: Values, planned: Values): boolean {
  const hasLess = ['cpus', 'memoryBytes'].some((key) => Number(planned[key]) < Number(prior[key]));
  const losesDisk = Object.keys(disksOf(prior)).some((label) => !(label in disksOf(planned)));
  return hasLess || losesDisk || prior['project'] !== planned['project'];
}

async function checkCreation(
  context: Checking,
  config: Values,
  replaced: Values | null,
): Promise<VmCheckReply | undefined> {
  const { client, run } = context;
  const present = replaced
    ? null
    : await client.vm(String(config['name'])).catch(nullFor('unknown-vm'));
  if (present !== null) {
    const isOwn = run.states('holdfast_vm').some(({ id }) => id === present.id);
    if (isOwn || isUnfinished(present)) return undefined;
    throw exists(present, config);
  }
  const complete = config['clone'] === undefined ? config : await withClonedDisks(context, config);
  if (complete === null) return undefined;
  const request = existing(run, withCardDefaults(creationOf(complete), context.cardDefaults));
  if (replaced === null)
    return (await client.call('POST /v1/plans', { body: { vms: [request] } }))[0];
  const body = { replacement: request };
  return client.call('POST /v1/vms/:vm/check', { vm: String(replaced['id']), body });
}

/** What the cluster cannot fill in yet: the filter that the project will require, and an unknown cloud-init address. */
function cardDefaults(run: Run, config: Values): Values {
  const filter = run.pending('holdfast_project', config['project'])?.['filter'];
  const isAddressOpen = hasUnknown(config['cloudInit']);
  return { ...(typeof filter === 'string' && { filter }), ...(isAddressOpen && { addresses: [] }) };
}

/** `present` has the names of the cards that are not new. */
function withCardDefaults<Request extends { readonly nics?: unknown }>(
  request: Request,
  defaults: Values,
  present: readonly string[] = [],
): Request {
  const nics = mapItems(request.nics, (card, name) => {
    const own = present.includes(name) ? without(defaults, ['filter']) : defaults;
    return valueAt(card, 'bridge') ? { ...own, ...(card as Values) } : card;
  });
  return nics === undefined ? request : { ...request, nics };
}

/** The largest that a clone is on its way. Null if the source is not as it will be. */
async function withClonedDisks({ client, run }: Context, config: Values): Promise<Values | null> {
  const vm = sourceOf(config);
  const own = run.states('holdfast_vm').find(({ id }) => id === vm);
  if (run.pending('holdfast_vm', own?.['name'] ?? vm)) return null;
  const source = await client.vm(vm);
  const snapshot = valueAt(config['clone'], 'snapshot');
  if (typeof snapshot === 'string') {
    if (source.spec.snapshots?.some(({ name }) => name === snapshot)) return null;
    throw new HoldfastError('unknown-object', `VM ${source.name} has no snapshot ${snapshot}`, {
      hint: '',
    });
  }
  const cloned = clonedDisks(source, config);
  const disks = mapItems(disksOf(config), (disk, label) => ({
    sizeBytes: cloned[label] && (cloned[label]['sizeBytes'] ?? limits.minDiskBytes),
    ...(disk as Values),
  }));
  await assertResizable(client, source, config);
  const { boot, project, cpus, memoryBytes } = source.spec;
  const size = {
    ...(config['topology'] === undefined && { cpus: Math.max(cpus, Number(config['cpus'] ?? 1)) }),
    memoryBytes: Math.max(memoryBytes, Number(config['memoryBytes'])),
  };
  return {
    boot,
    project,
    ...without(config, ['bootOrder', 'maxCpus', 'maxMemoryBytes']),
    ...size,
    disks,
    ...(config['nics'] !== undefined && { nics: withClonedFilters(source, config) }),
  };
}

/** A clone's card keeps the filter of its source, but not its addresses. */
function withClonedFilters({ spec }: VmReply, config: Values): Values[] {
  const cards = clonedCards(spec.nics ?? [], cardsOf(config));
  return cardsOf(config).map((block, index) => {
    const filter = block.bridge && valueAt(cards[index], 'filter');
    return { ...(filter ? { filter } : {}), ...(filter === 'ip' && { addresses: [] }), ...block };
  });
}

/** The clone gets its size by a change, as its source would. */
async function assertResizable(client: ApiClient, { id }: VmReply, config: Values): Promise<void> {
  const { cpus, memoryBytes, maxCpus, maxMemoryBytes, topology = cpus && null } = config;
  const change = without({ cpus, memoryBytes, maxCpus, maxMemoryBytes, topology }, []);
  const { refusals } = await client.call('POST /v1/vms/:vm/check', { vm: id, body: { change } });
  const refusal = refusals.find(({ code }) => code !== 'quota-exceeded');
  if (refusal !== undefined) throw new ApiError(refusal);
}

async function checkUpdate(context: Checking, update: Update): Promise<VmCheckReply | undefined> {
  const { client, run } = context;
  const { change, addDisks, ...disks } = differenceOf(update);
  const isStopped = update.prior['power'] !== update.planned['power'];
  const isFreed = run.states('holdfast_vm').some(({ name }) => name === change.name);
  const hasNewDrive = [disks.cdrom, disks.cdrom2].some((from) => isNewImage(run, from));
  const skipped = [
    ...(isStopped ? offlineKeys : []),
    ...(isFreed ? ['name'] : []),
    ...(hasNewDrive ? ['bootOrder'] : []),
  ];
  const vm = String(update.prior['id']);
  const whole = await wholeChange(context, update, change);
  const body = { ...disks, change: without(whole, skipped), addDisks: addDisks.map(withoutLabel) };
  return client.call('POST /v1/vms/:vm/check', { vm, body: existing<VmCheckBody>(run, body) });
}

/** The change as the apply completes it for the cards that the VM has then. */
async function wholeChange(
  context: Checking,
  update: Update,
  change: WholeChange,
): Promise<Values> {
  if (!hasParts(change)) return { ...change };
  const prior = ownPart(update.prior, update.planned);
  const live = await context.client.vm(String(update.prior['id']));
  const whole = await withUnmanagedSecurity(context, prior, update.planned, change, live);
  warnOfUnshownChanges(context, prior, whole, live);
  const present = (live.spec.nics ?? []).map(({ name }) => name);
  return replacing(withCardDefaults(whole, context.cardDefaults, present), live.spec);
}

const isNewImage = (run: Run, from: unknown): boolean =>
  typeof from === 'string' &&
  run.pending('holdfast_image', from.slice(imagePrefix.length)) !== undefined;

/** The request without the policies, images, projects, firewall groups, device pools, sites and VMs that do not exist yet. */
function existing<Request>(run: Run, request: Request): Request {
  const isNewProject = (name: unknown): boolean =>
    typeof (run.pending('holdfast_project', name) ?? { id: '' })['id'] !== 'string';
  const changesSites = run.changesAny('holdfast_host_site');
  const replace = (value: unknown, key: string): unknown => {
    const policy = key === 'policy' && run.pending('holdfast_storage_policy', value);
    if (policy) return without(policy, ['id', 'name']);
    if (key === 'project' && isNewProject(value)) return undefined;
    if (key === 'after' && Array.isArray(value))
      return value.filter((vm) => !run.pending('holdfast_vm', vm));
    if (key === 'groups' && Array.isArray(value))
      return value.filter((name) => !run.pending('holdfast_firewall_group', name));
    if (changesSites && (key === 'separateBy' || valueAt(value, 'sites') !== undefined))
      return undefined;
    if (isBus(key) && Array.isArray(value)) return withoutNewPools(run, value);
    if (key.startsWith('cdrom') && isNewImage(run, value)) return undefined;
    if (!isObject(value) || !isNewImage(run, value['from'])) return mapItems(value, replace);
    return mapItems({ sizeBytes: limits.minDiskBytes, ...without(value, ['from']) }, replace);
  };
  return mapItems(request, replace) as Request;
}

function networkRefusals({ name, networks }: Values, config: Values): HoldfastError[] {
  if (!Array.isArray(networks) || hasUnknown(networks)) return [];
  // A project's own private networks are not in its list.
  const refused = (cardsOf(config) as Nic[]).filter(
    (card) => !isPrivateBridge(networkOf(card)) && !allowsNetwork(networks, card),
  );
  return refused.map((card) =>
    notAllowed(String(name), `the network ${networkOf(card)}`, networks),
  );
}

/** A card may keep an address that its project no longer has. */
function addressRefusals(project: Values, prior: Values, config: Values): HoldfastError[] {
  const { id, name, addresses: ranges = typeof id === 'string' ? null : [] } = project;
  if (!Array.isArray(ranges) || hasUnknown(ranges)) return [];
  const [had = [], wanted = []] = [prior, config].map((values) =>
    cardsOf(values).flatMap((card) => (valueAt(card, 'addresses') ?? []) as string[]),
  );
  return wanted
    .filter((one) => !had.includes(one) && !isWithin(ranges, one))
    .map((one) => notAllowed(String(name), `the address ${one}`, ranges));
}

/** The cluster has seen one VM. The quota is for all that this run creates and grows. */
async function assertQuota(
  { client, run }: Context,
  name: string,
  gain: NonNullable<VmCheckReply['gain']>,
): Promise<void> {
  const now = await client
    .call('GET /v1/projects/:project', { project: name })
    .catch(nullFor('unknown-project'));
  const quota = (run.pending('holdfast_project', name) ?? now)?.['quota'];
  for (const kind of quotaKinds.filter((one) => gain[one] > 0)) {
    const gains = [...run.gains.values()].map((it) =>
      it['project'] === name ? Number(it[kind]) : 0,
    );
    const [amount, limit] = [(now?.used[kind] ?? 0) + sum(gains), valueAt(quota, kind)];
    if (typeof limit === 'number' && amount > limit) throw quotaExceeded(name, kind, amount, limit);
  }
}
