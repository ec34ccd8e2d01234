// The task of `vm convert`. It runs on the host that is asked, so only that host needs the converter.

import { HoldfastError } from '../../../model/errors.ts';
import { action, advise } from '../../../model/facts/action.ts';
import { assertConvertible, assertStaticIp } from '../../../model/snapshots/guest-conversion.ts';
import type {
  GuestConversionRequest,
  GuestConversionResult,
} from '../../../schema/vm/guest-conversion.ts';
import type { ManagerContext } from '../../shared-context.ts';

export function createGuestConversions({ dispatcher, runner, peer }: ManagerContext) {
  const conversion = dispatcher.define<GuestConversionRequest, GuestConversionResult>({
    kind: 'vm.convert',
    message: 'manager.convertGuest',
    whileOff: 'here',
    endsWithDaemon: true,
    addsObjectsTo: ({ vm }) => vm,
    describe: ({ name }) => ({ title: `Convert VM ${name}` }),
    async check({ vm, name, spec }, { staticIp }, isRunning) {
      if (isRunning) {
        const hint = advise`Shut it down first: ${action('POST /v1/vms/:vm/stop', { vm: name })}.`;
        throw new HoldfastError('conflict', `VM ${name} cannot be converted while it runs`, {
          hint,
        });
      }
      const busy = runner.operations.busyWith(vm);
      if (busy?.kind === 'guestConversion')
        throw new HoldfastError('conflict', `VM ${name} is busy: ${busy.text}`, { hint: '' });
      assertConvertible(spec);
      assertStaticIp(name, spec.nics?.map((nic) => nic.name) ?? [], staticIp);
      await runner.snapshots.assertCanConvert();
    },
    work: ({ vm }, { staticIp = {} }, task) =>
      runner.snapshots.convertGuest(vm, staticIp, task.control, (step) => task.progress(step)),
  });
  return {
    start: (vm: string, user: string | null, request: GuestConversionRequest = {}) =>
      conversion.request(vm, user, () => request),
    /** Rejects if this host could convert no VM. */
    async check() {
      await runner.snapshots.assertCanConvert();
      return { host: peer.self };
    },
  };
}
