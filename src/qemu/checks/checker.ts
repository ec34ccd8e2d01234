// Chooses the way by which a service check reaches a QEMU guest.

import { isBridged } from '../../model/vm/nic.ts';
import type { Clock } from '../../ports/clock.ts';
import type { GuestAgent } from '../../ports/hypervisor/guest-agent.ts';
import type { GuestChecker } from '../../ports/hypervisor/service-checks.ts';
import type { QmpClient } from '../qmp/qmp.ts';
import { BridgedChecks } from './bridged.ts';
import { CommandChecks } from './command.ts';
import { outcomeOfError } from './connection.ts';
import { checkForwarded } from './forwarded.ts';

export function createChecker(clock: Clock, agent: GuestAgent, qmp: () => QmpClient): GuestChecker {
  const commands = new CommandChecks(clock, agent);
  const bridged = new BridgedChecks(clock);
  return {
    async run(check, { nics, addresses, isWindows }) {
      if (check.kind === 'exec') return commands.run(check.command, isWindows);
      const forward = nics
        .flatMap((nic) => (isBridged(nic) ? [] : (nic.forwards ?? [])))
        .find(({ protocol, guestPort }) => protocol === 'tcp' && guestPort === check.port);
      if (forward !== undefined && check.address === null) {
        return checkForwarded(check, forward, qmp()).catch(outcomeOfError);
      }
      if (nics.some(isBridged)) return bridged.run(check, nics.filter(isBridged), addresses);
      const rest = check.address === null ? `, and no forward to port ${check.port}` : '';
      return { kind: 'impossible', why: `the VM has no bridged card${rest}` };
    },
  };
}
