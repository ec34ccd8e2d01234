// A VM's summary: why it is in its state, its charts, and its definition.

import { lazy } from 'preact-iso';
import { roundSize } from '../../../../src/model/quantities.ts';
import { capitalised, protectionWithReason } from '../../../../src/model/text/state-words.ts';
import { unreadableFix, unreadableText } from '../../../../src/model/text/unreadable-text.ts';
import { serviceWord } from '../../../../src/model/vm/service-checks.ts';
import type { VmExplanationReply } from '../../../../src/schema/monitoring/why.ts';
import type { MigrationReply } from '../../../../src/schema/vm/migration.ts';
import type { VmReply } from '../../../../src/schema/vm/vm.ts';
import { call, path } from '../../api/client.ts';
import { useResource } from '../../api/resource.ts';
import { isMember } from '../../api/session.ts';
import { badge } from '../../components/badge.tsx';
import { Button } from '../../components/button.tsx';
import { Card, Facts } from '../../components/card.tsx';
import { Progress } from '../../components/progress.tsx';
import { AdviceList, Loaded, Notice, Paragraph, Sentence } from '../../components/states.tsx';
import { ActiveTasks } from '../../components/task-state.tsx';
import { formatTime, plural } from '../../format.ts';
import { LastBackup, LastTested } from '../backups/backup-ages.tsx';
import { pendingText } from './change-report.ts';
import { rulesOf } from './form-values.ts';
import { isDrive } from './hardware/disk-values.ts';
import { firmwareText } from './hardware/machine-values.ts';
import { storageOf, Tags } from './vm-state.tsx';

const VmCharts = lazy(async () => (await import('../../charts/load-charts.tsx')).VmCharts);

function Why({ why }: { why: VmExplanationReply }) {
  const isGood = why.state === 'running' && why.findings.length <= 1;
  const isBad = !['off', 'starting', 'stopping', 'migrating', 'creating', 'removing'].includes(
    why.state,
  );
  const findings = why.findings.filter(
    (one) =>
      (one.text !== why.summary && one.reason !== 'running') ||
      one.details.length + one.actions.length > 0 ||
      one.next !== null,
  );
  return (
    <div class="stack">
      <Notice tone={isGood ? 'good' : isBad ? 'warning' : 'info'} title={why.summary}>
        {why.view.limitation}
      </Notice>
      {!isGood && findings.length > 0 && (
        <Card title="Why">
          <div class="stack">
            {findings.map(({ text, details, since, next, actions }) => (
              <div key={text} class="finding">
                <p>
                  {text !== why.summary && <strong>{text}</strong>}{' '}
                  {since !== null && <span class="muted">Since {formatTime(since)}.</span>}
                </p>
                {details.length > 0 && <Paragraph text={details.join(' ')} isMuted />}
                {next !== null && (
                  <p>
                    Next: <Sentence text={next} />
                  </p>
                )}
                <AdviceList actions={actions} />
              </div>
            ))}
          </div>
        </Card>
      )}
    </div>
  );
}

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

function diskText(disk: VmReply['spec']['disks'][number]): string {
  if ('path' in disk) return `${disk.path} (${disk.format})`;
  const size = roundSize(disk.sizeBytes);
  if ('scratch' in disk && disk.scratch) return `${size}, scratch`;
  if ('storage' in disk) return `${size} on ${disk.storage}`;
  return `${size}, tolerates ${plural(disk.policy.failuresToTolerate, 'host failure')}`;
}

export function VmSummary({ vm }: { vm: VmReply }) {
  const why = useResource('GET /v1/vms/:vm/why', { vm: vm.id, everyMs: 5000 });
  const { spec, host, protection } = vm;
  const rules = rulesOf(spec);
  return (
    <>
      <Loaded resource={why}>{(reply) => <Why why={reply} />}</Loaded>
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
              [
                'Host',
                host === null || isMember() ? (
                  (host ?? '–')
                ) : (
                  <a href={path`/hosts/${host}`}>{host}</a>
                ),
              ],
              [
                'HA',
                'reason' in protection
                  ? capitalised(protectionWithReason(protection))
                  : (protection.error ?? 'Will restart it after a failure'),
              ],
              spec.tags !== undefined && ['Tags', <Tags vm={vm} />],
              ['Restart priority', spec.priority],
              rules.after !== '' && ['Restarts after', rules.after],
              rules.separate !== '' && ['Anti-affinity', rules.separate],
              rules.together !== '' && ['Together group', rules.together],
              rules.hosts !== '' && [
                rules.hostsRequired ? 'Required hosts' : 'Preferred hosts',
                rules.hosts,
              ],
              [
                'Storage',
                <>
                  {badge(storageOf(vm))} {vm.redundancy.text}
                </>,
              ],
              vm.unreadable !== undefined && [
                'Lost data',
                `${capitalised(unreadableText(vm.unreadable))}. ${unreadableFix}`,
              ],
              ['Backup', <LastBackup vm={vm} />],
              ['Tested backup', <LastTested vm={vm} />],
              vm.service !== undefined && ['Service', capitalised(serviceWord(vm.service))],
              spec.checks !== undefined && ['Service checks', spec.checks.join(', ')],
              ['Guest heartbeat', vm.ready ? 'Received' : 'None'],
              vm.addresses.length > 0 && ['Addresses', vm.addresses.join(', ')],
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
              ['Firmware', `${firmwareText(spec)}${spec.tpm ? ', TPM 2.0' : ''}`],
              ...spec.disks.filter(isDrive).map((disk) => [disk.name, diskText(disk)] as const),
              ...(spec.nics ?? []).map(
                (nic) =>
                  [
                    nic.name,
                    `${nic.bridge ?? 'user network'}${nic.vlan ? `, VLAN ${nic.vlan}` : ''}, ${nic.mac}`,
                  ] as const,
              ),
              ['Id', <span class="mono">{vm.id}</span>],
            ]}
          />
        </Card>
      </div>
    </>
  );
}
