// The schema of the cluster file, which `cluster export` writes and `cluster apply` reads. Each entry is the body of the request
// that makes it.

import { type Static, Type } from 'typebox';
import { RemoteAccessRequestSchema, UserRequestSchema } from './access/access.ts';
import { GrantRequestSchema, ProjectRequestSchema } from './access/projects.ts';
import { SecondFactorPolicySchema } from './access/sign-in.ts';
import { AdmissionRequestSchema, AutoBalancingSchema } from './cluster/capacity.ts';
import { DevicePoolRequestSchema } from './cluster/device-pools.ts';
import { EncryptionRequestSchema } from './cluster/devices.ts';
import {
  GraceRequestSchema,
  PreferredSiteRequestSchema,
  SecondPathRequestSchema,
  TimingRequestSchema,
  VoteRetreatRequestSchema,
} from './cluster/ha.ts';
import { closed, Name } from './common.ts';
import { AuditRetentionSchema } from './monitoring/history.ts';
import { AutoDiskBalancingSchema } from './storage/disk-balance.ts';
import { PartialReplicasRequestSchema, RepairRequestSchema } from './storage/repair.ts';
import { PolicyRequestSchema } from './storage/storage.ts';
import { MigrationDefaultsChangeSchema } from './vm/migration.ts';
import { BinSettingRequestSchema } from './vm/recycle-bin.ts';
import { SnapshotWarningSchema } from './vm/snapshots.ts';

/** They are applied in this order. The last two may end the session that applies them. */
const settings = {
  defaultPolicy: closed({ policy: Name }),
  defaultStorage: closed({ storage: Name }),
  admission: AdmissionRequestSchema,
  vmBalancing: AutoBalancingSchema,
  diskBalancing: AutoDiskBalancingSchema,
  migration: MigrationDefaultsChangeSchema,
  timing: TimingRequestSchema,
  grace: GraceRequestSchema,
  secondPath: SecondPathRequestSchema,
  voteRetreat: VoteRetreatRequestSchema,
  preferredSite: PreferredSiteRequestSchema,
  repair: RepairRequestSchema,
  partialReplicas: PartialReplicasRequestSchema,
  encryption: closed({ required: EncryptionRequestSchema.properties.required }),
  recycleBin: BinSettingRequestSchema,
  snapshotWarning: SnapshotWarningSchema,
  auditRetention: AuditRetentionSchema,
  remoteAccess: RemoteAccessRequestSchema,
  secondFactor: SecondFactorPolicySchema,
};

export type FileSettings = { [Key in keyof typeof settings]: Static<(typeof settings)[Key]> };
export const fileSettingKeys = Object.keys(settings) as readonly (keyof FileSettings)[];

const { password: _, ...user } = UserRequestSchema.properties;
const project = {
  ...ProjectRequestSchema.properties,
  grants: Type.Optional(Type.Array(GrantRequestSchema, { description: 'a list of grants' })),
};
const list = <Item extends Type.TSchema>(item: Item, what: string) =>
  Type.Optional(Type.Array(item, { description: `a list of ${what}` }));

export const ClusterFileSchema = closed({
  settings: Type.Optional(Type.Partial(closed(settings), { additionalProperties: false })),
  policies: list(PolicyRequestSchema, 'storage policies'),
  devicePools: list(DevicePoolRequestSchema, 'device pools'),
  users: list(closed(user), 'users'),
  projects: list(closed(project), 'projects'),
  firewallGroups: list(
    closed({
      name: Type.String(),
      project: Type.Optional(Type.String()),
      rules: Type.Array(Type.String()),
    }),
    'firewall groups',
  ),
});
export type ClusterFile = Static<typeof ClusterFileSchema>;
