// What every HA module does for the master that it follows. It answers which VMs its host can reach, starts the VMs
// that it is told to start, and acts in the master's place on objects that the master's host can not reach. Orders from
// anybody else are refused, so that a master that stood still and was replaced finds out before it does anything.

import { asHoldfastError, HoldfastError } from '../../model/errors.ts';
import type { HostKind } from '../../model/host.ts';
import type { Epoch, HostId, VmId } from '../../model/ids.ts';
import type { JsonValue } from '../../model/json.ts';
import type { ProofOfDeath } from '../../model/restart.ts';
import type { Peer, Reply } from '../../peer/peer.ts';
import type { Log } from '../../ports/log.ts';
import type { VmRunner } from '../../runner/api.ts';
import type { Storage } from '../../storage/api/storage.ts';
import type {
  AttemptsOrder,
  EndOrder,
  LockQuestion,
  OutlookQuestion,
  ReachQuestion,
  SetOrder,
  StartAnswer,
  StartOrder,
} from '../messages.ts';
import type { VmAccess } from '../view/vm-access.ts';
import type { Outlook } from './reachability-report.ts';

export function answerMaster(options: {
  readonly self: HostId;
  readonly kind: HostKind;
  readonly peer: Peer;
  readonly storage: Storage;
  readonly own: VmAccess;
  readonly outlook: Outlook;
  readonly runner: VmRunner;
  readonly log: Log;
  /** The master that this host follows; null if there is none, or if this module is stopped or stood still just now. */
  readonly master: () => HostId | null;
}): void {
  const { self, kind, peer, storage, own, runner, log } = options;

  peer.on('ha.canReach', (_from, body, _payload, reply) => {
    const { vms } = body as unknown as ReachQuestion;
    // Without a store, this host can not open the objects that it reaches, so it is of no use here.
    const access = storage.hasStore() ? storage.accessibility(vms) : new Map();
    reply.ok({ vms: vms.filter((vm) => access.get(vm)?.accessible === true) });
  });

  peer.on('ha.outlook', (from, body, _payload, reply) => {
    if (!isOfMaster(from, reply)) return;
    reply.ok(
      options.outlook.answer(from, body as unknown as OutlookQuestion) as unknown as JsonValue,
    );
  });

  byOrder('ha.lockStatus', async (body) => {
    const { vm } = body as unknown as LockQuestion;
    return { ...(await own.lockStatus(vm)) };
  });

  byOrder('ha.setProtection', async (body) => {
    const { vm, state } = body as unknown as SetOrder;
    await own.protect(vm, state);
    return null;
  });

  byOrder('ha.saveAttempts', async (body) => {
    const { vm, attempts } = body as unknown as AttemptsOrder;
    await own.saveAttempts(vm, attempts);
    return null;
  });

  byOrder('ha.endHung', async (body) => {
    const { vm, epoch } = body as unknown as EndOrder;
    await runner.endHung(vm, epoch);
    return null;
  });

  peer.on('ha.start', (from, body, _payload, reply) => {
    const { vm, proof } = body as unknown as StartOrder;
    if (!isOfMaster(from, reply)) return;
    if (kind === 'witness') {
      reply.fail(new HoldfastError('no-capacity', `${self} is a witness and runs no VMs`));
      return;
    }
    log.debug(`starting ${storage.vm(vm)?.name ?? vm} for ${from}`, { vm });
    start(vm, proof).then(
      (epoch) => {
        const answer: StartAnswer = { epoch };
        reply.ok({ ...answer });
      },
      (error: unknown) => reply.fail(asHoldfastError(error, 'guest-failed')),
    );
  });

  /** Registers a request that is carried out for the master alone. */
  function byOrder(type: string, act: (body: JsonValue) => Promise<JsonValue>): void {
    peer.on(type, (from, body, _payload, reply) => {
      if (!isOfMaster(from, reply)) return;
      act(body).then(
        (answer) => reply.ok(answer),
        (error: unknown) => reply.fail(asHoldfastError(error)),
      );
    });
  }

  function isOfMaster(from: HostId, reply: Reply): boolean {
    const master = options.master();
    if (master === from) return true;
    const text = `${self} follows ${master ?? 'no master'} and takes no order of ${from}`;
    reply.fail(new HoldfastError('no-master', text));
    return false;
  }

  async function start(vm: VmId, proof: ProofOfDeath): Promise<Epoch> {
    return runner.start(vm, { byHa: true, proof }); // async, so that a throw becomes a refusal as well
  }
}
