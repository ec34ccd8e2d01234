// The part of a VM's plan that the cluster cannot check: device pools that the same run creates, or allows its project.

import { type DeviceBus, deviceBuses } from '../../../model/passthrough/host-device.ts';
import { busNames } from '../../../model/passthrough/pool.ts';
import { type DeviceRequest, requestsOf } from '../../../model/passthrough/requests.ts';
import { allows, notAllowed } from '../../../model/settings/projects.ts';
import { AttributeError, nullFor } from '../../diagnostics.ts';
import type { Run } from '../../run.ts';
import { hasUnknown, mapItems, type Values } from '../../schema/values.ts';
import type { Context } from '../resource.ts';

export const isBus = (key: string): key is DeviceBus => deviceBuses.some((bus) => bus === key);

function newPool(run: Run, name: string): Values | undefined {
  const pool = run.pending('holdfast_device_pool', name);
  return typeof pool?.['id'] === 'string' ? undefined : pool;
}

export function withoutNewPools(run: Run, list: readonly string[]): string[] {
  return list.filter((text) =>
    requestsOf({ pci: [text] }).every(({ pool }) => !newPool(run, pool)),
  );
}

/** The id of a pool that the same apply creates is not known. */
export function withKnownPools(values: Values): Values {
  return mapItems(values, (value, key) =>
    isBus(key) && Array.isArray(value) ? value.filter((one) => !hasUnknown(one)) : value,
  ) as Values;
}

/** A VM may keep a pool that its project no longer has. */
export async function poolRefusals(
  context: Context,
  project: unknown,
  prior: Values,
  config: Values,
): Promise<Error[]> {
  const had = requestsOf(prior).map(({ pool }) => pool);
  const gained = requestsOf(config).filter(({ pool }) => !had.includes(pool));
  const mismatches = gained.flatMap((request) => wrongBus(context.run, request));
  if (gained.length === 0 || mismatches.length > 0 || typeof project !== 'string')
    return mismatches;
  const found =
    context.run.pending('holdfast_project', project) ??
    (await context.client
      .call('GET /v1/projects/:project', { project })
      .catch(nullFor('unknown-project')));
  const allowed = found?.['pools'];
  if (!Array.isArray(allowed) || hasUnknown(allowed)) return [];
  return gained
    .filter(({ pool }) => !allows(allowed, pool))
    .map(({ pool }) => notAllowed(project, `the device pool ${pool}`, allowed));
}

function wrongBus(run: Run, { bus, pool }: DeviceRequest): Error[] {
  const own = deviceBuses.find((one) => one === newPool(run, pool)?.['bus']) ?? bus;
  const text = `${pool} is a pool of ${busNames[own]} devices. Name it in \`${own}\`.`;
  return own === bus ? [] : [new AttributeError([bus], text)];
}
