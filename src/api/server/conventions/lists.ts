// Gives each GET route that returns a list the parameters `limit` and `cursor`. The reply stays a list, and a `Link`
// header names the next page. Without them the list is whole, in the route's own order.

import type { FastifyReply, FastifyRequest } from 'fastify';
import { nameKey } from '../../../manager/name-order.ts';
import type { Route } from '../../routes/route-list.ts';
import type { RouteKey } from '../../routes/table.ts';
import { visibleJson } from '../access/viewer-replies.ts';
import type { AnyHandler } from '../handlers.ts';
import { turns } from '../turns.ts';
import { type PageQuery, pageOf, timeKey } from './paging.ts';

/** What identifies and orders the items of the lists. */
interface Item {
  readonly id?: string;
  readonly name?: string;
  readonly vm?: string;
  readonly vmName?: string;
  readonly label?: string;
  readonly kind?: string;
  readonly address?: string;
  readonly startedAt?: number;
  readonly index?: number;
  readonly component?: string;
  readonly host?: string;
  readonly device?: string;
  readonly formerStore?: string;
  readonly recovery?: { readonly failedAtMs: number };
}

const byNameAndId = ({ name = '', id = '' }: Item): string => `${nameKey(name)}\0${id}`;

const sortKeys: Partial<Record<RouteKey, (item: Item) => string>> = {
  'GET /v1/hosts/:host/workers': ({ index }) => String(index).padStart(3, '0'),
  'GET /v1/hosts/:host/passthrough-devices': ({ name = '', address }) =>
    `${nameKey(name)}\0${address}`,
  'GET /v1/found-replicas': ({ vmName, component, host, device, formerStore }) =>
    [nameKey(vmName ?? ''), component, host, device, formerStore].join('\0'),
  'GET /v1/migrations': ({ startedAt = 0, id }) => `${timeKey(startedAt, 'asc')} ${id}`,
  'GET /v1/recoveries': ({ recovery, vm }) => `${timeKey(recovery?.failedAtMs ?? 0, 'asc')} ${vm}`,
  'GET /v1/objects': ({ vmName = '', vm, kind, label = '' }) =>
    `${nameKey(vmName)}\0${vm}\0${kind === 'namespace' ? '' : nameKey(label)}`,
};

/** About a millisecond of serialisation. */
const itemsPerTurn = 250;

export function paged({ key }: Route, handler: AnyHandler): AnyHandler {
  return async (request, reply) => {
    const all = (await handler(request, reply)) as readonly Item[];
    const query = request.query as PageQuery;
    if (query.limit === undefined && query.cursor === undefined) return serialised(all, reply);
    const { items, next } = pageOf(all, sortKeys[key] ?? byNameAndId, query);
    if (next !== null) reply.header('link', `<${withCursor(request, next)}>; rel="next"`);
    return serialised(items, reply);
  };
}

function withCursor({ url }: FastifyRequest, cursor: string): string {
  const { pathname, searchParams } = new URL(url, 'http://host');
  searchParams.set('cursor', cursor);
  return `${pathname}?${searchParams.toString()}`;
}

/** Serialises a long list in several turns of the event loop. */
async function serialised(items: readonly Item[], reply: FastifyReply): Promise<unknown> {
  if (items.length <= itemsPerTurn) return items;
  const parts: Buffer[] = [];
  for (let at = 0; at < items.length; at += itemsPerTurn) {
    await new Promise<void>((resolve) => turns.budget.take(resolve));
    const json = JSON.stringify(items.slice(at, at + itemsPerTurn));
    const inner = visibleJson(reply.request, json).slice(1, -1);
    parts.push(Buffer.from(`${at === 0 ? '[' : ','}${inner}`));
  }
  reply.type('application/json; charset=utf-8');
  return Buffer.concat([...parts, Buffer.from(']')]);
}
