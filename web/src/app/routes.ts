// The pages, each loaded when it is first shown, and the entries of the navigation.

import {
  Activity,
  Archive,
  BrickWall,
  Camera,
  DatabaseBackup,
  Disc3,
  FolderKanban,
  FolderSymlink,
  Gauge,
  HardDrive,
  LayoutDashboard,
  LifeBuoy,
  ListChecks,
  type LucideIcon,
  Monitor,
  ScrollText,
  Server,
  Settings,
  ShieldCheck,
  Trash2,
  Usb,
  Users,
  Waypoints,
} from 'lucide-preact';
import type { ComponentType } from 'preact';
import { lazy } from 'preact-iso';
import { isMember } from '../api/session.ts';

const hosts = lazy(async () => (await import('../pages/hosts/hosts-page.tsx')).HostsPage);
const storage = lazy(async () => (await import('../pages/storage/storage-page.tsx')).StoragePage);
const failovers = lazy(
  async () => (await import('../pages/history/failovers-page.tsx')).FailoversPage,
);

/** A page reads its parameters with `useRoute()`. */
export const pages: Readonly<Record<string, ComponentType>> = {
  '/vms': lazy(async () => (await import('../pages/vms/vm-list-page.tsx')).VmListPage),
  '/vms/:vm/:tab?': lazy(async () => (await import('../pages/vms/vm-page.tsx')).VmPage),
  '/load': lazy(async () => (await import('../pages/vms/load-page.tsx')).LoadPage),
  '/snapshots': lazy(
    async () => (await import('../pages/vms/snapshots/snapshots-page.tsx')).SnapshotsPage,
  ),
  '/recycle-bin': lazy(async () => (await import('../pages/bin/bin-page.tsx')).BinPage),
  '/images': lazy(async () => (await import('../pages/images/images-page.tsx')).ImagesPage),
  '/import': lazy(async () => (await import('../pages/import/import-page.tsx')).ImportPage),
  '/import/plan': lazy(async () => (await import('../pages/planning/plan-page.tsx')).PlanPage),
  '/': lazy(async () => (await import('../pages/overview/overview-page.tsx')).OverviewPage),
  '/hosts': hosts,
  '/devices': hosts,
  '/networks': hosts,
  '/sites': hosts,
  '/what-if': hosts,
  '/updates': hosts,
  '/hosts/:host': lazy(async () => (await import('../pages/hosts/host-page.tsx')).HostPage),
  '/storage': storage,
  '/storage/space': storage,
  '/storage/usage': storage,
  '/storage/storages': storage,
  '/shares': lazy(async () => (await import('../pages/shares/shares-page.tsx')).SharesPage),
  '/shares/:share': lazy(async () => (await import('../pages/shares/shares-page.tsx')).SharePage),
  '/private-networks': lazy(
    async () =>
      (await import('../pages/private-networks/private-networks-page.tsx')).PrivateNetworksPage,
  ),
  '/private-networks/:network': lazy(
    async () =>
      (await import('../pages/private-networks/private-networks-page.tsx')).PrivateNetworkPage,
  ),
  '/firewall': lazy(async () => (await import('../pages/firewall/firewall-page.tsx')).FirewallPage),
  '/firewall/:group': lazy(
    async () => (await import('../pages/firewall/group-page.tsx')).GroupPage,
  ),
  '/pools/:pool?': lazy(async () => (await import('../pages/pools/pools-page.tsx')).PoolsPage),
  '/backups': lazy(async () => (await import('../pages/backups/backups-page.tsx')).BackupsPage),
  '/standby': lazy(async () => (await import('../pages/standby/standby-page.tsx')).StandbyPage),
  '/failovers': failovers,
  '/failovers/migrations': failovers,
  '/availability/:tab?': lazy(
    async () => (await import('../pages/history/availability-page.tsx')).AvailabilityPage,
  ),
  '/events': lazy(async () => (await import('../pages/history/events-page.tsx')).EventsPage),
  '/tasks': lazy(async () => (await import('../pages/history/tasks-page.tsx')).TasksPage),
  '/settings/:tab?': lazy(
    async () => (await import('../pages/settings/settings-page.tsx')).SettingsPage,
  ),
  '/projects': lazy(async () => (await import('../pages/projects/projects-page.tsx')).ProjectsPage),
  '/users': lazy(async () => (await import('../pages/users/users-page.tsx')).UsersPage),
  '/rehearsal': lazy(
    async () => (await import('../pages/rehearsal/rehearsal-page.tsx')).RehearsalPage,
  ),
};

interface MenuGroup {
  /** The first group has none. */
  readonly title?: string;
  readonly entries: readonly { label: string; href: string; icon: LucideIcon }[];
}

const navigation: readonly MenuGroup[] = [
  { entries: [{ label: 'Overview', href: '/', icon: LayoutDashboard }] },
  {
    title: 'Resources',
    entries: [
      { label: 'VMs', href: '/vms', icon: Monitor },
      { label: 'Images', href: '/images', icon: Disc3 },
      { label: 'Hosts', href: '/hosts', icon: Server },
      { label: 'Storage', href: '/storage', icon: HardDrive },
      { label: 'Shares', href: '/shares', icon: FolderSymlink },
      { label: 'Private networks', href: '/private-networks', icon: Waypoints },
      { label: 'Firewall', href: '/firewall', icon: BrickWall },
      { label: 'Device pools', href: '/pools', icon: Usb },
    ],
  },
  {
    title: 'Recovery',
    entries: [
      { label: 'Backups', href: '/backups', icon: Archive },
      { label: 'Snapshots', href: '/snapshots', icon: Camera },
      { label: 'Recycle bin', href: '/recycle-bin', icon: Trash2 },
      { label: 'Standby', href: '/standby', icon: DatabaseBackup },
      { label: 'Rehearsal', href: '/rehearsal', icon: ShieldCheck },
    ],
  },
  {
    title: 'Activity',
    entries: [
      { label: 'Busiest VMs', href: '/load', icon: Gauge },
      { label: 'Tasks', href: '/tasks', icon: ListChecks },
      { label: 'Events', href: '/events', icon: ScrollText },
      { label: 'Failovers', href: '/failovers', icon: LifeBuoy },
      { label: 'Availability', href: '/availability', icon: Activity },
    ],
  },
  {
    title: 'Administration',
    entries: [
      { label: 'Projects', href: '/projects', icon: FolderKanban },
      { label: 'Users', href: '/users', icon: Users },
      { label: 'Settings', href: '/settings', icon: Settings },
    ],
  },
];

const memberPages =
  /^\/(vms|load|images|import|shares|private-networks|firewall|pools|backups|snapshots|recycle-bin|failovers|availability|events|tasks|projects|users)(\/|$)/;

/** The other pages need a role for the cluster. */
export const isOpenPage = (path: string): boolean => !isMember() || memberPages.test(path);

/** The menu without the pages that the user cannot open, and without the groups that this leaves empty. */
export function openNavigation(): MenuGroup[] {
  return navigation
    .map((group) => ({ ...group, entries: group.entries.filter(({ href }) => isOpenPage(href)) }))
    .filter(({ entries }) => entries.length > 0);
}
