// Warnings about Ceph storages. A pool that no host can use is told apart from hosts that cannot use a working pool.

import { action, advise } from '../../model/facts/action.ts';
import { hostSubject } from '../../model/facts/subject.ts';
import { remedyOf } from '../../model/storage/remedy.ts';
import { isNotProbed, problemText, type StorageProblem } from '../../model/storage-problem.ts';
import { type Warning, warning } from '../../model/warnings.ts';
import type { HostInfo } from '../replies.ts';

export function storageWarnings(hosts: readonly HostInfo[]): Warning[] {
  // What other hosts have reported last is out of date.
  const online = hosts.filter(({ state }) => state === 'master' || state === 'connectedToMaster');
  const names = new Set(online.flatMap((it) => Object.keys(it.capabilities?.storages ?? {})));
  return [...names].sort().flatMap((storage) => warningsOf(storage, online));
}

function warningsOf(storage: string, hosts: readonly HostInfo[]): Warning[] {
  const byText = new Map<string, { problem: StorageProblem; hosts: string[] }>();
  let isUsable = false;
  for (const { name, capabilities } of hosts) {
    const problem = capabilities?.storages?.[storage]?.problem;
    if (problem === null) isUsable = true;
    if (problem == null || isNotProbed(problem)) continue;
    const text = problemText(problem);
    byText.set(text, { problem, hosts: [...(byText.get(text)?.hosts ?? []), name] });
  }
  return [...byText].map(([text, { problem, hosts: names }]) => {
    const who = isUsable || byText.size > 1 ? `${names.join(', ')} cannot` : 'No host can';
    return warning(
      isUsable ? 'storage-unreachable' : 'storage-unavailable',
      `${who} use storage ${storage}: ${text}`,
      advise`${remedyOf(problem)}. ${action('GET /v1/storages/:storage', { storage })} shows what each host finds.`,
      { kind: 'storage', name: storage },
      ...names.map(hostSubject),
    );
  });
}
