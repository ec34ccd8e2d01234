// One VM, with its tabs. The consoles and the hardware load only when they are opened.

import { useEffect } from 'preact/hooks';
import { imagePrefix } from '../../../../src/model/images/image.ts';
import { graceLeftText } from '../../../../src/model/text/silent-daemon-text.ts';
import { badge } from '../../components/badge.tsx';
import { LiveRestoreCard } from './live-restore.tsx';
import './vms.css';
import { Lock, SearchX } from 'lucide-preact';
import { ErrorBoundary, lazy, useLocation, useRoute } from 'preact-iso';
import type { VmDetailReply } from '../../../../src/schema/vm/vm.ts';
import { path } from '../../api/client.ts';
import { useResource } from '../../api/resource.ts';
import { isMember, type Need, refusal, shownVm } from '../../api/session.ts';
import { Page, Tabs } from '../../components/page.tsx';
import { EmptyCard, Loaded } from '../../components/states.tsx';
import { VmTimeline } from '../../timeline/vm-timeline.tsx';
import { RemovalLock } from './removal-lock.tsx';
import { VmActions } from './vm-actions.tsx';
import { safetyOf, stateOf } from './vm-state.tsx';
import { VmSummary } from './vm-summary.tsx';

const SerialConsole = lazy(
  async () => (await import('../../console/serial-console.tsx')).SerialConsole,
);
const Screen = lazy(async () => (await import('../../console/screen.tsx')).Screen);

const HardwareTab = lazy(async () => (await import('./hardware/hardware-tab.tsx')).HardwareTab);
const SnapshotsTab = lazy(async () => (await import('./snapshots/snapshots-tab.tsx')).SnapshotsTab);
const BackupsTab = lazy(async () => (await import('../backups/backups-page.tsx')).BackupsTab);
const AgentTab = lazy(async () => (await import('./agent/agent-tab.tsx')).AgentTab);

const tabs = {
  '': 'Summary',
  hardware: 'Hardware',
  snapshots: 'Snapshots',
  backups: 'Backups',
  console: 'Console',
  screen: 'Screen',
  agent: 'Agent',
  timeline: 'Timeline',
};

const tabNeeds: Readonly<Record<string, Need>> = {
  console: 'GET /v1/vms/:vm/console',
  screen: 'GET /v1/vms/:vm/console',
  agent: 'POST /v1/vms/:vm/agent/exec',
};

const parent = { label: 'VMs', href: '/vms' };

/** Old events, tasks and bookmarks lead here. */
function UnknownVm({ name }: { name: string }) {
  const { route } = useLocation();
  // Events and objects name an image of the library in place of a VM.
  useEffect(() => {
    if (name.startsWith(imagePrefix)) route('/images', true);
  }, [name]);
  return (
    <Page title={name} parent={parent}>
      <EmptyCard
        icon={SearchX}
        title={`There is no VM ${name}${isMember() ? ' in your projects' : ''}`}
      >
        <p>
          If it was removed, it may be in the <a href="/recycle-bin">recycle bin</a> or have{' '}
          <a href="/backups">backups</a>.
        </p>
      </EmptyCard>
    </Page>
  );
}

function Tab({ vm, tab }: { vm: VmDetailReply; tab: string }) {
  if (tab === 'hardware') return <HardwareTab key={vm.id} vm={vm} />;
  if (tab === 'snapshots') return <SnapshotsTab key={vm.id} vm={vm} />;
  if (tab === 'backups') return <BackupsTab key={vm.id} vm={vm} />;
  if (tab === 'agent') return <AgentTab key={vm.id} vm={vm.id} />;
  if (tab === 'timeline') return <VmTimeline vm={vm.id} />;
  if (tab !== 'console' && tab !== 'screen') return <VmSummary vm={vm} />;
  const reason = refusal('GET /v1/vms/:vm/console');
  if (reason === null) return tab === 'console' ? <SerialConsole vm={vm.id} /> : <Screen vm={vm} />;
  return (
    <EmptyCard icon={Lock} title="You cannot use this console">
      {reason}
    </EmptyCard>
  );
}

export function VmPage() {
  const { vm: name = '', tab = '' } = useRoute().params;
  const resource = useResource('GET /v1/vms/:vm', { vm: name, everyMs: 3000 });
  const vm = resource.data;
  const project = vm?.spec.project;
  useEffect(() => {
    shownVm.value = { project };
    return () => {
      shownVm.value = null;
    };
  }, [project]);
  if (resource.error?.code === 'unknown-vm' || name.startsWith(imagePrefix))
    return <UnknownVm name={name} />;
  return (
    <Page
      title={vm?.name ?? name}
      parent={parent}
      badges={
        vm && (
          <>
            <RemovalLock vm={vm} />
            {vm.spec.share && <a href={path`/shares/${vm.name}`}>File share</a>}
            {badge(stateOf(vm))}
            {vm.grace && badge([graceLeftText(vm.grace), 'warning'])}
            {badge(safetyOf(vm))}
          </>
        )
      }
      actions={vm && <VmActions key={vm.id} vm={vm} />}
    >
      {vm?.liveRestore && <LiveRestoreCard vm={vm} restore={vm.liveRestore} />}
      <Tabs
        label="VM"
        tabs={Object.entries(tabs).map(([key, label]) => ({
          label,
          href: key === '' ? path`/vms/${name}` : path`/vms/${name}/${key}`,
          isCurrent: key === tab,
          needs: tabNeeds[key],
        }))}
      />
      <Loaded resource={resource}>
        {(loaded) => (
          <ErrorBoundary>
            <Tab vm={loaded} tab={tab} />
          </ErrorBoundary>
        )}
      </Loaded>
    </Page>
  );
}
