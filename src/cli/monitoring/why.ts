// `holdfast vm why` and `holdfast host why`.

import type { Command } from '@commander-js/extra-typings';
import type { Session } from '../shell/session.ts';
import { hostCommand, vmCommand } from '../shell/subjects.ts';
import { showReply } from '../shell/watch.ts';
import { hostExplanationText, vmExplanationText } from '../tables/explanation.ts';

const detailsHelp = 'also show the evidence, such as voters, replicas and what each host sees';

export function addVmWhy(vm: Command, session: Session): void {
  vmCommand(vm, 'why')
    .description('Explain why a VM is or is not running, and what you can do')
    .option('--details', detailsHelp)
    .examples('holdfast vm why web', 'holdfast vm why web --details')
    .action((name, { details = false }) =>
      showReply(
        session,
        { text: (io, it) => vmExplanationText(io, it, details) },
        'GET /v1/vms/:vm/why',
        { vm: name },
      ),
    );
}

export function addHostWhy(host: Command, session: Session): void {
  hostCommand(host, 'why')
    .description('Explain whether a host takes VMs and data, and what you can do')
    .option('--details', detailsHelp)
    .examples('holdfast host why h2')
    .action((name, { details = false }) =>
      showReply(
        session,
        { text: (io, it) => hostExplanationText(io, it, details) },
        'GET /v1/hosts/:host/why',
        { host: name },
      ),
    );
}
