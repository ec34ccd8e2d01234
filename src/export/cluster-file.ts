// Writes the cluster's own settings, policies, projects, users and firewall groups as a cluster file. It copies only the values
// that are named here, so no secret can get into it.

import { definedOf, withoutNulls } from '../model/json.ts';
import { ruleText } from '../model/network/rule-text.ts';
import { canonicalPolicy } from '../model/policy.ts';
import type { ClusterSettings, SettingKind } from '../model/settings/settings.ts';
import { isExternal } from '../model/settings/sign-in.ts';
import type { ClusterFile, FileSettings } from '../schema/cluster-file.ts';
import type { PolicyReply } from '../schema/storage/storage.ts';
import { yamlText } from '../yaml/yaml-text.ts';

type Settings = Pick<ClusterSettings, 'get' | 'all'>;

/** What has a secret, or belongs to particular hosts. The file names it, so that it is not forgotten. */
const leftOut = {
  storage: 'Ceph storages',
  backupRepository: 'backup repositories',
  webhook: 'webhooks',
  email: 'notifications by email',
  singleSignOn: 'single sign-on, with its users',
  ldap: 'the LDAP directory, with its users',
  fenceAgent: 'fence agents',
  hostSite: 'sites of hosts',
  poolMembers: 'devices in pools',
  addressCertificate: 'the cluster address',
  privateNetwork: 'private networks, which restored VMs bring as orphans',
  backupJob: 'backup jobs, which a restore of all VMs brings back',
  standbyTag: 'tags of standby VMs',
} as const satisfies Partial<Record<SettingKind, string>>;

export function clusterFileText(settings: Settings, policies: readonly PolicyReply[]): string {
  const lacks = Object.entries(leftOut).filter(([kind]) => settings.all(kind as SettingKind).size);
  const comments = [
    'For `holdfast cluster apply`. This file has no passwords, tokens or keys.',
    ...(lacks.length > 0 ? ['The cluster also has these, which must be set up again:'] : []),
    ...lacks.map(([, what]) => `- ${what}`),
  ];
  const users = localUsers(settings);
  const file: ClusterFile = {
    settings: settingsOf(settings, policies),
    policies: policies
      .filter(({ isBuiltIn }) => !isBuiltIn)
      .map(({ deviceClass, ...policy }) => ({
        name: policy.name,
        ...canonicalPolicy({ ...policy, ...(deviceClass && { deviceClass }) }),
      })),
    devicePools: byName([...settings.all('devicePool')].map(([name, pool]) => ({ name, ...pool }))),
    users: byName([...users.values()]),
    projects: byName(projectsOf(settings, users)),
    firewallGroups: byName([...settings.all('firewallGroup').values()]).map(
      ({ name, project, rules }) => ({
        name,
        ...definedOf({ project }),
        rules: rules.map(ruleText),
      }),
    ),
  };
  return comments.map((line) => `# ${line}\n`).join('') + yamlText(file);
}

const byName = <Item extends { readonly name: string }>(items: Item[]): Item[] =>
  items.sort((a, b) => (a.name < b.name ? -1 : 1));

/** A setting that nobody has set is left out. */
function settingsOf(settings: Settings, policies: readonly PolicyReply[]) {
  const get = settings.get.bind(settings);
  const as = <Value, Body>(value: Value | null | undefined, body: (value: Value) => Body) =>
    value === null || value === undefined ? undefined : body(value);
  const enabled = ({ isOn }: { readonly isOn: boolean }) => ({ enabled: isOn });
  const defaultPolicy = policies.find(({ isDefault }) => isDefault);
  const all: { [Key in keyof FileSettings]: FileSettings[Key] | undefined } = {
    defaultPolicy: as(defaultPolicy, ({ name }) => ({ policy: name })),
    defaultStorage: as(get('defaultStorage'), ({ name }) => ({ storage: name })),
    admission: as(get('admission'), (reserve) => ({ siteFailure: false, ...reserve })),
    vmBalancing: as(get('balancing')?.vms, (vms) => ({ vms })),
    diskBalancing: as(get('balancing')?.disks, (disks) => ({ disks })),
    migration: get('migrationLimits') ?? undefined,
    timing: as(get('timingProfile'), ({ name }) => ({ profile: name }) as FileSettings['timing']),
    grace: as(get('daemonGrace'), ({ ms }) => ({ graceMs: ms })),
    secondPath: as(get('secondPath'), enabled),
    voteRetreat: as(get('voteRetreat'), enabled),
    preferredSite: as(get('preferredSite'), ({ name }) => ({ site: name })),
    repair: as(get('repairPriority'), ({ name }) => ({ priority: name }) as FileSettings['repair']),
    partialReplicas: as(get('partialReplicas'), enabled),
    encryption: as(get('encryptedDevices'), ({ isRequired }) => ({ required: isRequired })),
    recycleBin: as(get('recycleBin'), ({ keepMs }) => ({ keepMs })),
    snapshotWarning: as(get('snapshotWarning'), ({ afterMs }) => ({ afterMs })),
    auditRetention: as(get('auditRetention'), ({ keepMs }) => ({ keepMs })),
    remoteAccess: as(get('remoteAccess'), ({ port }) => ({ enabled: true, port })),
    secondFactor: as(get('secondFactorPolicy'), ({ required }) => ({ required })),
  };
  return definedOf(all);
}

/** By id. The others come from their identity provider or directory. */
function localUsers(settings: Settings) {
  const users = [...settings.all('user')].flatMap(([id, user]) => {
    const role = settings.get('userRole', id)?.role;
    return role === undefined || isExternal(user) ? [] : [[id, { name: user.name, role }] as const];
  });
  return new Map(users);
}

function projectsOf(settings: Settings, users: ReturnType<typeof localUsers>) {
  const grants = Map.groupBy(settings.all('projectGrant').values(), ({ project }) => project);
  return [...settings.all('project')].map(([name, { id, createdAt: _, ...project }]) => {
    const own = (grants.get(id) ?? []).flatMap(({ kind, subject, role }) => {
      const grantee = kind === 'user' ? users.get(subject)?.name : subject;
      return grantee === undefined ? [] : { name: grantee, grant: { [kind]: grantee, role } };
    });
    const { pools = [], addresses = [], quota } = project;
    const entry = withoutNulls<unknown>({
      name,
      ...project,
      pools,
      addresses,
      quota: withoutNulls(quota),
    });
    return { ...entry, grants: byName(own).map(({ grant }) => grant) };
  }) as NonNullable<ClusterFile['projects']>;
}
