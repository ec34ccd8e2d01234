// Routes for the hosts: joining, certificates, restarts and removal.

import {
  CaAcceptRequestSchema,
  CaFinishRequestSchema,
  CaKeyShareRequestSchema,
  CaKeyShareSchema,
  CaRequestSchema,
  CaRotationSchema,
  CaSignedSchema,
  CaSignRequestSchema,
  RotatedCertificateSchema,
} from '../../../schema/cluster/certificate.ts';
import {
  HostInfoSchema,
  HostOffSchema,
  HostQuerySchema,
  HostRemovalSchema,
  TokenSchema,
} from '../../../schema/cluster/cluster.ts';
import { RestartPreparationSchema, RestartRequestSchema } from '../../../schema/cluster/restart.ts';
import type { RouteTable } from '../route.ts';

const localOnly = 'Only over the Unix socket.';

export const hostRoutes = {
  'GET /v1/hosts': {
    role: 'viewer',
    members: 'filtered',
    summary: 'List the hosts.',
    query: HostQuerySchema,
    reply: [HostInfoSchema],
  },
  'POST /v1/hosts/tokens': {
    role: 'admin',
    summary: 'Create a join token.',
    details:
      'The host needs the key of the cluster CA. A token is valid for one join, within an hour.',
    operationId: 'createJoinToken',
    status: 201,
    reply: TokenSchema,
  },
  'POST /v1/cluster/ca-key/share': {
    role: 'admin',
    summary: 'Copy the key of the cluster CA to more hosts.',
    body: CaKeyShareRequestSchema,
    reply: CaKeyShareSchema,
  },
  'GET /v1/cluster/ca': {
    role: 'viewer',
    summary: 'Show the cluster CA, and how far its rotation is on each host.',
    reply: CaRotationSchema,
  },
  'POST /v1/cluster/ca/start': {
    role: 'admin',
    isLocalOnly: true,
    summary: 'Start a rotation of the CA.',
    details: localOnly,
    reply: CaRotationSchema,
  },
  'POST /v1/cluster/ca/request': {
    role: 'admin',
    isLocalOnly: true,
    summary: "Create this host's signing request for a new CA.",
    details: localOnly,
    reply: CaRequestSchema,
  },
  'POST /v1/cluster/ca/sign': {
    role: 'admin',
    isLocalOnly: true,
    summary: "Certify a host's key with the new CA.",
    details: localOnly,
    body: CaSignRequestSchema,
    reply: CaSignedSchema,
  },
  'POST /v1/cluster/ca/accept': {
    role: 'admin',
    isLocalOnly: true,
    summary: 'Trust a new CA on this host.',
    details: localOnly,
    body: CaAcceptRequestSchema,
    reply: CaRotationSchema,
  },
  'POST /v1/cluster/ca/finish': {
    role: 'admin',
    isLocalOnly: true,
    summary: 'Finish the rotation of the CA.',
    details: localOnly,
    body: CaFinishRequestSchema,
    reply: CaRotationSchema,
  },
  'POST /v1/cluster/ca/cancel': {
    role: 'admin',
    isLocalOnly: true,
    summary: 'Cancel the rotation of the CA on this host.',
    details: localOnly,
    reply: CaRotationSchema,
  },
  'POST /v1/hosts/:host/certificate/rotate': {
    role: 'admin',
    summary: 'Give a host a new key and certificate.',
    details: 'Its earlier certificates are revoked, and it reconnects to the other hosts.',
    reply: RotatedCertificateSchema,
  },
  'POST /v1/host/prepare-restart': {
    role: 'admin',
    summary: "Get a longer lease for this host's guests, before its daemon is restarted.",
    details: 'The lease ends by itself. Check `problem` of each VM in the reply.',
    operationId: 'prepareHostRestart',
    body: RestartRequestSchema,
    reply: RestartPreparationSchema,
    auditAs: "prepare a restart of this host's daemon",
  },
  'POST /v1/hosts/:host/confirm-off': {
    role: 'admin',
    summary: 'State that a host is off.',
    details:
      'Its VMs with disks at paths can then start on other hosts. If the host is only cut off, late writes of its guests can damage those disks. A host that answers is refused.',
    operationId: 'confirmHostOff',
    auditAs: 'confirm that a host is off',
    reply: HostOffSchema,
  },
  'DELETE /v1/hosts/:host': {
    role: 'admin',
    summary: 'Remove a host that is down, permanently.',
    query: HostRemovalSchema,
    supports: ['task', 'respond-async'],
  },
} satisfies RouteTable;
