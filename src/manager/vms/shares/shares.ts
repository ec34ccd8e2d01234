// The requests about file shares. Each is made of requests about the share's VM.

import { asHoldfastError, HoldfastError, isError, reworded } from '../../../model/errors.ts';
import { action, advise } from '../../../model/facts/action.ts';
import { type NamedPolicy, policyWords } from '../../../model/policy.ts';
import { allows } from '../../../model/settings/projects.ts';
import { fstabLine, shareCommand, shareDisks, shareFailureText } from '../../../model/vm/share.ts';
import { addressesOf, isDown } from '../../../model/vm/vm-words.ts';
import { collect, inSlices } from '../../../ports/slices.ts';
import type { Share, ShareChange, ShareRequest } from '../../../schema/vm/shares.ts';
import { sortedByName } from '../../name-order.ts';
import type { TaskControl } from '../../services/tasks/registry.ts';
import { outdatedAnswer } from '../../services/vm/fingerprint.ts';
import type { VmInfo } from '../../services/vm/info.ts';
import type { ManagerContext } from '../../shared-context.ts';
import type { createDiscardCheck } from '../bin/discard-check.ts';
import { checkDraft, requested } from '../definition/create.ts';
import type { GuestAgents } from '../guest-agent/guest-agents.ts';
import type { createVmRequests } from '../life-cycle/life-cycle.ts';
import type { RemovalRequest } from '../life-cycle/removal.ts';
import { assertAddressFree, shareVm } from './share-vm.ts';

type VmRequests = ReturnType<typeof createVmRequests> & {
  readonly checkDiscard: ReturnType<typeof createDiscardCheck>;
};

export function createShares(context: ManagerContext, vms: VmRequests, agents: GuestAgents) {
  const { clock, views } = context;

  async function show(nameOrId: string): Promise<Share> {
    return reported(context, await find(nameOrId));
  }

  async function find(nameOrId: string): Promise<VmInfo> {
    const vm = await vms.showVm(nameOrId);
    if (vm.spec.share) return vm;
    throw new HoldfastError('bad-request', `VM ${vm.name} is no file share`, {
      hint: advise`Run ${action('GET /v1/shares')} to see the shares.`,
    });
  }

  /** Refuses a mistake. Resolves with the request for the share's VM. */
  async function check(request: ShareRequest) {
    const wanted = shareVm(context, request);
    assertAddressFree(context, await checkDraft(context, requested(wanted)));
    return wanted;
  }

  /** The next check would do the same, but the user should learn whether it has worked. Null if it has. */
  async function tellGuest({ id, spec }: VmInfo): Promise<string | null> {
    const args = ['-c', shareCommand(spec.shareClients, spec.version)];
    try {
      const { exitCode } = await agents.exec(id, { program: '/bin/sh', args });
      return exitCode === 0 ? null : (shareFailureText(exitCode) ?? 'its check has failed');
    } catch (error) {
      return isError(error, 'not-running') ? null : asHoldfastError(error).message;
    }
  }

  return {
    show,

    async list(): Promise<Share[]> {
      const all = await inSlices(clock, collect(views.eachInfo()));
      const shares = sortedByName(all.filter(({ spec }) => spec.share));
      return Promise.all(shares.map((vm) => reported(context, vm)));
    },

    check,

    /** Resolves when the guest runs. */
    async create(request: ShareRequest, task: TaskControl): Promise<{ vm: string }> {
      const wanted = await check(request);
      const { id: vm, name, warning } = await vms.createVm(wanted, task);
      task.setVm({ vm, name });
      task.progress('Starting its VM');
      const started = await vms.startVm(vm, {}).catch(async (error: unknown) => {
        // The removal is refused if the guest runs after all.
        const fate = await vms.removeVm(vm).then(
          () => 'was not created, because its VM cannot be started',
          () => 'was created, but the start of its VM has failed',
        );
        throw reworded(error, (why) => `Share ${name} ${fate}: ${why}`, '');
      });
      const warnings = [warning, started.warning].filter(Boolean);
      if (warnings.length > 0) task.warn(warnings.join(' '));
      return { vm };
    },

    async changeClients(nameOrId: string, change: ShareChange): Promise<Share> {
      const { clients, addClients, removeClients } = change;
      const vm = await vms.changeVm((await find(nameOrId)).id, {
        ...(clients && { shareClients: clients }),
        ...(addClients && { addShareClients: addClients }),
        ...(removeClients && { removeShareClients: removeClients }),
      });
      const problem = vm.power === 'off' ? null : await tellGuest(vm);
      if (problem === null) return reported(context, vm);
      const warning = `Its guest has not confirmed the change, and may still serve the former clients until it is ready: ${problem}.`;
      return { ...(await reported(context, vm)), warning };
    },

    /** The VM and the disk that a resize grows. */
    async diskOf(nameOrId: string): Promise<[vm: string, disk: string]> {
      const { id, name, disk } = await show(nameOrId);
      if (disk !== null) return [id, disk];
      throw new HoldfastError('conflict', `Share ${name} has no disk for its files`);
    },

    async remove(nameOrId: string, how: RemovalRequest) {
      const { id, power, protection } = await find(nameOrId);
      const request = { change: 'remove-share', of: '', purge: how.purge === true } as const;
      const { fingerprint } = await vms.checkDiscard(id, request);
      if (how.fingerprint && how.fingerprint !== fingerprint) throw outdatedAnswer();
      if (power !== 'off' || protection.status === 'protected')
        await vms.stopVm(id, { force: false });
      return vms.discardVm(id, how);
    },
  };
}

function conditionOf(vm: VmInfo): Pick<Share, 'state' | 'problem'> {
  const { power, service, note, trouble } = vm;
  if (isDown(vm)) return { state: 'down', problem: note };
  if (trouble !== undefined) return { state: 'failing', problem: `its guest is ${trouble}` };
  if (vm.faults?.some(({ kind }) => kind === 'out-of-space'))
    return { state: 'failing', problem: 'its guest waits for space on a device' };
  if (power === 'off' || power === 'stopping') return { state: 'off', problem: note };
  if (power === 'starting') return { state: 'starting', problem: null };
  if (power === 'paused') return { state: 'down', problem: note ?? 'its guest is paused' };
  if (service === undefined) {
    const later = power === 'running' ? 'it is served from the next start of its VM' : note;
    return { state: 'unknown', problem: later };
  }
  const state = service.state === 'serving' ? 'ready' : service.state;
  return { state, problem: service.problem ?? null };
}

/** The members of a project learn the names of its own policies only. */
async function reported({ settings, policies }: ManagerContext, vm: VmInfo): Promise<Share> {
  const allowed = settings.get('project', vm.spec.project ?? '')?.policies ?? ['*'];
  const all = await policies.list();
  return shareOf(
    vm,
    all.filter(({ name, isDefault }) => allows(allowed, name, isDefault)),
  );
}

/** A file share as the API reports it. All of it follows from its VM. */
function shareOf(vm: VmInfo, policies: readonly NamedPolicy[]): Share {
  const { id, name, host, spec } = vm;
  const [disk] = shareDisks(spec.disks);
  // The guest agent may report other addresses before the one that was given.
  const [address = null] = [...addressesOf({ spec }), ...vm.addresses];
  return {
    id,
    name,
    ...(spec.project && { project: spec.project }),
    ...conditionOf(vm),
    host,
    address,
    fstab: address && fstabLine(name, address),
    disk: disk?.name ?? null,
    sizeBytes: disk && 'sizeBytes' in disk ? disk.sizeBytes : 0,
    storage:
      disk === undefined || 'path' in disk
        ? null
        : 'policy' in disk
          ? policyWords(disk.policy, policies)
          : disk.storage,
    clients: [...(spec.shareClients ?? [])],
  };
}
