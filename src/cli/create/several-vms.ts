// Creates the VMs of `vm create`. If a file has several, what can be known beforehand is checked for all of them
// before the first is created. A later failure, such as a full device, leaves the VMs that were created complete.

import { type ApiClient, ApiError } from '../../api/client/client.ts';
import { type ErrorCode, HoldfastError } from '../../model/errors.ts';
import { foldName } from '../../model/names.ts';
import { defaultPolicyName } from '../../model/policy.ts';
import type { VmReply } from '../../schema/vm/vm.ts';
import type { VmRequestBody } from '../../schema/vm/vm-request.ts';
import type { ImportPlan, VmSource } from '../images/import.ts';
import { describeError, FileError, Interrupted, UsageError } from '../shell/failure.ts';

/** Of several VMs, reports the mistakes of all. */
export async function planEach(
  sources: readonly VmSource[],
  plan: (source: VmSource) => Promise<ImportPlan>,
): Promise<ImportPlan[]> {
  const plans: ImportPlan[] = [];
  const mistakes: string[] = [];
  for (const source of sources) {
    try {
      plans.push(await plan(source));
    } catch (error) {
      if (sources.length === 1 || !(error instanceof UsageError)) throw error;
      mistakes.push(`${source.name}: ${error.message} ${error.hint}`);
    }
  }
  if (mistakes.length > 0) throw new FileError(mistakes, 'No VM was created.');
  return plans;
}

/** Returns the VMs in the order of `plans`. */
export async function createEach(
  client: ApiClient,
  plans: readonly ImportPlan[],
  create: (plan: ImportPlan) => Promise<VmReply>,
): Promise<VmReply[]> {
  if (plans.length === 1) return Promise.all(plans.map(create));
  await assertPossible(
    client,
    plans.map(({ body }) => body),
  );
  const created: VmReply[] = [];
  for (const plan of plans) {
    try {
      created.push(await create(plan));
    } catch (error) {
      throw stoppedAt(plan.body.name, created, error);
    }
  }
  return created;
}

async function assertPossible(client: ApiClient, bodies: readonly VmRequestBody[]): Promise<void> {
  const namesOf = (all: readonly { name: string }[]) => new Set(all.map(({ name }) => name));
  const [vms, hosts, policies] = await Promise.all([
    client.vms().then((all) => new Set(all.map(({ name }) => foldName(name)))),
    client.hosts().then(namesOf),
    client.call('GET /v1/policies').then(namesOf),
  ]);
  policies.add(defaultPolicyName);
  const refusals: [ErrorCode, string][] = [];
  for (const { name, policy, disks, affinity, objectHosts = {}, hosts: pinned = [] } of bodies) {
    if (vms.has(foldName(name))) refusals.push(['name-in-use', `VM ${name} exists already`]);
    for (const one of new Set([policy, ...disks.map((disk) => disk.policy)])) {
      if (typeof one !== 'string' || policies.has(one)) continue;
      refusals.push(['bad-request', `${name}: there is no storage policy ${one}`]);
    }
    const named = [...pinned, ...(affinity?.hosts ?? []), ...Object.values(objectHosts).flat()];
    for (const host of new Set(named)) {
      if (!hosts.has(host)) refusals.push(['bad-request', `${name}: there is no host ${host}`]);
    }
  }
  const [code] = refusals[0] ?? [];
  if (code === undefined) return;
  const message = `${refusals.map(([, text]) => text).join('; ')}. No VM was created.`;
  const hint = code === 'name-in-use' ? '`holdfast apply -f` also updates VMs that exist.' : '';
  throw new HoldfastError(code, message, { hint });
}

/** Adds to an error which VMs exist now. */
function stoppedAt(name: string, created: readonly VmReply[], cause: unknown): Error {
  const { code, message, todo: hint } = describeError(cause);
  const names = created.map((vm) => vm.name).join(', ');
  const done = names === '' ? '' : ` Created before it: ${names}.`;
  const text = `${name}: ${message.replace(/\.?$/, '.')}${done}`;
  const next = names === '' ? hint : `${hint} \`holdfast apply -f\` creates the rest.`.trim();
  if (cause instanceof Interrupted) return new Interrupted(text, next);
  return new ApiError({ code, message: text, todo: next }, { cause });
}
