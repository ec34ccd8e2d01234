// Imports a VM from its definition in libvirt, Proxmox or OVF. The browser uploads the disks.

import '../vms/vms.css';
import { Lock } from 'lucide-preact';
import { useRef, useState } from 'preact/hooks';
import { type ApiError, asApiError } from '../../api/client.ts';
import { refusal } from '../../api/session.ts';
import { Card } from '../../components/card.tsx';
import { FileField } from '../../components/fields.tsx';
import { Page } from '../../components/page.tsx';
import { EmptyCard, ErrorState, Notice } from '../../components/states.tsx';
import { convert, ImportForm, type Source } from './import-form.tsx';
import { readDefinition } from './import-plan.ts';

function CommandLineOnly() {
  return (
    <Notice title="What only the command line can do">
      The browser uploads raw and qcow2 disks from this computer. Use{' '}
      <code>holdfast vm import</code> for:
      <ul class="import-limits">
        <li>an OVA, and VMDK, VHDX or VDI disks (or convert the disks to qcow2 first)</li>
        <li>VMs on an ESXi host, Proxmox backups (.vma), and several VMs at once</li>
        <li>disks with backing files, and block devices such as LVM or ZFS volumes</li>
        <li>using files or Ceph images in place, without a copy</li>
        <li>checking that the old VM no longer has its disks open</li>
      </ul>
    </Notice>
  );
}

function Import() {
  const [source, setSource] = useState<Source | null>(null);
  const [error, setError] = useState<ApiError | null>(null);
  const [isBusy, setBusy] = useState(false);
  const latest = useRef<File | undefined>(undefined);

  async function choose(file: File | undefined): Promise<void> {
    latest.current = file;
    setSource(null);
    setError(null);
    if (file === undefined) return;
    try {
      const definition = await readDefinition(file);
      const first = await convert({ definition });
      if (latest.current === file) setSource({ file, definition, first });
    } catch (thrown) {
      if (latest.current === file) setError(asApiError(thrown));
    }
  }

  return (
    <>
      <Card>
        <div class="grid">
          <div class="stack">
            <FileField
              label="Definition"
              hint="libvirt's domain XML (virsh dumpxml), a Proxmox configuration (100.conf), a VMware .vmx, or an OVF descriptor."
              disabled={isBusy}
              onChoose={choose}
            />
            <p>
              Shut the old VM down before you copy its disks, and turn off its autostart. Both VMs
              will have the same MAC addresses. To try the import first, a copy of its disks is
              enough.
            </p>
          </div>
          <CommandLineOnly />
        </div>
      </Card>
      {error && <ErrorState error={error} />}
      {source && <ImportForm {...source} onBusy={setBusy} />}
    </>
  );
}

export function ImportPage() {
  const reason = refusal('POST /v1/imports');
  return (
    <Page
      title="Import a VM"
      parent={{ label: 'VMs', href: '/vms' }}
      actions={
        <a class="button" href="/import/plan">
          Plan a move from vSphere
        </a>
      }
    >
      {reason === null ? (
        <Import />
      ) : (
        <EmptyCard icon={Lock} title="You cannot import VMs">
          {reason}
        </EmptyCard>
      )}
    </Page>
  );
}
