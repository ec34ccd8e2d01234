// Routes that export a VM, as a VM file or as an OVA, and the cluster's own settings.

import {
  BackupOvaQuerySchema,
  ExportedFileSchema,
  VmOvaQuerySchema,
} from '../../../schema/backup/vm-export.ts';
import type { RouteTable } from '../route.ts';

const ova = {
  members: 'checked',
  details:
    'Without `format`, each disk is read once to measure it before it is sent. The reply breaks off if the export fails.',
  reply: '`application/octet-stream`',
  isSlow: true,
  audit: 'download',
} as const;

export const exportRoutes = {
  'GET /v1/cluster/file': {
    role: 'admin',
    summary:
      'Get the settings, policies, projects, users and firewall groups as a file without secrets.',
    operationId: 'getClusterFile',
    reply: ExportedFileSchema,
  },
  'GET /v1/vms/:vm/file': {
    role: 'viewer',
    members: 'checked',
    summary: 'Get a VM as a VM file, in which `(hidden)` stands for its secrets.',
    operationId: 'getVmFile',
    reply: ExportedFileSchema,
  },
  'GET /v1/vms/:vm/file/with-secrets': {
    role: 'operator',
    members: 'checked',
    summary: 'Get a VM as a VM file with its secrets.',
    operationId: 'getVmFileWithSecrets',
    reply: ExportedFileSchema,
  },
  'GET /v1/vms/:vm/ova': {
    ...ova,
    role: 'operator',
    summary: 'Download a VM as an OVA, also while it runs.',
    operationId: 'downloadVmOva',
    query: VmOvaQuerySchema,
  },
  'GET /v1/backups/:backup/ova': {
    ...ova,
    role: 'admin',
    summary: 'Download a backup as an OVA.',
    operationId: 'downloadBackupOva',
    query: BackupOvaQuerySchema,
  },
} satisfies RouteTable;
