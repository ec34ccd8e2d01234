// `holdfast_backup_schedule`: one schedule of one VM.

import { HoldfastError } from '../../model/errors.ts';
import {
  type BackupScheduleBody,
  BackupScheduleParamsSchema,
  BackupScheduleRequestSchema,
} from '../../schema/backup/schedules.ts';
import { closed } from '../../schema/common.ts';
import { nullFor } from '../diagnostics.ts';
import { routeAttributes, textAttribute } from '../schema/attributes.ts';
import type { Values } from '../schema/values.ts';
import { type Context, changedKeys, type Resource, requestCheck, type Work } from './resource.ts';

const route = 'PUT /v1/vms/:vm/backup-schedules/:schedule';
const params = BackupScheduleParamsSchema.properties;

const idOf = ({ vm, name }: Values): string | undefined =>
  typeof vm === 'string' && typeof name === 'string' ? `${vm}/${name}` : undefined;

function placeOf(id: unknown): { vm: string; schedule: string } {
  const [vm = '', schedule = ''] = String(id).split('/');
  return { vm, schedule };
}

async function observe({ client }: Context, { id }: Values): Promise<Values | null> {
  const { vm, schedule } = placeOf(id);
  const all = await client
    .call('GET /v1/backup-schedules', { query: { vm } })
    .catch(nullFor('unknown-vm'));
  const found = all?.find(({ name }) => name === schedule);
  if (found !== undefined) return { ...found, id: `${found.vm}/${found.name}` };
  // The schedules are in the VM's record. This request also fails if the host cannot tell whether the VM exists.
  const shown = await client.vm(vm).catch(nullFor('unknown-vm'));
  if (shown === null || shown.accessible) return null;
  throw new HoldfastError('inaccessible', 'Its VM is inaccessible');
}

async function put(
  { client, config, note }: Work,
  place: ReturnType<typeof placeOf>,
): Promise<void> {
  const { vm: _vm, name: _name, ...body } = config;
  const saved = await client.call(route, { ...place, body: body as BackupScheduleBody });
  note({ id: `${saved.vm}/${saved.name}` });
}

export const scheduleResource: Resource = {
  type: 'holdfast_backup_schedule',
  noun: 'backup schedule',
  meaning: 'A backup schedule of a VM. A new `vm` or `name` replaces it. Its backups outlive it.',
  attributes: {
    id: textAttribute('reported', "The VM's id and the name, as `VM/NAME`."),
    vm: textAttribute('required', 'Id of the VM.'),
    name: textAttribute('required', 'Name of the schedule.'),
    ...routeAttributes(route, 'body'),
  },
  importSyntax: 'VM/NAME',
  uniqueName: idOf,
  problems: requestCheck(
    closed({ vm: params.vm, name: params.schedule, ...BackupScheduleRequestSchema.properties }),
  ),
  replacedBy: (prior, planned) => changedKeys(prior, planned, ['vm', 'name']),
  observe,
  create: (work) => put(work, placeOf(idOf(work.config))),
  update: (work, { id }) => put(work, placeOf(id)),
  async remove({ client }, { id }) {
    await client.call('DELETE /v1/vms/:vm/backup-schedules/:schedule', placeOf(id));
  },
};
