// The agent's request handlers. An agent tells the master which VMs its host can reach, starts and kills VMs at the
// master's request, and acts as its proxy for objects that the master's host cannot reach. It refuses requests from any
// other host, so that a master that stalled and was replaced finds out before it does anything.

import { asHoldfastError, HoldfastError } from '../../model/errors.ts';
import type { HostId, VmId } from '../../model/ids.ts';
import type { TypedPeer, TypedReply } from '../../peer/typed-peer.ts';
import { markOff } from '../../storage/api/path-writer-lists.ts';
import type { VmView } from '../../storage/api/storage.ts';
import type { HaContext } from '../context.ts';
import type { HaMessages } from '../messages.ts';
import type { VmAccess } from '../view/vm-access.ts';
import type { ReachabilityReport } from './reachability-report.ts';

interface AgentOptions extends Pick<HaContext, 'storage' | 'runner' | 'clock' | 'log'> {
  readonly peer: TypedPeer<HaMessages>;
  readonly own: VmAccess;
  readonly reachability: ReachabilityReport;
  /** The hard rule that keeps a VM off this host. A user may have started a rival here that the master has not seen. */
  readonly ruleRefusal: (vm: VmId) => string | null;
  /** The master that this host follows; null if there is none, or if this module is stopped or has just stalled. */
  readonly master: () => HostId | null;
}

export function serveMasterRequests(options: AgentOptions): void {
  const { peer, storage, own, reachability, runner, log } = options;

  peer.on('ha.canReach', (_from, { vms }, _payload, reply) => {
    // Without a store, this host cannot open the objects that it reaches.
    const access = storage.hasStore() ? storage.accessibility(vms) : new Map();
    // A quarantined host must not be sent the VMs that it is giving up.
    const here = storage.linkHealth().quarantine === null ? [] : runner.running();
    const isOffered = (vm: VmId) => here.some((one) => one.vm === vm);
    reply.ok({ vms: vms.filter((vm) => access.get(vm)?.accessible === true && !isOffered(vm)) });
  });

  peer.on('ha.outlook', (from, question, _payload, reply) => {
    if (admits(from, reply)) reply.ok(reachability.answer(from, question));
  });

  forMaster('ha.start', async ({ vm, proof, isAfterOutage = false, reservations }, from) => {
    log.debug(`starting ${storage.vm(vm)?.name ?? vm} for ${from}`, { vm });
    const refusal = options.ruleRefusal(vm);
    if (refusal !== null) throw new HoldfastError('no-capacity', refusal);
    return { epoch: await runner.start(vm, { byHa: true, proof, isAfterOutage, reservations }) };
  });

  peer.on('ha.standby', (from, { vm, forMs, isFar }) => {
    if (options.master() !== from) return;
    if (isFar === true) storage.prepareTakeover(vm);
    if (forMs > 0) runner.prestartedGuests?.prepare(vm, forMs);
    else void runner.prestartedGuests?.discard(vm);
  });

  forMaster('ha.writers', async ({ vm }) => {
    const obstacle = (await runner.writerObstacle?.(viewOf(options, vm))) ?? null;
    if (obstacle === null) assertReached(options, vm);
    return obstacle;
  });

  forMaster('ha.writerOff', async (listed) => {
    await markOff(options, listed);
    return null;
  });

  forMaster('ha.checkStart', async ({ vm }) => {
    assertReached(options, vm);
    await runner.assertResources(viewOf(options, vm));
    return null;
  });

  forMaster('ha.endHung', async ({ vm, epoch }) => {
    await runner.killHung(vm, epoch);
    return null;
  });

  forMaster('ha.lockStatus', async ({ vm }) => await own.lockStatus(vm));

  forMaster('ha.setProtection', async ({ vm, state }) => {
    await own.protect(vm, state);
    return null;
  });

  forMaster('ha.saveAttempts', async ({ vm, attempts }) => {
    await own.saveAttempts(vm, attempts);
    return null;
  });

  /** Registers a request that only the master may make. */
  function forMaster<Name extends keyof HaMessages>(
    type: Name,
    act: (
      request: HaMessages[Name]['request'],
      from: HostId,
    ) => Promise<HaMessages[Name]['response']>,
  ): void {
    peer.on(type, (from, request, _payload, reply) => {
      if (!admits(from, reply)) return;
      act(request, from).then(
        (response) => reply.ok(response),
        (error: unknown) => reply.fail(asHoldfastError(error)),
      );
    });
  }

  /** Fails the request unless it comes from the master. */
  function admits(from: HostId, reply: Pick<TypedReply<never>, 'fail'>): boolean {
    const master = options.master();
    if (master === from) return true;
    const text = `${peer.self} follows ${master ?? 'no master'} and refuses requests from ${from}`;
    reply.fail(new HoldfastError('no-master', text));
    return false;
  }
}

function viewOf({ storage }: AgentOptions, vm: VmId): VmView {
  const view = storage.vm(vm);
  if (view === null) throw new HoldfastError('unknown-vm', `VM ${vm} is not known on this host`);
  return view;
}

/** Otherwise this host cannot start the VM, and its directory may lack a writer. */
function assertReached(options: AgentOptions, vm: VmId): void {
  const { accessible } = viewOf(options, vm);
  if (!accessible.accessible) throw new HoldfastError('inaccessible', accessible.text);
}
