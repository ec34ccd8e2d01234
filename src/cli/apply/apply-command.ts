// `holdfast apply`: makes the cluster's VMs and firewall groups match VM files. It plans everything first, and changes
// nothing unless every definition is possible.

import { readdir, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { Command } from '@commander-js/extra-typings';
import { once } from 'es-toolkit';
import type { ApiClient } from '../../api/client/client.ts';
import { HoldfastError } from '../../model/errors.ts';
import { readVmFiles } from '../create/vm-file.ts';
import type { VmSource } from '../images/import.ts';
import { describeError, printVmFailure, UsageError } from '../shell/failure.ts';
import type { Session } from '../shell/session.ts';
import { defined } from '../shell/settings.ts';
import { carryOut } from './carry-out.ts';
import { type GroupSource, readGroups } from './group-file.ts';
import { blamingGroup, type GroupStep, planGroupSteps } from './group-steps.ts';
import { groupPlanText, planText, summaryText } from './plan-text.ts';
import { planSteps, type Step } from './steps.ts';

export function applyCommand(session: Session): Command {
  return new Command('apply')
    .description('Create or update VMs and firewall groups from VM files')
    .requiredOption(
      '-f, --file <file...>',
      'VM files, directories of them, or - for standard input',
    )
    .option('--dry-run', 'check the files and show the changes, without making them')
    .option('--allow-degraded', 'as for `vm create`: create VMs even if hosts are down')
    .note(
      'VMs and groups are matched by name. If one definition is refused, nothing is changed. This never starts, stops or removes a VM, and never removes or overwrites a disk.',
    )
    .examples('holdfast apply -f vms/ --dry-run', 'holdfast apply -f db.yaml web.yaml')
    .action(async ({ file, dryRun = false, allowDegraded }) => {
      const { io, json, format } = session;
      const groupSources: GroupSource[] = [];
      const present = once(() => session.call('GET /v1/vms', { query: { catchUp: true } }));
      const sources = await readVmFiles(await withDirectoriesExpanded(file), {
        needsImages: false,
        mayExist: true,
        presentVm: async (name) => (await present()).find((vm) => vm.name === name),
        readGroups: readGroups.bind(null, groupSources),
        note: (text) => session.tell(`note: ${text}`),
      });
      const client = await session.client();
      const wanted = sources.map((source) => ({ ...source, ...defined({ allowDegraded }) }));
      const groups = await planGroupSteps(client, groupSources);
      const changing = groups.filter(({ action }) => action !== 'none');
      const planned = changing.map(({ group }) => group);
      const steps = await planSteps(client, wanted, planned, session).catch(blamingGroup(changing));
      if (!json) io.out(groupPlanText(io, groups) + planText(io, steps));
      const refused = steps.filter(hasErrors);
      for (const { plan, errors } of refused) {
        for (const error of errors) printVmFailure(io, plan.name, error, format);
      }
      if (refused.length > 0 || dryRun) {
        const isPossible = refused.length === 0;
        const changed =
          isPossible && (changing.length > 0 || steps.some(({ plan }) => plan.action !== 'none'));
        printResult(session, groups, steps, { changed, dryRun }, isPossible);
        if (refused.length > 0) throw refusal(refused);
        return;
      }
      await carryOut(session, changing, steps);
      const changed = json && (await hasChanged(client, changing, steps, wanted));
      printResult(session, groups, steps, { changed, dryRun }, true);
      const failed = [
        ...groups.filter(hasErrors).map(({ group }) => `firewall group ${group.name}`),
        ...steps.filter(hasErrors).map(({ plan }) => plan.name),
      ];
      if (failed.length === 0) return;
      throw new HoldfastError('conflict', `Applying failed for ${failed.join(', ')}.`, {
        hint: 'Run the command again when the cause is fixed; it does only what is left.',
      });
    });
}

const hasErrors = ({ errors }: Step | GroupStep): boolean => errors.length > 0;

/** A step that failed may have done a part of its work. A new plan then lacks that part. */
async function hasChanged(
  client: ApiClient,
  changing: readonly GroupStep[],
  steps: readonly Step[],
  wanted: readonly VmSource[],
): Promise<boolean> {
  if ([...changing, ...steps].some(({ result }) => result !== null)) return true;
  const groups = await planGroupSteps(client, changing).catch(() => null);
  if (groups === null || groups.some(({ action }) => action === 'none')) return true;
  const failed = steps.filter(hasErrors).map(({ plan }) => plan);
  if (failed.length === 0) return false;
  const sources = wanted.filter(({ name }) => failed.some((plan) => plan.name === name));
  const planned = groups.map(({ group }) => group);
  const again = await planSteps(client, sources, planned).catch(() => []);
  return failed.some(({ name, id, differences }) => {
    const now = again.find(({ plan }) => plan.name === name)?.plan;
    // Without a new plan nobody knows, and a change must not go unreported.
    if (now === undefined || now.id !== id) return true;
    return differences.some(({ key }) => !now.differences.some((left) => left.key === key));
  });
}

function printResult(
  session: Session,
  groups: readonly GroupStep[],
  steps: readonly Step[],
  { changed, dryRun }: { readonly changed: boolean; readonly dryRun: boolean },
  isPossible: boolean,
): void {
  const vms = steps.map(({ plan: { name, id, action, differences, notes }, result, errors }) => ({
    name,
    id: result?.id ?? id,
    action,
    differences,
    notes,
    applied: result !== null,
    errors: errors.map(describeError),
  }));
  const firewallGroups = groups.map(
    ({ group: { name, rules }, action, before, result, errors }) => ({
      name,
      id: (result ?? before)?.id ?? null,
      action,
      differences: action === 'update' ? [{ key: 'rules', from: before?.rules, to: rules }] : [],
      applied: result !== null,
      errors: errors.map(describeError),
    }),
  );
  session.print({ changed, dryRun, vms, firewallGroups }, () =>
    isPossible ? summaryText([...groups, ...vms], dryRun) : '',
  );
}

/** An image that cannot be imported is a mistake in a file; what the cluster refuses is not. */
function refusal(refused: readonly Step[]): Error {
  const text = `Nothing was changed, because ${namesOf(refused)} cannot be applied.`;
  const isUsage = refused.some(({ errors }) => errors.some((one) => one instanceof UsageError));
  return isUsage ? new UsageError(text, '') : new HoldfastError('conflict', text, { hint: '' });
}

const namesOf = (steps: readonly Step[]): string => steps.map(({ plan }) => plan.name).join(', ');

/** The files that `apply -f` reads: a directory stands for the YAML files directly in it. */
async function withDirectoriesExpanded(paths: readonly string[]): Promise<string[]> {
  return (await Promise.all(paths.map(filesAt))).flat();
}

async function filesAt(path: string): Promise<string[]> {
  const status = path === '-' ? null : await stat(path).catch(() => null); // the reader says why
  if (status?.isDirectory() !== true) return [path];
  // Hidden files are those of editors and of other tools.
  const names = (await readdir(path)).filter((name) => /^[^.].*\.ya?ml$/i.test(name));
  if (names.length === 0) throw new UsageError(`${path} contains no .yaml or .yml file.`, '');
  return names.sort().map((name) => join(path, name));
}
