// Browses the files of a backup, and downloads them.

import { Download, File, Folder, HardDrive, Link } from 'lucide-preact';
import { useState } from 'preact/hooks';
import { requestOf } from '../../../../src/api/routes/call.ts';
import { roundSize } from '../../../../src/model/quantities.ts';
import type { BackupReply } from '../../../../src/schema/backup/backups.ts';
import type { FileEntryReply } from '../../../../src/schema/backup/files.ts';
import { once, useResource } from '../../api/resource.ts';
import { Button } from '../../components/button.tsx';
import { Dialog } from '../../components/dialog.tsx';
import { EmptyState, Loaded, Notice } from '../../components/states.tsx';
import { type Column, Table } from '../../components/table.tsx';
import { formatTime } from '../../format.ts';
import { type RepositoryForm, repositoryKeys } from './backup-values.ts';

const icons = {
  filesystem: HardDrive,
  folder: Folder,
  symlink: Link,
  file: File,
  special: File,
  unreadable: File,
};

const hasContent = ({ kind }: FileEntryReply) => kind !== 'special' && kind !== 'unreadable';

function Name({ entry, onOpen }: { entry: FileEntryReply; onOpen: () => void }) {
  const { name, kind, target, format, label } = entry;
  const Icon = icons[kind];
  const details = [target && `→ ${target}`, format, label, !hasContent(entry) && kind];
  return (
    <span class="backup-file">
      <Icon size={16} aria-hidden="true" />
      {hasContent(entry) && kind !== 'file' ? (
        <button type="button" class="backup-link" onClick={onOpen}>
          {name}
        </button>
      ) : (
        <bdi>{name}</bdi>
      )}
      <bdi class="muted">{details.filter(Boolean).join(', ')}</bdi>
    </span>
  );
}

function Breadcrumbs({ path, onOpen }: { path: string; onOpen: (path: string) => void }) {
  const names = path.split('/').filter((name) => name !== '');
  return (
    <nav aria-label="Folders">
      {['File systems', ...names].map((name, depth) => (
        <span key={depth}>
          {depth > 0 && ' / '}
          <button
            type="button"
            class="backup-link"
            onClick={() => onOpen(`/${names.slice(0, depth).join('/')}`)}
          >
            {name}
          </button>
        </span>
      ))}
    </nav>
  );
}

function columnsOf(
  folder: string,
  open: (path: string) => void,
  urlOf: (path: string) => string,
): Column<FileEntryReply>[] {
  const pathOf = ({ name }: FileEntryReply) => `${folder === '/' ? '' : folder}/${name}`;
  return [
    { header: 'Name', cell: (entry) => <Name entry={entry} onOpen={() => open(pathOf(entry))} /> },
    {
      header: 'Size',
      cell: ({ sizeBytes }) => (sizeBytes === undefined ? '–' : roundSize(sizeBytes)),
    },
    {
      header: 'Modified',
      secondary: true,
      cell: ({ modifiedAt }) => (modifiedAt === undefined ? '–' : formatTime(modifiedAt)),
    },
    {
      header: 'Download',
      align: 'end',
      cell: (entry) =>
        hasContent(entry) && (
          <a
            class="button button-quiet"
            href={urlOf(pathOf(entry))}
            download={entry.name}
            aria-label={`Download ${entry.name}`}
          >
            <Download size={16} aria-hidden="true" />
          </a>
        ),
    },
  ];
}

export function FilesDialog(props: { backup: BackupReply; at: RepositoryForm }) {
  const { id: backup, vmName, createdAt } = props.backup;
  const at = repositoryKeys(props.at);
  // `pages` has the last name of each page before this one.
  const [{ path, pages }, show] = useState({ path: '/', pages: [] as string[] });
  const open = (next: string) => show({ path: next, pages: [] });
  const urlOf = (file: string) =>
    requestOf('GET /v1/backups/:backup/files/content', { backup, query: { ...at, path: file } })
      .path;
  const resource = useResource('GET /v1/backups/:backup/files', {
    backup,
    query: { ...at, path, after: pages.at(-1) },
    ...once,
  });
  const next = resource.data?.next;
  const emptyTitle = path === '/' ? 'No readable file system' : 'The folder is empty';
  return (
    <Dialog title={`Files of ${vmName}, ${formatTime(createdAt)}`}>
      <Breadcrumbs path={path} onOpen={open} />
      {path === '/' && !resource.data && !resource.error && (
        <Notice>Opening a backup can take a minute.</Notice>
      )}
      <div class="backup-files">
        <Loaded resource={resource}>
          {({ folder, entries }) => (
            <Table
              label="Files"
              columns={columnsOf(folder, open, urlOf)}
              rows={entries}
              empty={<EmptyState icon={Folder} title={emptyTitle} />}
            />
          )}
        </Loaded>
      </div>
      <div class="row">
        {pages.length > 0 && (
          <Button onClick={() => show({ path, pages: pages.slice(0, -1) })}>Previous page</Button>
        )}
        {next && <Button onClick={() => show({ path, pages: [...pages, next] })}>Next page</Button>}
        <span class="muted">A folder downloads as a tar archive.</span>
      </div>
    </Dialog>
  );
}
