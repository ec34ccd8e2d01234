// Schemas of projects and their grants.

import { type TSchema, Type } from 'typebox';
import { projectRoles } from '../../model/settings/projects.ts';
import {
  between,
  closed,
  field,
  type Infer,
  integer,
  marked,
  Name,
  nullable,
  objects,
  optional,
  orNull,
  text,
  texts,
} from '../common.ts';
import { FilterKind } from '../vm/card-security.ts';
import { saved } from './access.ts';

const Role = Type.Enum([...projectRoles], { description: 'viewer or operator' });
const list = (pattern: string, description: string) =>
  Type.Array(Type.String({ pattern, description }), {
    maxItems: 100,
    description: 'a list of at most 100',
  });
const Names = list('^(\\*|[\\w.-]{1,128})$', 'a name, or *');
const Networks = list(
  '^(\\*|[\\w.-]{1,15}(:\\d{1,4}(-\\d{1,4})?)?)$',
  'BRIDGE, BRIDGE:VLAN, BRIDGE:FROM-TO, user or *',
);
const Limit = nullable(between(0, Number.MAX_SAFE_INTEGER));

const amounts = <Schema extends TSchema>(schema: Schema) => ({
  cpus: field(schema, 'vCPUs.'),
  memoryBytes: field(schema, 'Memory.'),
  diskBytes: field(
    schema,
    'Disks, ISO images and snapshots, each at its full size, without replicas.',
  ),
});

const settings = {
  networks: optional(Networks, 'Bridges and VLANs that its VMs may join.', 'none'),
  images: optional(Names, 'Images of the library that its members may use.', 'none'),
  policies: optional(Names, 'Storage policies that its disks may have.', '`default`'),
  storages: optional(Names, 'Storages that its disks may be in.', '`default`'),
  repositories: optional(Names, 'Named repositories that its members may use.', 'none'),
  pools: optional(Names, 'Device pools that its VMs may name.', 'none'),
  filter: optional(
    orNull(FilterKind, 'mac, ip'),
    'The address filter that new cards of its VMs must have. Null: none.',
    'none',
  ),
  addresses: optional(
    list('^[\\w.:/]{1,64}$', 'an IP address or a range such as 192.0.2.0/24'),
    'IP addresses and ranges that the filters of its cards may name.',
    'none',
  ),
  quota: optional(
    closed({
      cpus: optional(Limit, 'vCPUs.'),
      memoryBytes: optional(Limit, 'Memory.'),
      diskBytes: optional(Limit, 'Disk space.'),
    }),
    'Limits for all its VMs together, running or not. Null removes one.',
  ),
};

const project = {
  name: text('Name of the project.'),
  createdAt: integer('Milliseconds since 1970.'),
  networks: texts('Its bridges and VLANs. In each of these lists, `*` means all.'),
  images: texts('Its images.'),
  policies: texts('Its storage policies.'),
  storages: texts('Its storages.'),
  repositories: texts('Its backup repositories.'),
  pools: texts('Its device pools.'),
  filter: field(nullable(FilterKind), 'The address filter that it requires; null: none.'),
  addresses: texts('Its IP addresses and ranges.'),
  violations: objects('Cards that do not have the required filter, or have other addresses.', {
    vm: text('Name of the VM.'),
    nic: text('Name of the card.'),
    problem: text('What is wrong, for people.'),
  }),
  quota: field(closed(amounts(Limit)), 'Null: no limit.'),
  used: field(closed(amounts(Type.Number())), 'What counts against the quota.'),
  vms: integer('Number of its VMs.'),
  grants: objects('Its members. Empty unless the caller is one of them, or an admin.', {
    kind: field(Type.Enum(['user', 'group']), 'Who has the role.'),
    name: text('Name of the user or group.'),
    role: field(Role, 'The role in the project.'),
  }),
};

const Subject = Type.String({
  pattern: '^[^\\x00-\\x1f\\x7f-\\x9f]{1,256}$',
  description: 'a name of 1 to 256 characters',
});
const subject = {
  user: optional(Subject, 'Name or id of a user.'),
  group: optional(Subject, 'Instead: a group of the identity provider or the LDAP directory.'),
};

export const ProjectSchema = closed(project);
export const ProjectSavedSchema = closed({
  ...project,
  ...saved,
  warnings: optional(
    Type.Array(Type.String()),
    'What the request names, and the cluster does not have.',
  ),
});
export const ProjectParamsSchema = closed({
  project: field(marked('project', Name), 'Name of the project.'),
});
export const ProjectRequestSchema = closed({
  name: field(Name, 'Name of the project.'),
  ...settings,
});
export const ProjectChangeSchema = closed(settings);
export const GrantRequestSchema = closed({
  ...subject,
  role: field(Role, 'The role in the project.'),
});
export const RevokeRequestSchema = closed(subject);

export type ProjectReply = Infer<typeof ProjectSchema>;
export type ProjectChangeBody = Infer<typeof ProjectChangeSchema>;
export type GrantSubject = Infer<typeof RevokeRequestSchema>;
