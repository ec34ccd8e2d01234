// The library of disk images and ISO images.

import { Disc3, Plus, Trash2 } from 'lucide-preact';
import { lossText } from '../../../../src/model/irreversible.ts';
import { roundSize } from '../../../../src/model/quantities.ts';
import type { ImageReply } from '../../../../src/schema/storage/images.ts';
import { call } from '../../api/client.ts';
import { isMember } from '../../api/session.ts';
import { Badge } from '../../components/badge.tsx';
import { Button } from '../../components/button.tsx';
import { confirm, openDialog } from '../../components/dialog.tsx';
import { CreateButton } from '../../components/dialog-button.tsx';
import { Page } from '../../components/page.tsx';
import { EmptyState } from '../../components/states.tsx';
import { actionsColumn, type Column, fieldColumn, TableCard } from '../../components/table.tsx';
import { ActiveTasks } from '../../components/task-state.tsx';
import { toast } from '../../components/toast.tsx';
import { formatTime } from '../../format.ts';
import { CreateDialog } from '../vms/create-dialog.tsx';
import { AddImageDialog } from './add-dialog.tsx';
import { kindNames, useImages } from './source-field.tsx';

const states = {
  adding: { tone: 'info', text: 'Being added' },
  ready: { tone: 'good', text: 'Ready' },
  degraded: { tone: 'warning', text: 'Degraded' },
  inaccessible: { tone: 'danger', text: 'Inaccessible' },
  removing: { tone: 'info', text: 'Being removed' },
} as const;

function askToRemove({ id, name }: ImageReply): void {
  confirm({
    title: `Remove image ${name}?`,
    body: lossText('image remove'),
    action: 'Remove',
    run: () =>
      call('DELETE /v1/images/:image', { image: id }).then(() => toast(`Removed image ${name}`)),
  });
}

const columns: readonly Column<ImageReply>[] = [
  fieldColumn('Name', 'name', (name) => <strong>{name}</strong>),
  { ...fieldColumn('Kind', 'kind', (kind) => kindNames[kind]), secondary: true },
  {
    ...fieldColumn('Size', 'sizeBytes', (sizeBytes) => (
      <span class="nowrap">{roundSize(sizeBytes)}</span>
    )),
    secondary: true,
  },
  {
    header: 'State',
    cell: ({ state, problems }) => (
      <>
        <Badge tone={states[state].tone}>{states[state].text}</Badge>{' '}
        <small class="muted">{problems[0]}</small>
      </>
    ),
  },
  {
    header: 'Source',
    secondary: true,
    cell: ({ source, checksum }) => (
      <span title={checksum ?? undefined} style={{ overflowWrap: 'anywhere' }}>
        {source}
      </span>
    ),
  },
  { ...fieldColumn('Added', 'addedAt', formatTime), secondary: true },
  actionsColumn((image) => (
    <span style={{ display: 'inline-flex' }}>
      <Button
        variant="quiet"
        needs="POST /v1/vms"
        icon={Plus}
        label={`Create VM from ${image.name}`}
        onClick={() => openDialog(<CreateDialog image={image} />)}
      >
        Create VM
      </Button>
      <Button
        needs="DELETE /v1/images/:image"
        icon={Trash2}
        label={`Remove ${image.name}`}
        onClick={() => askToRemove(image)}
      />
    </span>
  )),
];

export function ImagesPage() {
  const images = useImages();

  const add = (
    <CreateButton needs="POST /v1/image-imports" dialog={<AddImageDialog />}>
      Add image
    </CreateButton>
  );
  return (
    <Page title="Images" actions={add}>
      <ActiveTasks shows={({ kind }) => kind === 'image.add'} />
      <TableCard
        label="Images"
        columns={columns}
        rows={images}
        empty={
          <EmptyState
            icon={Disc3}
            title={isMember() ? 'No images for your projects' : 'No images yet'}
          >
            {isMember()
              ? 'An admin can allow a project to use images of the library.'
              : 'Add a cloud image or an installer, and create VMs from it.'}
          </EmptyState>
        }
      />
    </Page>
  );
}
