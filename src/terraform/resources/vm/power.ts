// Starts, stops and removes a VM, and repeats what a failover or another operation has got in the way of.

import { setTimeout as sleep } from 'node:timers/promises';
import { isPurgeNeeded } from '../../../model/storage/recycle-bin.ts';
import { assertRemovable } from '../../../model/vm/settings/removal-lock.ts';
import { codeOf, nullFor } from '../../diagnostics.ts';
import type { Values } from '../../schema/values.ts';
import type { Context } from '../resource.ts';
import { assertSeen, disksOf, hardDisksOf, isOwned } from './disks.ts';

const passingCodes = [
  'conflict',
  'lock-held',
  'outcome-unknown',
  'unreachable',
  'rate-limited',
  'precondition-failed',
];
const timeoutMs = 60_000;
const retryMs = 500;

/** Only for requests that do no harm if they are carried out twice. */
export async function patiently<Result>(request: () => Promise<Result>): Promise<Result> {
  for (let waitedMs = 0; ; waitedMs += retryMs) {
    try {
      return await request();
    } catch (error) {
      const isPassing = passingCodes.includes(codeOf(error) ?? '') && !isPurgeNeeded(error);
      if (!isPassing || waitedMs >= timeoutMs) throw error;
    }
    await sleep(retryMs);
  }
}

export async function start({ client, diagnostics }: Context, vm: string): Promise<void> {
  const started = await patiently(() =>
    client.call('POST /v1/vms/:vm/start', { vm, body: {} }).catch(nullFor('already-running')),
  );
  if (started?.warning !== undefined)
    diagnostics.warn(`Started VM ${started.name}`, started.warning);
}

export async function stop({ client }: Context, vm: string, force = false): Promise<void> {
  await patiently(() =>
    client.call('POST /v1/vms/:vm/stop', { vm, body: { force } }).catch(nullFor('not-running')),
  );
}

export async function removeVm(context: Context, prior: Values): Promise<void> {
  const vm = String(prior['id']);
  const live = await context.client.vm(vm);
  assertRemovable(live.spec);
  assertSeen(
    live,
    prior,
    hardDisksOf(live).map(({ name }) => name),
  );
  // A clean shutdown matters only for disks that stay, also in the recycle bin.
  const bin = await context.client.call('GET /v1/cluster/recycle-bin').catch(() => null);
  await stop(context, vm, bin?.isOn === false && Object.values(disksOf(prior)).every(isOwned));
  await patiently(() =>
    context.client.call('DELETE /v1/vms/:vm', { vm }).catch(nullFor('unknown-vm')),
  );
}
