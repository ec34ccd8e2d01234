// One round of a VM's service checks, one after the other.

import { isCommandCheck, parseCheck } from '../../model/vm/service-checks.ts';
import type { VmSpec } from '../../model/vm/vm.ts';
import type { CheckOutcome, GuestChecker } from '../../ports/hypervisor/service-checks.ts';

/** Returns the worst outcome, and never rejects. `reported` are the addresses that the guest agent reports. */
export async function runChecks(
  checker: GuestChecker | undefined,
  { checks = [], nics = [], cloudInit, os }: VmSpec,
  reported: readonly string[],
): Promise<CheckOutcome> {
  const assigned = Object.values(cloudInit?.ip ?? {}).flatMap((ip) =>
    ip === 'dhcp' ? [] : ip.address.split('/', 1),
  );
  const guest = { nics, addresses: [...assigned, ...reported], isWindows: os === 'windows' };
  let worst: CheckOutcome = { kind: 'passed' };
  for (const [index, text] of checks.entries()) {
    const check = parseCheck(text);
    const outcome: CheckOutcome =
      typeof check === 'string' || checker === undefined
        ? { kind: 'impossible', why: 'this host does not support it' }
        : await checker
            .run(check, guest)
            .catch((error: Error) => ({ kind: 'unknown', why: error.message }) as const);
    if (outcome.kind === 'passed') continue;
    // A command or a query may hold a password, and every user reads the result.
    const name = isCommandCheck(text) ? `check ${index + 1} (exec)` : text.replace(/\?.*/, '');
    const named = { ...outcome, why: `${name}: ${outcome.why}` };
    if (outcome.kind === 'failed') return named;
    if (worst.kind !== 'unknown') worst = named;
  }
  return worst;
}
