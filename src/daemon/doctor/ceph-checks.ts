// Checks that a host has what disks on Ceph need, and that its daemon can use each Ceph storage. A cluster without such
// a storage needs none of it.

import { devNull } from 'node:os';
import { qemuFeatures } from '../../qemu/qemu-features.ts';
import type { ListedStorage } from '../../schema/storage/ceph.ts';
import { isInstalled } from '../artifacts/prerequisites.ts';
import { type Finding, findingsOf, installFix, type Subject } from './finding.ts';

export async function checkCeph({ config, status, storages = [] }: Subject): Promise<Finding[]> {
  const { ok, skipped, failed } = findingsOf('ceph');
  const own = storages.filter(({ type }) => type === 'ceph');
  if (own.length === 0) return [skipped('No Ceph storage is known')];
  const findings: Finding[] = [];
  if (!isInstalled('librbd.so.1')) {
    findings.push(failed('librbd is not installed', installFix('librbd.so.1'), 'no-librbd'));
  }
  if (config?.kind === 'full' && config.hypervisor.driver === 'qemu') {
    const { hasRbdDriver } = await qemuFeatures('qemu-system-x86_64', 'tcg', devNull);
    if (!hasRbdDriver)
      findings.push(failed('QEMU has no rbd driver', installFix('block-rbd.so'), 'no-rbd-driver'));
  }
  const access = ({ name, pool, hosts }: ListedStorage): Finding => {
    const here = hosts?.find(({ host }) => host === status?.answeredBy);
    if (here?.state === 'ok') return ok(`Storage ${name}: pool ${pool} answers`);
    if (here?.state !== 'failed') return skipped(`Storage ${name}: this host has not probed it`);
    const fix = `Run \`holdfast storage show ${name}\` to compare with the other hosts, and \`ceph health detail\`.`;
    return failed(`Storage ${name}: ${here.problem}`, fix, 'ceph-unusable');
  };
  return [...findings, ...own.map(access)];
}
