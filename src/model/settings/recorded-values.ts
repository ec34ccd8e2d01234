// What the history records of each cluster setting that users edit. A field that is not named here is never recorded.

import type { Emit } from '../events.ts';
import { changeReport, changesOf, secret, type Values } from '../monitoring/changes.ts';
import { ruleText } from '../network/rule-text.ts';
import type { ClusterSettings, EditedKind, SettingValues } from './settings.ts';

type Settings = Pick<ClusterSettings, 'get'>;

interface Recorded<Value> {
  readonly values: (value: Value, settings: Settings) => Values;
  /** For a kind whose keys are ids. */
  readonly name?: (value: Value, key: string, settings: Settings) => string;
  /** Only admins can read the setting, and so its values in the history. */
  readonly isForAdmins?: true;
}

function fields<Value, Key extends keyof Value>(value: Value, ...keys: Key[]): Values {
  return Object.fromEntries(keys.map((key) => [key, value[key]]));
}

const whole = { values: (value: Values) => value };
const ownName = ({ name }: { readonly name: string }): string => name;
const userName = (id: string, settings: Settings): string => settings.get('user', id)?.name ?? id;

/** Null: it is a state or an order with events of its own, or all of it is secret. */
const recorded: { readonly [Kind in EditedKind]: Recorded<SettingValues[Kind]> | null } = {
  maintenance: null,
  deviceDrain: null,
  powerTest: null,
  update: null,
  networkChange: null,
  userPassword: null,
  secondFactor: null,
  hostSite: whole,
  encryptedDevices: whole,
  timingProfile: whole,
  daemonGrace: whole,
  voteRetreat: whole,
  preferredSite: whole,
  repairPriority: whole,
  recycleBin: whole,
  snapshotWarning: whole,
  auditRetention: whole,
  partialReplicas: whole,
  secondPath: whole,
  admission: whole,
  balancing: whole,
  migrationLimits: whole,
  defaultStorage: whole,
  remoteAccess: whole,
  devicePool: whole,
  standbyTag: whole,
  poolMembers: whole,
  fenceAgent: {
    isForAdmins: true,
    values: (it) => ({
      ...fields(it, 'agent', 'address', 'username', 'options'),
      password: secret(it.password),
    }),
  },
  webhook: { isForAdmins: true, values: ({ url, events }) => ({ url: secret(url), events }) },
  email: {
    isForAdmins: true,
    values: ({ server, ...rest }) => ({
      ...fields(rest, 'from', 'to', 'events'),
      ...fields(server, 'host', 'port', 'security'),
      login: secret(server.login),
      ca: secret(server.ca),
    }),
  },
  storage: {
    values: (it) => ({
      ...fields(it, 'pool', 'namespace', 'user'),
      conf: secret(it.conf),
      key: secret(it.key),
    }),
  },
  backupRepository: {
    values: ({ s3, key, ...rest }) => ({
      ...fields(rest, 'path', 'maxBytesPerSecond'),
      ...(s3 && fields(s3, 'endpoint', 'region', 'virtualHost', 'lockDays')),
      credentials: secret(s3 && [s3.accessKeyId, s3.secretAccessKey, s3.sessionToken ?? null]),
      key: secret(key),
    }),
  },
  backupJob: {
    values: (it) => ({
      ...it.settings,
      ...fields(it, 'tag', 'project', 'exclude', 'parallel', 'retries', 'isPaused'),
    }),
  },
  user: { isForAdmins: true, name: ownName, values: ({ name }) => ({ name }) },
  userRole: { ...whole, isForAdmins: true, name: (_, id, settings) => userName(id, settings) },
  singleSignOn: {
    isForAdmins: true,
    values: (it) => ({
      ...fields(it, 'issuer', 'clientId', 'scopes', 'nameClaim', 'groupsClaim', 'groups'),
      deviceClientId: it.deviceClient?.clientId,
      clientSecret: secret(it.clientSecret),
      deviceClientSecret: secret(it.deviceClient?.clientSecret),
      ca: secret(it.ca),
    }),
  },
  ldap: {
    isForAdmins: true,
    values: (it) => ({
      ...fields(it, 'servers', 'bindDn', 'baseDn', 'groupBaseDn', 'userAttribute', 'userFilter'),
      ...fields(it, 'groups', 'graceMs'),
      bindPassword: secret(it.bindPassword),
      ca: secret(it.ca),
    }),
  },
  secondFactorPolicy: { isForAdmins: true, values: ({ required }) => ({ required }) },
  project: { values: ({ id: _id, createdAt: _createdAt, ...rest }) => rest },
  projectGrant: {
    name: ({ project }) => project,
    values: ({ kind, subject, role }, settings) => ({
      [`${kind} ${kind === 'user' ? userName(subject, settings) : subject}`]: role,
    }),
  },
  firewallGroup: { name: ownName, values: (it) => ({ ...it, rules: it.rules.map(ruleText) }) },
  privateNetwork: {
    name: ownName,
    values: ({ name, project }) => ({ name, project: project?.name }),
  },
};

export interface SettingChange {
  /** Such as `backupJob`. */
  readonly kind: string;
  /** Empty if the cluster has only one setting of the kind. */
  readonly name: string;
  readonly before: Values | null;
  readonly after: Values | null;
  readonly isForAdmins?: true | undefined;
}

/** Emits nothing if the values are the same. */
export function reportSetting(emit: Emit, change: SettingChange): void {
  const { kind, name, before, after, isForAdmins } = change;
  const changes = changesOf(before, after);
  if (changes.length === 0) return;
  const subject = `${kind.replace(/[A-Z]/g, ' $&').toLowerCase()} ${name}`.trim();
  const verb = before === null ? 'set' : after === null ? 'removed' : 'changed';
  const { text, details } = changeReport(`The setting "${subject}" was ${verb}`, changes);
  const more = { kind, name, ...(isForAdmins && { isForAdmins }) };
  emit('settings.changed', text, undefined, { ...more, ...details });
}

/** Reports the edit of an entry, if its kind is recorded. */
export function reportEntry<Kind extends keyof SettingValues>(
  { emit, settings }: { readonly emit: Emit; readonly settings: Settings },
  { kind, key }: { readonly kind: Kind; readonly key: string },
  before: SettingValues[Kind] | null,
  after: SettingValues[Kind] | null,
): void {
  const entry = (recorded as Partial<Record<string, Recorded<SettingValues[Kind]> | null>>)[kind];
  const known = after ?? before;
  if (!entry || known === null) return;
  reportSetting(emit, {
    kind,
    name: entry.name?.(known, key, settings) ?? key,
    before: before && entry.values(before, settings),
    after: after && entry.values(after, settings),
    isForAdmins: entry.isForAdmins,
  });
}
