// Warnings about fence agents that would not switch their hosts off.

import { action, advise } from '../../../model/facts/action.ts';
import { hostSubject } from '../../../model/facts/subject.ts';
import { isLasting } from '../../../model/ha/fence-agent.ts';
import { type Warning, warning } from '../../../model/warnings.ts';
import type { HostContext } from '../../context/host.ts';
import type { HostInfo } from '../../replies.ts';

export function fenceAgentWarnings(
  { fenceAgents }: Pick<HostContext, 'fenceAgents'>,
  hosts: readonly HostInfo[],
): Warning[] {
  return hosts.flatMap(({ name: host }) => {
    const problem = fenceAgents.problemOf(host);
    if (problem === null) return [];
    const effect = `If ${host} falls silent, the VMs that need the agent wait for an admin`;
    const test = action('POST /v1/hosts/:host/fence-agent/test', { host });
    const set = action('PUT /v1/hosts/:host/fence-agent', { host });
    const fault = fenceAgents.faultOf(host);
    const fix =
      fault && isLasting(fault)
        ? advise`Correct that, and then set the agent again: ${set}.`
        : advise`Correct that, and then run ${test}.`;
    return warning('fence-agent-failing', [problem, effect], fix, hostSubject(host));
  });
}
