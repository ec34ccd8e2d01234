// Forwards metadata requests. One request may name VMs on several sides of a split, so it is divided by proxy.

import { asHoldfastError } from '../../model/errors.ts';
import type { HostId } from '../../model/ids.ts';
import type { MetadataOutcome, MetadataReply, MetadataRequest } from '../api.ts';
import type { Calls } from './messages.ts';
import type { Route, Routes } from './proxies.ts';
import type { ForwardRpc } from './rpc.ts';

/** A value has up to 16 KiB, and heartbeats wait behind each message. */
const vmsAtOnce = 32;

interface Routing {
  readonly local: Calls;
  readonly rpc: ForwardRpc;
  readonly routes: Routes;
}

interface Batch<Item> {
  readonly host: HostId;
  readonly items: Item[];
}

/** Divides the items that have a proxy. Those of one host keep their order. */
function batchesOf<Item extends Route>(items: readonly Item[]): Batch<Item>[] {
  const batches: Batch<Item>[] = [];
  for (const item of items) {
    if (item.host === null) continue;
    const open = batches.findLast(({ host }) => host === item.host);
    if (open !== undefined && open.items.length < vmsAtOnce) open.items.push(item);
    else batches.push({ host: item.host, items: [item] });
  }
  return batches;
}

export async function readRouted(
  { local, rpc, routes }: Routing,
  service: string,
  key: string,
  names: readonly string[],
): Promise<MetadataReply> {
  const all = names.map((name) => routes(name));
  const own = all.filter(({ host }) => host === null).map(({ vm }) => vm);
  const replies = [await local.readMetadata(service, key, own)];
  for (const { host, items } of batchesOf(all)) {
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
  const outcomes: MetadataOutcome[] = [];
  const failure = (error: unknown): Omit<MetadataOutcome, 'vm'> => {
    const { code, message } = asHoldfastError(error);
    return { done: false, code, message };
  };
  const all = changes.flatMap((change, index) => {
    try {
      return [{ ...routes(change.vm), change, index }];
    } catch (error) {
      outcomes[index] = { ...failure(error), vm: change.vm };
      return [];
    }
  });
  const byId = (sent: typeof all): MetadataRequest[] =>
    sent.map(({ change, vm }) => ({ ...change, vm }));
  const record = (sent: typeof all, results: readonly Omit<MetadataOutcome, 'vm'>[]): void => {
    for (const [at, { change, index }] of sent.entries()) {
      const result = results[at];
      if (result !== undefined) outcomes[index] = { ...result, vm: change.vm };
    }
  };
  for (const { host, items } of batchesOf(all)) {
    const results = await rpc
      .call(host, 'setMetadata', [byId(items)])
      .catch((error: unknown) => items.map(() => failure(error)));
    record(items, results);
  }
  const own = all.filter(({ host }) => host === null);
  record(own, await local.setMetadata(byId(own)));
  return outcomes;
}
