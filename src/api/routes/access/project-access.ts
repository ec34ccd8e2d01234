// The routes that a role in a project opens, by what the guard checks for them. Every other route needs a role for the
// cluster. A viewer of a project may call those for viewers, and its operator all of them.

import type { RouteKey } from '../table.ts';

export const projectAccess = {
  /** They concern the caller's own account, or nothing in the cluster. */
  open: [
    'GET /v1/session',
    'DELETE /v1/session',
    'PUT /v1/session/password',
    'GET /v1/browser-session',
    'DELETE /v1/browser-session',
    'POST /v1/login-links',
    'GET /v1/tokens',
    'POST /v1/tokens',
    'DELETE /v1/tokens/:id',
    'GET /v1/openapi.json',
    'POST /v1/conversions',
  ],
  /** They change nothing, and their replies are filtered. */
  list: [
    'GET /v1/cluster',
    'GET /v1/cluster/load',
    'GET /v1/hosts',
    'GET /v1/projects',
    'GET /v1/vms',
    'GET /v1/objects',
    'GET /v1/images',
    'GET /v1/policies',
    'GET /v1/storages',
    'GET /v1/migrations',
    'GET /v1/tasks',
    'GET /v1/events',
    'GET /v1/history',
    'GET /v1/history/stream',
    'GET /v1/availability',
    'GET /v1/backups',
    'GET /v1/backup-schedules',
    'GET /v1/backup-repositories',
    'GET /metrics',
  ],
  /** `:vm` must be in the project. */
  vm: [
    'GET /v1/vms/:vm',
    'PATCH /v1/vms/:vm',
    'DELETE /v1/vms/:vm',
    'GET /v1/vms/:vm/why',
    'GET /v1/vms/:vm/stats',
    'GET /v1/vms/:vm/timeline',
    'POST /v1/vms/:vm/boot',
    'POST /v1/vms/:vm/required',
    'POST /v1/vms/:vm/cdrom',
    'POST /v1/vms/:vm/start',
    'POST /v1/vms/:vm/stop',
    'POST /v1/vms/:vm/reboot',
    'POST /v1/vms/:vm/reset',
    'POST /v1/vms/:vm/suspend',
    'POST /v1/vms/:vm/resume',
    'POST /v1/vms/:vm/clone',
    'GET /v1/vms/:vm/snapshots',
    'POST /v1/vms/:vm/snapshots',
    'POST /v1/vms/:vm/snapshots/:snapshot/revert',
    'DELETE /v1/vms/:vm/snapshots/:snapshot',
    'GET /v1/vms/:vm/logs',
    'GET /v1/vms/:vm/console',
    'POST /v1/vms/:vm/console/input',
    'GET /v1/vms/:vm/console/websocket',
    'GET /v1/vms/:vm/screenshot',
    'GET /v1/vms/:vm/vnc',
    'GET /v1/vms/:vm/vnc/websocket',
    'POST /v1/vms/:vm/agent/ping',
    'POST /v1/vms/:vm/agent/exec',
    'POST /v1/vms/:vm/agent/set-password',
    'POST /v1/vms/:vm/disks',
    'POST /v1/vms/:vm/disk-imports',
    'DELETE /v1/vms/:vm/disks/:disk',
    'POST /v1/vms/:vm/disks/:disk/policy',
    'POST /v1/vms/:vm/disks/:disk/move',
    'POST /v1/vms/:vm/disks/:disk/resize',
    'PUT /v1/vms/:vm/drives/:drive',
    'DELETE /v1/vms/:vm/drives/:drive',
    'POST /v1/vms/:vm/backups',
    'POST /v1/vms/:vm/restore',
    'PUT /v1/vms/:vm/backup-schedules/:schedule',
    'DELETE /v1/vms/:vm/backup-schedules/:schedule',
    'POST /v1/vms/:vm/backup-schedules/:schedule/run',
    'POST /v1/vms/:vm/backup-schedules/:schedule/pause',
    'POST /v1/vms/:vm/backup-schedules/:schedule/resume',
    'POST /v1/imports/:vm/finish',
    'DELETE /v1/imports/:vm',
    'GET /v1/imports/:vm/disks/:disk',
    'PUT /v1/imports/:vm/disks/:disk',
  ],
  /** The body defines VMs. */
  definition: ['POST /v1/vms', 'POST /v1/imports', 'POST /v1/plans'],
  backup: [
    'POST /v1/backups/:backup/restore',
    'GET /v1/backups/:backup/files',
    'GET /v1/backups/:backup/files/content',
    'GET /v1/backups/:backup/screenshot',
  ],
  task: ['GET /v1/tasks/:id', 'POST /v1/tasks/:id/cancel'],
  object: ['GET /v1/objects/:object'],
  image: ['GET /v1/images/:image'],
  project: ['GET /v1/projects/:project'],
} as const satisfies Record<string, readonly RouteKey[]>;

export type ProjectAccess = keyof typeof projectAccess;

export function projectAccessOf(key: RouteKey): ProjectAccess | null {
  const kinds = Object.keys(projectAccess) as ProjectAccess[];
  return kinds.find((kind) => projectAccess[kind].some((one) => one === key)) ?? null;
}
