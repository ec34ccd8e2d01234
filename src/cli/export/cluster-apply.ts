// Compares a cluster file with the export of the cluster, and sends the requests for what differs. Each goes through its
// ordinary route, and so through that route's checks and the audit log.

import { randomBytes } from 'node:crypto';
import { parse } from 'yaml';
import type { RouteKey } from '../../api/client/client.ts';
import { HoldfastError } from '../../model/errors.ts';
import { type JsonValue, sameJson } from '../../model/json.ts';
import { foldName } from '../../model/names.ts';
import { canonicalPolicy } from '../../model/policy.ts';
import {
  type ClusterFile,
  ClusterFileSchema,
  type FileSettings,
  fileSettingKeys,
} from '../../schema/cluster-file.ts';
import { YamlFile } from '../../yaml/documents.ts';
import { readBySchema } from '../../yaml/schema.ts';
import { readYamlText } from '../../yaml/text-file.ts';
import { type GroupSource, readGroups } from '../apply/group-file.ts';
import { carryOutGroup, planGroupSteps } from '../apply/group-steps.ts';
import { summaryText } from '../apply/plan-text.ts';
import { confirmAuditRetention } from '../history/retention-command.ts';
import { describeError, printVmFailure, UsageError } from '../shell/failure.ts';
import { throwMistakes } from '../shell/input.ts';
import type { Session } from '../shell/session.ts';

interface Step {
  /** Such as "project shop". */
  readonly subject: string;
  readonly action: 'create' | 'update' | 'none';
  readonly carryOut: () => Promise<unknown>;
}

const settingRoutes: Record<keyof FileSettings, RouteKey> = {
  defaultPolicy: 'POST /v1/policies/:policy/default',
  defaultStorage: 'POST /v1/storages/:storage/default',
  admission: 'PATCH /v1/cluster/admission',
  vmBalancing: 'PUT /v1/cluster/balance/auto',
  diskBalancing: 'PUT /v1/cluster/balance/disks/auto',
  migration: 'PATCH /v1/cluster/migration',
  timing: 'PUT /v1/ha/timing',
  grace: 'PUT /v1/ha/grace',
  secondPath: 'PUT /v1/ha/second-path',
  voteRetreat: 'PUT /v1/ha/vote-retreat',
  preferredSite: 'PUT /v1/ha/preferred-site',
  repair: 'PATCH /v1/cluster/repair',
  partialReplicas: 'PUT /v1/cluster/repair/partial-replicas',
  encryption: 'PUT /v1/cluster/encryption',
  recycleBin: 'PUT /v1/cluster/recycle-bin',
  snapshotWarning: 'PUT /v1/cluster/snapshot-warning',
  auditRetention: 'PUT /v1/cluster/audit-retention',
  remoteAccess: 'PUT /v1/cluster/remote-access',
  secondFactor: 'PUT /v1/second-factor',
};

export async function applyClusterFile(
  session: Session,
  path: string,
  { dryRun = false, yes = false },
) {
  const { io, json, format } = session;
  const { file, groups } = await readClusterFile(path).catch(throwMistakes);
  const present = parse((await session.call('GET /v1/cluster/file')).text) as ClusterFile;
  const groupSteps = (await planGroupSteps(await session.client(), groups)).map((step) => ({
    subject: `firewall group ${step.group.name}`,
    action: step.action,
    carryOut: () => carryOutGroup({ ...session, json: true }, step),
  }));
  const steps = [
    ...resourceSteps(session, file, present),
    ...groupSteps,
    ...settingSteps(session, file, present),
  ];
  const { auditRetention } = file.settings ?? {};
  if (auditRetention && !dryRun && !yes)
    await confirmAuditRetention(session, auditRetention.keepMs);
  const changes = [];
  for (const { subject, action, carryOut } of steps) {
    const errors: unknown[] = [];
    if (action !== 'none' && !json) io.out(`${subject}: ${action}\n`);
    if (action !== 'none' && !dryRun)
      await carryOut().catch((error: unknown) => errors.push(error));
    for (const error of errors) printVmFailure(io, subject, error, format);
    changes.push({ subject, action, errors: errors.map(describeError) });
  }
  const summary = summaryText(changes, dryRun);
  session.print({ dryRun, changes }, () => summary);
  if (!dryRun && file.users?.some(({ name }) => !named(present.users, name)))
    session.tell('A new user can log in after `holdfast user set-password USER`.');
  const failed = changes.filter(({ errors }) => errors.length > 0).map(({ subject }) => subject);
  if (failed.length === 0) return;
  throw new HoldfastError('conflict', `Applying failed for ${failed.join(', ')}.`, {
    hint: 'Run the command again when the cause is fixed; it does only what is left.',
  });
}

async function readClusterFile(path: string) {
  const text = await readYamlText(path, { what: 'a cluster file', maxBytes: 2 ** 24 });
  const yaml = new YamlFile(text, path);
  const [root, other] = yaml.documents;
  if (root === undefined) throw new UsageError(`${path} is empty.`, '');
  other?.report('a cluster file has only one document');
  const file = readBySchema(root, ClusterFileSchema);
  const groups: GroupSource[] = [];
  if (root.has('firewallGroups')) readGroups(groups, root.child('firewallGroups'), path);
  yaml.assertValid();
  return { file, groups };
}

function named<Item extends { readonly name: string }>(items: Item[] | undefined, name: string) {
  return items?.find((item) => foldName(item.name) === foldName(name));
}

/** A key that the file leaves out stays as it is. */
function actionFor(wanted: object, present: object | undefined): Step['action'] {
  if (present === undefined) return 'create';
  const has = ([key, value]: [string, JsonValue]) => sameJson(Reflect.get(present, key), value);
  return Object.entries(wanted).every(has) ? 'none' : 'update';
}

/** In an order in which each finds what it names. */
function resourceSteps({ call }: Session, file: ClusterFile, present: ClusterFile): Step[] {
  const policies = (file.policies ?? []).map(({ name, ...keys }): Step => {
    const body = { name, ...canonicalPolicy({ stripes: 1, ...keys }) };
    return {
      subject: `policy ${name}`,
      action: actionFor(body, named(present.policies, name)),
      carryOut: () => call('POST /v1/policies', { body }), // a policy cannot change
    };
  });
  const pools = (file.devicePools ?? []).map((body): Step => {
    const { name, bus, description = '' } = body;
    const before = named(present.devicePools, name);
    return {
      subject: `device pool ${name}`,
      action: actionFor(body, before),
      carryOut: () =>
        before?.bus === bus
          ? call('PATCH /v1/device-pools/:pool', { pool: name, body: { description } })
          : call('POST /v1/device-pools', { body }),
    };
  });
  const users = (file.users ?? []).map(({ name, role }): Step => {
    const before = named(present.users, name);
    // Nobody ever learns this password.
    const password = randomBytes(32).toString('hex');
    return {
      subject: `user ${name}`,
      action: actionFor({ role }, before),
      carryOut: () =>
        before
          ? call('PUT /v1/users/:user/role', { user: name, body: { role } })
          : call('POST /v1/users', { body: { name, role, password } }),
    };
  });
  const projects = (file.projects ?? []).flatMap(({ name, grants = [], ...keys }): Step[] => {
    const before = named(present.projects, name);
    const quota = keys.quota && { cpus: null, memoryBytes: null, diskBytes: null, ...keys.quota };
    const own = {
      subject: `project ${name}`,
      action: actionFor(keys, before),
      carryOut: () =>
        before
          ? call('PATCH /v1/projects/:project', { project: name, body: { ...keys, quota } })
          : call('POST /v1/projects', { body: { name, ...keys } }),
    };
    const granting = grants.map((body) => ({
      subject: `role of ${body.user ?? body.group} in ${name}`,
      action: actionFor(
        body,
        before?.grants?.find(({ user, group }) => user === body.user && group === body.group),
      ),
      carryOut: () => call('POST /v1/projects/:project/grant', { project: name, body }),
    }));
    return [own, ...granting];
  });
  return [...policies, ...pools, ...users, ...projects];
}

function settingSteps({ call }: Session, file: ClusterFile, present: ClusterFile): Step[] {
  return fileSettingKeys.flatMap((key) => {
    const value = file.settings?.[key];
    if (value === undefined) return [];
    const route = settingRoutes[key];
    // A default is named in the path.
    const input = route.includes(':') ? value : { body: value };
    return {
      subject: `setting ${key}`,
      action: actionFor(value, present.settings?.[key] ?? {}),
      carryOut: () => call(route, input as never),
    };
  });
}
