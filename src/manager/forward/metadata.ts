// Forwards metadata requests. One request may name VMs on several sides of a split, so it is divided by proxy.

import { asHoldfastError } from '../../model/errors.ts';
import type { HostId, VmId } from '../../model/ids.ts';
import type { MetadataOutcome, MetadataReply, MetadataRequest } from '../api.ts';
import type { Calls } from './messages.ts';
import type { Route } from './proxies.ts';
import type { ForwardRpc } from './rpc.ts';

/** A value has up to 16 KiB, and heartbeats wait behind each message. */
const vmsAtOnce = 32;

interface Routing {
  readonly local: Calls;
  readonly rpc: ForwardRpc;
  readonly routes: ReadonlyMap<string, Route>;
}

interface Batch<Item> {
  readonly host: HostId;
  readonly items: { readonly item: Item; readonly vm: VmId }[];
}

/** Divides the items that have a route. Those of one host keep their order. */
function batchesOf<Item>(
  items: readonly Item[],
  routeOf: (item: Item) => Route | undefined,
): Batch<Item>[] {
  const batches: Batch<Item>[] = [];
  for (const item of items) {
    const route = routeOf(item);
    if (route === undefined) continue;
    const entry = { item, vm: route.vm };
    const open = batches.findLast(({ host }) => host === route.host);
    if (open !== undefined && open.items.length < vmsAtOnce) open.items.push(entry);
    else batches.push({ host: route.host, items: [entry] });
  }
  return batches;
}

export async function readRouted(
  { local, rpc, routes }: Routing,
  service: string,
  key: string,
  names: readonly string[],
): Promise<MetadataReply> {
  const own = names.filter((name) => !routes.has(name));
  const replies = [await local.readMetadata(service, key, own)];
  for (const { host, items } of batchesOf(names, (name) => routes.get(name))) {
    replies.push(await rpc.call(host, 'readMetadata', [service, key, items.map(({ vm }) => vm)]));
  }
  return {
    values: replies.flatMap(({ values }) => values),
    without: replies.flatMap(({ without }) => without),
    inaccessible: replies.flatMap(({ inaccessible }) => inaccessible),
    objectReads: replies.reduce((sum, { objectReads }) => sum + objectReads, 0),
  };
}

export async function setRouted(
  { local, rpc, routes }: Routing,
  changes: readonly MetadataRequest[],
): Promise<MetadataOutcome[]> {
  const all = changes.map((change, index) => ({ change, index }));
  const outcomes: MetadataOutcome[] = [];
  const record = (sent: typeof all, results: readonly Omit<MetadataOutcome, 'vm'>[]): void => {
    for (const [at, { change, index }] of sent.entries()) {
      const result = results[at];
      if (result !== undefined) outcomes[index] = { ...result, vm: change.vm };
    }
  };
  for (const { host, items } of batchesOf(all, ({ change }) => routes.get(change.vm))) {
    const byId = items.map(({ item, vm }) => ({ ...item.change, vm }));
    const results = await rpc.call(host, 'setMetadata', [byId]).catch((error: unknown) => {
      const { code, message } = asHoldfastError(error);
      return items.map(() => ({ done: false, code, message }));
    });
    record(
      items.map(({ item }) => item),
      results,
    );
  }
  const own = all.filter(({ change }) => !routes.has(change.vm));
  record(own, await local.setMetadata(own.map(({ change }) => change)));
  return outcomes;
}
