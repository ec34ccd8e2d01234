// The settings of the cluster, a tab for each subject.

import { Download } from 'lucide-preact';
import { useRoute } from 'preact-iso';
import { call } from '../../api/client.ts';
import { Button } from '../../components/button.tsx';
import { saveFile } from '../../components/download.ts';
import { Page, Tabs } from '../../components/page.tsx';
import { Admission } from './admission.tsx';
import { DiskBalancing, VmBalancing } from './balancing.tsx';
import { CertificateAuthority } from './certificate-authority.tsx';
import { ClusterAddress } from './cluster-address.tsx';
import { Encryption } from './encryption.tsx';
import { HighAvailability } from './high-availability.tsx';
import { MigrationLimits } from './migration-limits.tsx';
import { Notifications } from './notifications.tsx';
import { Policies } from './policies.tsx';
import { RepairPriority } from './repair.tsx';
import { SignIn } from './sign-in.tsx';

const tabs = [
  {
    key: 'ha',
    label: 'High availability',
    cards: [HighAvailability, ClusterAddress, Admission, MigrationLimits],
  },
  { key: 'policies', label: 'Storage policies', cards: [Policies, RepairPriority] },
  { key: 'balancing', label: 'Balancing', cards: [VmBalancing, DiskBalancing] },
  { key: 'encryption', label: 'Encryption', cards: [Encryption] },
  { key: 'notifications', label: 'Notifications', cards: [Notifications] },
  { key: 'login', label: 'Login', cards: [SignIn, CertificateAuthority] },
] as const;

async function saveClusterFile(): Promise<void> {
  saveFile('cluster.yaml', (await call('GET /v1/cluster/file')).text);
}

export function SettingsPage() {
  const { tab } = useRoute().params;
  const current = tabs.find(({ key }) => key === tab) ?? tabs[0];
  return (
    <Page
      title="Settings"
      actions={
        <Button icon={Download} needs="GET /v1/cluster/file" onClick={saveClusterFile}>
          Export
        </Button>
      }
    >
      <Tabs
        label="Settings"
        tabs={tabs.map(({ key, label }) => ({
          label,
          href: `/settings/${key}`,
          isCurrent: key === current.key,
          needs: key === 'notifications' ? 'GET /v1/webhooks' : undefined,
        }))}
      />
      {current.cards.map((Content) => (
        <Content key={Content} />
      ))}
    </Page>
  );
}
