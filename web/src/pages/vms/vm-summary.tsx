// A VM's summary: the first questions, why it is in its state, its charts, and its definition.

import { lazy } from 'preact-iso';
import { type NamedPolicy, policyWords } from '../../../../src/model/policy.ts';
import { roundSize } from '../../../../src/model/quantities.ts';
import { capitalised } from '../../../../src/model/text/state-words.ts';
import { unreadableFix, unreadableText } from '../../../../src/model/text/unreadable-text.ts';
import { vlanTexts } from '../../../../src/model/vm/nic.ts';
import { serviceWord } from '../../../../src/model/vm/service-checks.ts';
import type { MigrationReply } from '../../../../src/schema/vm/migration.ts';
import type { VmReply } from '../../../../src/schema/vm/vm.ts';
import { call } from '../../api/client.ts';
import { once, useResource } from '../../api/resource.ts';
import { Button } from '../../components/button.tsx';
import { Card, Facts } from '../../components/card.tsx';
import { Progress } from '../../components/progress.tsx';
import { Loaded } from '../../components/states.tsx';
import { ActiveTasks } from '../../components/task-state.tsx';
import { LastTested } from '../backups/backup-ages.tsx';
import { pendingText } from './change-report.ts';
import { rulesOf } from './form-values.ts';
import { isDrive } from './hardware/disk-values.ts';
import { firmwareText } from './hardware/machine-values.ts';
import { VmGlance } from './vm-glance.tsx';
import { Tags } from './vm-state.tsx';
import { WhyFindings, WhySummary } from './vm-why.tsx';

const VmCharts = lazy(async () => (await import('../../charts/load-charts.tsx')).VmCharts);

function Migration({
  migration: { vm, from, to, phase, progress, waitReason },
}: {
  migration: MigrationReply;
}) {
  const cancel = () => call('POST /v1/vms/:vm/migrate/cancel', { vm });
  return (
    <Card
      title={`Migrating from ${from} to ${to}`}
      actions={
        <Button needs="POST /v1/vms/:vm/migrate/cancel" onClick={cancel}>
          Cancel migration
        </Button>
      }
    >
      <Progress
        label="Migration"
        fraction={progress && 1 - progress.remainingBytes / progress.totalBytes}
        text={
          progress
            ? `${roundSize(progress.remainingBytes)} left, at ${roundSize(progress.bytesPerSecond)}/s`
            : waitReason
              ? `waiting: ${waitReason}`
              : phase
        }
      />
    </Card>
  );
}

function diskText(
  disk: VmReply['spec']['disks'][number],
  policies?: readonly NamedPolicy[],
): string {
  if ('path' in disk) return `${disk.path} (${disk.format})`;
  const size = roundSize(disk.sizeBytes);
  if ('scratch' in disk && disk.scratch) return `${size}, scratch`;
  if ('storage' in disk) return `${size} on ${disk.storage}${disk.linkDepth ? ', linked' : ''}`;
  return `${size}, ${policyWords(disk.policy, policies)}`;
}

function cardText(nic: NonNullable<VmReply['spec']['nics']>[number]): string {
  const { bridge = 'user network', mac, filter, firewall } = nic;
  const filterText = filter && `${filter.toUpperCase()} filter`;
  const network = nic.privateNetwork ? `private network ${nic.privateNetwork}` : bridge;
  const parts = [network, ...vlanTexts(nic), mac, filterText, firewall && 'firewall'];
  return parts.filter(Boolean).join(', ');
}

export function VmSummary({ vm }: { vm: VmReply }) {
  const policies = useResource('GET /v1/policies', once).data;
  const why = useResource('GET /v1/vms/:vm/why', { vm: vm.id, everyMs: 5000 });
  const { spec } = vm;
  const rules = rulesOf(spec);
  return (
    <>
      {why.data && <WhySummary vm={vm} why={why.data} />}
      <VmGlance vm={vm} />
      <Loaded resource={why}>{(reply) => <WhyFindings why={reply} />}</Loaded>
      {vm.migration && <Migration migration={vm.migration} />}
      <ActiveTasks
        vm={vm.id}
        shows={({ kind }) => /^vm\.(clone|suspend|resume)$|^backup\.create$/.test(kind)}
      />
      {spec.description !== undefined && (
        <Card title="Description">
          <p class="prewrap">{spec.description}</p>
        </Card>
      )}
      {!spec.template && <VmCharts vm={vm.id} isOff={vm.power === 'off'} />}
      <div class="grid">
        <Card title="Status">
          <Facts
            items={[
              spec.project !== undefined && ['Project', spec.project],
              ['HA', spec.protected ? 'Enabled' : 'Disabled'],
              spec.tags !== undefined && ['Tags', <Tags vm={vm} />],
              ['Restart priority', spec.priority],
              rules.after !== '' && ['Restarts after', rules.after],
              rules.separate !== '' && [
                'Anti-affinity',
                `${rules.separate}${rules.bySite ? ', by site' : ''}`,
              ],
              rules.together !== '' && ['Together group', rules.together],
              rules.hosts !== '' && [
                rules.hostsRequired ? 'Required hosts' : 'Preferred hosts',
                rules.hosts,
              ],
              rules.sites !== '' && [
                rules.hostsRequired ? 'Required sites' : 'Preferred sites',
                rules.sites,
              ],
              vm.redundancy.text !== null && ['Redundancy', vm.redundancy.text],
              vm.unreadable !== undefined && [
                'Lost data',
                `${capitalised(unreadableText(vm.unreadable))}. ${unreadableFix}`,
              ],
              ['Tested backup', <LastTested vm={vm} />],
              vm.service !== undefined && ['Service', capitalised(serviceWord(vm.service))],
              spec.checks !== undefined && ['Service checks', spec.checks.join(', ')],
              ['Guest heartbeat', vm.ready ? 'Received' : 'None'],
              vm.pending.length > 0 && ['At the next start', `Changes to ${pendingText(vm)}`],
            ]}
          />
        </Card>
        <Card title="Hardware">
          <Facts
            items={[
              ['vCPUs', spec.cpus],
              ['Memory', roundSize(spec.memoryBytes)],
              ['Boot', spec.boot],
              !!vm.qemuVersion && ['QEMU', vm.qemuVersion],
              ['Firmware', `${firmwareText(spec)}${spec.tpm ? ', TPM 2.0' : ''}`],
              ...spec.disks
                .filter(isDrive)
                .map((disk) => [disk.name, diskText(disk, policies)] as const),
              ...(spec.nics ?? []).map((nic) => [nic.name, cardText(nic)] as const),
              ['Id', <span class="mono">{vm.id}</span>],
            ]}
          />
        </Card>
      </div>
    </>
  );
}
