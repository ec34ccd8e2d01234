// Explanations for the tests of the command line. The VM's texts contain control characters, as a guest's might.

import type { Explainer } from '../../../src/manager/why/api.ts';
import { finding, run } from '../../../src/manager/why/finding.ts';
import { HoldfastError } from '../../../src/model/errors.ts';
import { hostId, type VmId } from '../../../src/model/ids.ts';

const at = Date.UTC(2026, 0, 31, 12);
const [h1, h2] = [hostId('h1'), hostId('h2')];
const view = {
  answeredBy: h1,
  master: h1,
  missingOnHa: [h2],
  missingOnStorage: [h2],
  limitation: 'h1 sees only a part of the cluster: it reaches h2 on neither network.',
};

export function fakeWhy(): Explainer {
  return {
    async vm(name) {
      if (name !== 'web') throw new HoldfastError('unknown-vm', `There is no VM ${name}`);
      const main = finding('retry', 'VM web is down: \u001b[2Jit\nfailed', {
        since: at - 300_000,
        next: 'HA tries again in 8 s.',
        actions: [run('Give up its restart', 'vm stop web')],
      });
      return {
        id: 'vm-1' as VmId,
        name,
        state: 'waiting',
        host: null,
        wouldStartOn: null,
        protection: { status: 'protected' },
        summary: main.text,
        reason: main.reason,
        findings: [main],
        view,
        at,
      };
    },
    async networks() {
      const network = { partitions: [[h1]], brokenLinks: [], unknown: [h2] };
      const hosts = [
        { name: h1, isWitness: false, hasAnswered: true, master: h1 },
        { name: h2, isWitness: false, hasAnswered: false, master: null },
      ];
      return { hosts, ha: network, storage: network, view };
    },
    async host(name) {
      const main = finding('down', `${name} is down`);
      const contacts = { seenBy: [], notSeenBy: [h1] };
      return {
        name: hostId(name),
        state: 'hostDown',
        takesVms: 'no',
        takesData: 'no',
        haNetwork: contacts,
        storageNetwork: contacts,
        summary: main.text,
        reason: main.reason,
        findings: [main],
        view,
        at,
      };
    },
  };
}
