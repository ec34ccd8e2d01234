// The pages, each loaded when it is first shown, and the entries of the navigation.

import {
  FlaskConical,
  HardDrive,
  LayoutDashboard,
  LifeBuoy,
  ListChecks,
  type LucideIcon,
  Monitor,
  ScrollText,
  Server,
  Users,
} from 'lucide-preact';
import type { ComponentType } from 'preact';
import { lazy } from 'preact-iso';

/** A page reads its parameters with `useRoute()`. */
export const pages: Readonly<Record<string, ComponentType>> = {
  '/vms': lazy(async () => (await import('../pages/vms/vm-list-page.tsx')).VmListPage),
};

export const navigation: readonly { label: string; href: string; icon: LucideIcon }[] = [
  { label: 'Overview', href: '/', icon: LayoutDashboard },
  { label: 'VMs', href: '/vms', icon: Monitor },
  { label: 'Hosts', href: '/hosts', icon: Server },
  { label: 'Storage', href: '/storage', icon: HardDrive },
  { label: 'Failovers', href: '/failovers', icon: LifeBuoy },
  { label: 'Events', href: '/events', icon: ScrollText },
  { label: 'Tasks', href: '/tasks', icon: ListChecks },
  { label: 'Users', href: '/users', icon: Users },
  { label: 'Simulator', href: '/simulator', icon: FlaskConical },
];
