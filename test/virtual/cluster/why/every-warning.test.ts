// `why` includes every warning of the status about its subject.

import { expect, it } from 'vitest';
import { explainHost } from '../../../../src/manager/diagnosis/why/explain-host.ts';
import { finding } from '../../../../src/manager/diagnosis/why/finding.ts';
import { risksOf } from '../../../../src/manager/diagnosis/why/vm-risks.ts';
import { hostSubject, vmSubject } from '../../../../src/model/facts/subject.ts';
import { kindOf, warningCodes } from '../../../../src/model/monitoring/warning-kinds.ts';
import { warning } from '../../../../src/model/warnings.ts';
import { expectWarningsInWhy } from '../../../support/warnings-in-why.ts';
import { GiB, MiB, WhyCluster } from './fixture.ts';

/** These are about no single host or VM of this cluster. Any other code needs a reason in its row. */
const ofCluster =
  `ha-disarmed no-master cluster-shutdown address-down site-link-lost storage-nearly-full
  site-empty standby-missing ldap-bind-refused ca-key reserve-broken`.split(/\s+/);

it('finds each code of a warning in the answer about its subject', async () => {
  const cluster = await WhyCluster.started({ hosts: 1 });
  cluster.via = 1;
  await cluster.addVm('web', 1, { hosts: undefined, policy: 'single', protected: false });
  const [host] = cluster.at(1).hosts();
  const info = cluster.at(1).vm('web');
  const own = {
    by: host.name,
    master: host.name,
    ha: [host.name],
    storage: [host.name],
    events: {},
  };
  const survey = { own, all: [own], members: [host.name] };
  const ofHost = (warnings) =>
    explainHost({ survey, host, hosts: [host], report: own, lostLinks: [], faults: {}, warnings })
      .findings;
  const vmFacts = {
    survey,
    info,
    view: { ...info, unreadable: [] },
    place: null,
    objects: [],
    hosts: [],
    hostCount: { all: 1, full: 1 },
    outlook: null,
    exclusion: null,
  };
  const ofVm = (warnings) =>
    risksOf({ ...vmFacts, warnings }, finding('running', 'It runs')).map((risk) => risk.finding);

  const untold = warningCodes.filter((code) => {
    const about = (subject) => [warning(code, `It has ${code}`, 'Repair it.', subject)];
    const { host: hostReason, vm: vmReason } = kindOf(code);
    const found = [
      ...ofHost(about(hostSubject(host.name))),
      ...ofVm(about(vmSubject(info))),
    ].filter(({ text }) => text === `It has ${code}.`);
    expect(
      found.map(({ reason }) => reason),
      code,
    ).toEqual([hostReason ?? [], vmReason ?? []].flat());
    return found.length === 0;
  });
  expect(untold).toEqual(ofCluster);
});

it('words the faults of hosts, devices and VMs as the status does', async () => {
  const devices = [{ name: 'nvme', class: 'fast', diskBytes: GiB }] as const;
  const cluster = await WhyCluster.started({ hosts: 4, devices });
  await cluster.addVm('web', 1);
  await cluster.addVm('lone', 1, {
    hosts: ['host-1'],
    disks: [{ sizeBytes: MiB }],
    policy: 'single',
  });
  await cluster.wait(cluster.at().maintenance.set('host-4', { on: true }));
  cluster.machine('host-4').virtual.device('nvme').disk.isFailed = true;
  cluster.machine('host-3').crash();
  await cluster.run(30_000);
  expect(await expectWarningsInWhy(cluster)).toEqual(
    expect.arrayContaining([
      'host-maintenance',
      'host-down',
      'device-failed',
      'vm-degraded',
      'vm-not-redundant',
    ]),
  );
  const { warnings } = cluster.at(1).status();
  const { effect, advice } = warnings.find(({ code }) => code === 'device-failed');
  expect((await cluster.whyHost(4)).findings).toContainEqual(
    expect.objectContaining({ reason: 'device-failed', next: effect, actions: advice }),
  );
});

it('says on a removed host that it was removed, and nothing else', async () => {
  const cluster = await WhyCluster.started({ hosts: 3 });
  await cluster.addVm('web', 1);
  cluster.machine('host-3').crash();
  await cluster.run(10_000);
  await cluster.wait(cluster.at(1).removeHost('host-3', { force: true }));
  void cluster.machine('host-3').boot();
  await cluster.run(20_000);
  const status = await cluster.wait(cluster.at(3).health.status());
  expect(status).toMatchObject({
    warnings: [{ code: 'host-removed' }],
    problems: [{ severity: 'critical', title: 'host-3 was removed from the cluster' }],
  });
  expect(status.readiness).toBeUndefined();
  expect(await cluster.whyHost(3, 3)).toMatchObject({
    takesVms: 'no',
    findings: [{ reason: 'removed' }],
  });
  const refusal = { message: 'host-3 was removed from the cluster' };
  await expect(cluster.why('web', 3)).rejects.toMatchObject(refusal);
  await expect(cluster.whyHost(1, 3)).rejects.toMatchObject(refusal);
});
