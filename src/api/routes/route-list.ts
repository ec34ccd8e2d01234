// The table as a list, with what each entry implies spelled out. The server, the OpenAPI document and the reference
// read this.

import { type TObject, Type } from 'typebox';
import { UserParamsSchema } from '../../schema/access/access.ts';
import { BackupParamsSchema } from '../../schema/backup/backups.ts';
import { RepositoryParamsSchema } from '../../schema/backup/repositories.ts';
import { BackupScheduleParamsSchema } from '../../schema/backup/schedules.ts';
import { HostParamsSchema } from '../../schema/cluster/cluster.ts';
import { DeviceParamsSchema } from '../../schema/cluster/devices.ts';
import { NothingSchema } from '../../schema/common.ts';
import { pageQuery } from '../../schema/paging.ts';
import { StorageParamsSchema } from '../../schema/storage/ceph.ts';
import { DiskParamsSchema } from '../../schema/storage/disk.ts';
import { PolicyParamsSchema } from '../../schema/storage/storage.ts';
import { TaskSchema } from '../../schema/tasks.ts';
import { VmParamsSchema } from '../../schema/vm/vm-request.ts';
import type { Convention, RouteDefinition } from './route.ts';
import { generalRoutes, type RouteKey, remoteRoutes } from './table.ts';

export interface Route extends RouteDefinition {
  readonly key: RouteKey;
  readonly method: string;
  /** The pattern, such as `/v1/vms/:vm`. */
  readonly url: string;
  readonly supports: readonly Convention[];
  /** It reads a list, and takes `limit` and `cursor`. */
  readonly isPaged: boolean;
}

const defaultParams: Readonly<Record<string, TObject>> = {
  ':vm': VmParamsSchema,
  ':vm:disk': DiskParamsSchema,
  ':host': HostParamsSchema,
  ':vm:schedule': BackupScheduleParamsSchema,
  ':host:device': DeviceParamsSchema,
  ':backup': BackupParamsSchema,
  ':policy': PolicyParamsSchema,
  ':repository': RepositoryParamsSchema,
  ':storage': StorageParamsSchema,
  ':user': UserParamsSchema,
};

export const routeList: readonly Route[] = Object.entries<RouteDefinition>({
  ...generalRoutes,
  ...remoteRoutes,
}).map(([key, definition]) => routeOf(key as RouteKey, definition));

function routeOf(key: RouteKey, declared: RouteDefinition): Route {
  const [method = '', url = ''] = key.split(' ');
  const definition: RouteDefinition =
    declared.taskResult === undefined ? declared : { ...declared, status: 202, reply: TaskSchema };
  const { summary, status, reply, query } = definition;
  const isPaged = method === 'GET' && Array.isArray(reply);
  const params = defaultParams[url.match(/:\w+/g)?.join('') ?? ''];
  return {
    ...(params && { params }),
    ...(method === 'POST' && { body: NothingSchema }),
    ...definition,
    ...(isPaged && { query: withPaging(query) }),
    key,
    method,
    url,
    summary: status === undefined ? summary : summary.replace(/\.$/, ` (status ${status}).`),
    supports: conventionsOf(method, definition),
    isPaged,
  };
}

/** A route that has always ignored unknown parameters still does. */
function withPaging(own: TObject | undefined): TObject {
  return Type.Object(
    { ...own?.properties, ...pageQuery },
    own !== undefined && 'additionalProperties' in own ? { additionalProperties: false } : {},
  );
}

function conventionsOf(method: string, route: RouteDefinition): Convention[] {
  const all = [...(route.supports ?? [])];
  if (route.taskResult) all.push('task');
  if (route.isReplayable) all.push('idempotency-key');
  if (route.settingKeys) all.push('etag');
  if (route.settingKeys && method !== 'GET') all.push('if-match');
  return all;
}
