// Changes a VM in place, with the requests of `vm set`, `disk add` and the like.

import { taskResult } from '../../../api/client/tasks.ts';
import { updateVm } from '../../../api/client/vm-update.ts';
import { replacing } from '../../../manager/vms/definition/partial-change.ts';
import { publicSource } from '../../../model/images/image.ts';
import { getsSystem } from '../../../model/vm/default-boot.ts';
import { plainMac } from '../../../model/vm/device-labels/cards.ts';
import { cdromNames } from '../../../model/vm/vm.ts';
import type { VmReply } from '../../../schema/vm/vm.ts';
import { type Values, valueAt } from '../../schema/values.ts';
import { changedKeys, type Work } from '../resource.ts';
import { withUnmanagedSecurity } from './card-security.ts';
import { cardsOf } from './definition.ts';
import { type Difference, differenceOf } from './difference.ts';
import { assertSeen, disksOf, hardDisksOf, seenDisks } from './disks.ts';
import { ownPart } from './inheritance.ts';
import { patiently, start, stop } from './power.ts';

/** What destroys data comes after everything that the cluster may refuse. */
export async function changeVm(work: Work, planSaw: Values): Promise<void> {
  const { client, planned } = work;
  const vm = String(planSaw['id']);
  const difference = differenceOf({ ...work, prior: planSaw });
  assertSeen(await client.vm(vm), planSaw, difference.removeDisks);
  await storeLabels(work, vm, planSaw);
  const prior = { ...planSaw, seen: withLabelsOf(planSaw, await client.vm(vm)) };
  if (planned['power'] === 'off' && planSaw['power'] !== 'off') await stop(work, vm);
  await addDisks(work, vm, prior, difference);
  for (const { disk, storage: to } of difference.disks) {
    if (to === undefined) continue;
    const move = { vm, disk, body: { to } };
    await taskResult(client, await client.call('POST /v1/vms/:vm/disks/:disk/move', move));
  }
  await changeDrives(work, vm, prior);
  // A new lock would keep the disks that the same plan removes.
  const isLockLast = difference.change.removalLock === true && difference.removeDisks.length > 0;
  const change = { ...difference.change, ...(isLockLast && { removalLock: false }) };
  await changeSettings(work, prior, { ...difference, change });
  for (const disk of difference.removeDisks) {
    assertSeen(await client.vm(vm), prior, [disk]);
    await taskResult(client, await client.call('DELETE /v1/vms/:vm/disks/:disk', { vm, disk }));
  }
  if (isLockLast) await client.call('PATCH /v1/vms/:vm', { vm, body: { removalLock: true } });
  if (planned['power'] === 'running' && planSaw['power'] !== 'running') await start(work, vm);
}

/** What the plan has seen of each disk, with the label that it has now. */
function withLabelsOf(prior: Values, live: Parameters<typeof seenDisks>[0]): Values {
  const entries = Object.entries(seenDisks(live)).map(([name, now]) => [
    name,
    { ...now, ...(valueAt(prior['seen'], name) as object), label: now.label },
  ]);
  return Object.fromEntries(entries) as Values;
}

/** A VM lacks the labels of its state if it was imported, or created by a release that did not store them. */
function storeLabels({ client }: Work, vm: string, prior: Values): Promise<void> {
  return patiently(async () => {
    const { reply: live, condition } = await client.taggedVm(vm);
    const disks = Object.entries(disksOf(prior))
      .filter(([label, { name }]) =>
        hardDisksOf(live).some((it) => it.name === name && (it.label ?? name) !== label),
      )
      .map(([label, { name }]) => [name, { label }]);
    const nics = (live.spec.nics ?? []).flatMap(({ name, ...card }) => {
      const { label = card.label } = cardsOf(prior).find((one) => one.name === name) ?? {};
      return label === card.label ? [] : [[name, { ...card, label }]];
    });
    if (disks.length + nics.length === 0) return;
    const body = {
      ...(disks.length > 0 && { disks: Object.fromEntries(disks) }),
      ...(nics.length > 0 && { nics: Object.fromEntries(nics) }),
    };
    await client.call('PATCH /v1/vms/:vm', { vm, body }, condition);
  });
}

async function addDisks(
  { client, note }: Work,
  vm: string,
  prior: Values,
  { addDisks: added }: Difference,
): Promise<void> {
  let disks = disksOf(prior);
  for (const disk of added) {
    const begun = await client.call('POST /v1/vms/:vm/disks', { vm, body: disk });
    disks = { ...disks, [String(disk.label)]: { name: (await taskResult(client, begun)).disk } };
    note({ disks });
  }
}

/** Only a change of the configuration counts: an installer that was ejected must not come back. */
async function changeDrives({ client, config }: Work, vm: string, prior: Values): Promise<void> {
  for (const drive of cdromNames) {
    const from = valueAt(config[drive], 'from') as string | undefined;
    if (from === valueAt(prior[drive], 'from')) continue;
    const present = (await client.vm(vm)).spec.disks.find(({ name }) => name === drive);
    if (from === undefined) {
      if (present === undefined) continue;
      await taskResult(
        client,
        await client.call('DELETE /v1/vms/:vm/drives/:drive', { vm, drive }),
      );
    } else if (prior[drive] !== undefined || valueAt(present, 'source') !== publicSource(from)) {
      const insert = { vm, drive, body: { from } };
      await taskResult(client, await client.call('PUT /v1/vms/:vm/drives/:drive', insert));
    }
  }
}

async function changeSettings(
  work: Work,
  prior: Values,
  { change, disks }: Difference,
): Promise<void> {
  const { client, planned, diagnostics } = work;
  const vm = String(prior['id']);
  const { reply: live, condition } = await client.taggedVm(vm);
  assertSameCards(live, prior, Object.keys(change.nics ?? {}));
  const { policy } = planned;
  const hasNewPolicy =
    typeof policy === 'string' && changedKeys(prior, planned, ['policy']).length > 0;
  const drives = live.spec.disks.flatMap(({ name }) =>
    hasNewPolicy && cdromNames.some((drive) => drive === name) ? { disk: name, policy } : [],
  );
  const complete = await withUnmanagedSecurity(
    work,
    ownPart(prior, planned),
    planned,
    change,
    live,
  );
  // An ISO or a system setting would end the built-in guest, which the plan has kept.
  const keepsTestGuest =
    planned['boot'] === 'counter' && (live.spec.boot !== 'counter' || getsSystem(prior, change));
  const whole = {
    ...withoutOldAddresses(complete, live),
    ...(keepsTestGuest && { boot: 'counter' }),
  };
  const steps = {
    change: replacing(whole, live.spec),
    disks: [...disks, ...drives],
    ...condition,
  };
  const { name, warning } = await updateVm(client, vm, steps);
  if (warning !== undefined) diagnostics.warn(`Changed VM ${name}`, warning);
}

/** A VM keeps the cloud-init address of a removed card, and the next card of that name would get it. */
function withoutOldAddresses(
  change: Difference['change'],
  { spec }: VmReply,
): Difference['change'] {
  const { nics = {}, cloudInit } = change;
  const isNewOrGone = (name: string): boolean =>
    name in nics && (nics[name] === null || !spec.nics?.some((card) => card.name === name));
  const old = Object.keys(spec.cloudInit?.ip ?? {}).filter(isNewOrGone);
  if (old.length === 0) return change;
  const ip = { ...Object.fromEntries(old.map((name) => [name, null])), ...cloudInit?.ip };
  return { ...change, cloudInit: { ...cloudInit, ip } };
}

/** Adding and moving disks may have taken long. */
function assertSameCards({ spec }: VmReply, prior: Values, names: readonly string[]): void {
  for (const name of names) {
    const [now, seen] = [spec.nics ?? [], cardsOf(prior)].map(
      (cards) => cards.find((card) => card.name === name)?.mac,
    );
    if (now !== (seen && plainMac(seen)))
      throw new Error(`${name} has changed since the plan. Plan again.`);
  }
}
