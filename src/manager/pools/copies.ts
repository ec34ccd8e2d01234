// What becomes of a VM's requests for PCI and USB devices in a copy of it: a clone, or a restored, recovered or standby VM.
// The copy keeps each request whose pool this cluster has, and its notes tell of all.

import { HoldfastError } from '../../model/errors.ts';
import { action, advise, commandOf } from '../../model/facts/action.ts';
import { labelRule } from '../../model/names.ts';
import { type DeviceBus, deviceBuses } from '../../model/passthrough/host-device.ts';
import { requestText } from '../../model/passthrough/immobility.ts';
import { busNames, unknownPool } from '../../model/passthrough/pool.ts';
import {
  type DeviceRequest,
  type DeviceSettings,
  requestsOf,
  storedRequests,
} from '../../model/passthrough/requests.ts';
import type { ClusterSettings } from '../../model/settings/settings.ts';
import { refused } from '../vm/refused.ts';
import { membersOf } from './members.ts';

type Settings = Pick<ClusterSettings, 'get' | 'all'>;
type Copy = DeviceSettings & { readonly name: string; readonly template?: boolean };

/** Null if the cluster has no such pool on that bus. */
export type DeviceCount = (bus: DeviceBus, pool: string) => number | null;

export interface PoolLack {
  readonly request: DeviceRequest;
  /** False also if the pool of that name is on the other bus. */
  readonly exists: boolean;
  readonly text: string;
}

/** From the pool of the original to this cluster's; null leaves the device out. */
export type PoolMapping = Readonly<Record<string, string | null>>;

export function deviceCounts(settings: Settings): DeviceCount {
  return (bus, pool) =>
    settings.get('devicePool', pool)?.bus === bus ? membersOf(settings, pool).length : null;
}

export function assertPoolMapping(settings: Settings, mapping: PoolMapping = {}): void {
  for (const [from, to] of Object.entries(mapping)) {
    if (!labelRule.allows(from)) throw refused('pools', 'expected names of pools as keys');
    if (to !== null && settings.get('devicePool', to) === null) throw unknownPool(to);
  }
}

/** Adds to `notes`, as sentences without a full stop. */
export function withKnownPools<Request extends Copy>(
  request: Request,
  countOf: DeviceCount,
  notes: string[],
  mapping: PoolMapping = {},
): Request {
  const mapped = new Map(Object.entries(mapping));
  const texts = new Set<string>();
  const kept = requestsOf(request).flatMap((own) => {
    const pool = mapped.has(own.pool) ? mapped.get(own.pool) : own.pool;
    const count = pool ? countOf(own.bus, pool) : null;
    if (pool && count !== null) {
      texts.add(keptNote(request, { ...own, pool }, count));
      return { ...own, pool };
    }
    const why = pool ? `there is no ${busNames[own.bus]} pool ${pool}` : 'it is mapped to none';
    texts.add(`It lacks the original's ${requestText(own).replace(/^a /, '')}, because ${why}`);
    return [];
  });
  notes.push(...texts);
  return withDevices(request, storedRequests(kept));
}

export function withDevices<Request extends DeviceSettings>(
  { pci: _pci, usb: _usb, ...rest }: Request,
  devices: DeviceSettings,
): Request {
  return { ...rest, ...storedRequests(requestsOf(devices)) } as Request;
}

function keptNote({ template }: Copy, request: DeviceRequest, count: number): string {
  const device = requestText(request);
  if (template === true) return `Each of its clones asks for ${device}`;
  if (request.isOptional) return `It gets ${device} if one is free`;
  if (count > 0) return `It starts only where ${device} is free`;
  return `It cannot start while pool ${request.pool} has no devices`;
}

/** For a start that has failed: the cure, as sentences. Null if no empty pool is the cause. */
export function emptyPoolHint(spec: Copy, settings: Settings): string | null {
  const request = emptyPoolOf(spec, settings);
  if (request === undefined) return null;
  const unset = action('PATCH /v1/vms/:vm', { vm: spec.name, body: { [request.bus]: [] } });
  return `Pool ${request.pool} has no devices. Add one with \`holdfast pool add\`, or do without it: \`${commandOf(unset)}\`.`;
}

export function copyWithKnownPools<Plan extends { request: Copy; notes: readonly string[] }>(
  copy: Plan,
  settings: Settings,
): Plan {
  const notes = [...copy.notes];
  return { ...copy, request: withKnownPools(copy.request, deviceCounts(settings), notes), notes };
}

/** The first request that no host could ever meet; undefined if there is none. */
function emptyPoolOf(spec: DeviceSettings, settings: Settings): DeviceRequest | undefined {
  const countOf = deviceCounts(settings);
  return requestsOf(spec).find(({ bus, pool, isOptional }) => !isOptional && !countOf(bus, pool));
}

/** Why no host could ever start the VM, with the text as a clause; null if its pools are no reason. */
export function poolLackOf(spec: DeviceSettings, settings: Settings): PoolLack | null {
  const request = emptyPoolOf(spec, settings);
  if (request === undefined) return null;
  const { bus, pool } = request;
  const exists = deviceCounts(settings)(bus, pool) !== null;
  const text = exists ? `pool ${pool} has no devices` : `there is no ${busNames[bus]} pool ${pool}`;
  return { request, exists, text };
}

/** For a running VM that is about to be started again with this definition. */
export function assertPoolsHaveDevices(spec: Copy, settings: Settings): void {
  const request = emptyPoolOf(spec, settings);
  if (request === undefined) return;
  const text = `VM ${spec.name} could not start again: it would need ${requestText(request)}, and there is none`;
  const hint = advise`Stop it first: ${action('POST /v1/vms/:vm/stop', { vm: spec.name })}.`;
  throw new HoldfastError('no-capacity', text, { hint });
}

/** For the copy that a test boots. */
export function testNotes(original: DeviceSettings): string[] {
  const buses = deviceBuses.filter((bus) => original[bus]?.length).map((bus) => busNames[bus]);
  if (buses.length === 0) return [];
  return [`The test runs without the VM's ${buses.join(' and ')} devices`];
}
