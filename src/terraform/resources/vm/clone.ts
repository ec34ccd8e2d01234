// A VM that begins as a clone. It is then changed into what its configuration says, like any other VM.

import { taskResult } from '../../../api/client/tasks.ts';
import { formatSize } from '../../../model/quantities.ts';
import { type Card, cardNames, matchCards } from '../../../model/vm/device-labels/cards.ts';
import type { CloneRequestBody } from '../../../schema/vm/clone.ts';
import type { VmDetailReply, VmReply } from '../../../schema/vm/vm.ts';
import { AttributeError } from '../../diagnostics.ts';
import { withDefaults, withKnown } from '../../schema/defaults.ts';
import { mapItems, type Values, valueAt } from '../../schema/values.ts';
import type { Work } from '../resource.ts';
import { vmAttributes } from './attributes.ts';
import { addressesOf, cardsOf, valuesOf } from './definition.ts';
import { type Disks, disksOf, hardDisksOf } from './disks.ts';
import { withoutInherited } from './inheritance.ts';
import { patiently } from './power.ts';
import { changeVm } from './update.ts';

export const sourceOf = ({ clone }: Values): string => String(valueAt(clone, 'from'));

/** By label, the source's disks. Those whose label no block has go to the first blocks that have no other content. */
export function clonedDisks(source: VmReply, config: Values): Disks {
  const blocks = disksOf(config);
  const disks = hardDisksOf(source);
  const isEmpty = (label: string): boolean =>
    ['from', 'path', 'image'].every((key) => blocks[label]?.[key] === undefined);
  const labels = Object.keys(blocks).filter(isEmpty);
  const spare = labels.filter((label) => disks.every((disk) => disk.label !== label));
  const entries = disks.map((disk): [string, Values] => {
    const label = labels.find((one) => one === disk.label) ?? spare.shift();
    const sizeBytes = Number(valueAt(disk, 'sizeBytes'));
    if (label === undefined) {
      const text = `Its source has ${disks.length} disks. Give each a \`disk\` block without \`from\`, \`path\` or \`image\`.`;
      throw new AttributeError(['clone'], text);
    }
    if (Number(blocks[label]?.['sizeBytes']) < sizeBytes) {
      const text = `Disk "${label}" is a copy of ${disk.name}, which has ${formatSize(sizeBytes)}, and cannot shrink.`;
      throw new AttributeError(
        ['disks', String(Object.keys(blocks).indexOf(label)), 'sizeBytes'],
        text,
      );
    }
    return [label, disk];
  });
  return Object.fromEntries(entries);
}

/** `present` is what an interrupted apply has left. A new clone that cannot be completed is removed again. */
export async function createClone(
  work: Work,
  marks: readonly string[],
  present: VmDetailReply | null,
): Promise<string> {
  const { client, config } = work;
  if (present !== null) return complete(work, present).then(() => present.id);
  const source = await client.vm(sourceOf(config));
  const { name, policy, tags = source.spec.tags ?? [] } = config;
  const snapshot = valueAt(config['clone'], 'snapshot');
  const full = valueAt(config['clone'], 'full');
  const cloudInit = answersFor(source, config);
  const wanted = {
    name,
    snapshot,
    full,
    policy,
    cloudInit,
    tags: [...(tags as string[]), ...marks],
  };
  const body = mapItems(wanted, (value) => value) as CloneRequestBody;
  const begun = await client.call('POST /v1/vms/:vm/clone', { vm: source.id, body });
  const { vm } = await taskResult(client, begun);
  try {
    await complete(work, await patiently(() => client.vm(vm)));
  } catch (error) {
    const unlock = { vm, body: { removalLock: false } };
    if (config['removalLock'] === true) await client.call('PATCH /v1/vms/:vm', unlock);
    await patiently(() => client.call('DELETE /v1/vms/:vm', { vm, query: { purge: true } }));
    throw error;
  }
  return vm;
}

/** The source's answer file may have placeholders, so a clone without its addresses would be refused. */
function answersFor({ spec }: VmReply, config: Values): Values | undefined {
  if (spec.cloudInit?.unattend === undefined) return undefined;
  const own = spec.nics ?? [];
  const matched = clonedCards(own, cardsOf(config)).map((card) => card?.name);
  const names = cardNames(
    own.map(({ name }) => name),
    matched,
  );
  const nics = cardsOf(config).map((card, index) => ({ ...card, name: names[index] }));
  const ip = Object.entries(addressesOf({ ...config, nics })).filter(([nic]) =>
    matched.includes(nic),
  );
  return { ip: Object.fromEntries(ip), unattend: valueAt(config['cloudInit'], 'unattend') };
}

async function complete(work: Work, vm: VmDetailReply): Promise<void> {
  const { config } = work;
  const found = withDefaults(vmAttributes, valuesOf(vm, { disks: clonedDisks(vm, config) }));
  const cards = clonedCards(cardsOf(found), cardsOf(config));
  const names = cardNames(
    cardsOf(found).map(({ name = '' }) => name),
    cards.map((card) => card?.name),
  );
  const nics = cardsOf(work.planned).map((card, index) => ({ ...card, name: names[index] }));
  const known = withKnown(vmAttributes, { ...work.planned, nics }, { ...found, nics: cards });
  const order = vm.spec.bootOrder?.filter((device) =>
    device === 'net' ? names.length > 0 : !device.startsWith('nic') || names.includes(device),
  );
  const planned = { bootOrder: order?.length ? order : undefined, ...known, power: 'off' };
  const prior = {
    ...withoutInherited(found, planned),
    clone: known['clone'],
    tags: known['tags'],
    policy: known['policy'],
    cloudInit: undefined,
    bootOrder: found['bootOrder'],
    // The number of vCPUs replaces the source's topology.
    ...(config['cpus'] !== undefined && { topology: found['topology'] }),
  };
  work.note({ disks: found['disks'], nics });
  await changeVm({ ...work, planned }, prior);
}

/** Nothing depends on a new card yet, so its position may decide. */
export function clonedCards(cards: readonly Card[], blocks: readonly Card[]): (Card | undefined)[] {
  try {
    return matchCards(cards, blocks);
  } catch {
    return blocks.map((_, index) => cards[index]);
  }
}
