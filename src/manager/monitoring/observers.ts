// The parts of the manager that watch the cluster, and tell people and programs about it.

import type { Capacity } from '../capacity/capacity.ts';
import { loggingAs } from '../context/host.ts';
import { ProblemAnnouncer } from '../health/announcer.ts';
import { ClusterHealth } from '../health/health.ts';
import { watchCutOffGuests } from '../history/availability/cut-off-watch.ts';
import type { ClusterHistory } from '../history/history.ts';
import { createHostDetails } from '../host/host-details.ts';
import type { ManagerContext } from '../shared-context.ts';
import { createExplainer } from '../why/explainer.ts';
import { EmailNotifications } from './email/email-notifications.ts';
import { HostMonitoring } from './monitoring.ts';
import { Webhooks } from './webhooks.ts';

export function createObservers(
  context: ManagerContext,
  capacity: Capacity,
  history: ClusterHistory,
) {
  const health = new ClusterHealth(context, capacity, history);
  const problems = () => health.problems();
  new ProblemAnnouncer(loggingAs(context, 'manager'), problems).start();
  watchCutOffGuests(context);
  return {
    health,
    hostDetails: createHostDetails(context, health),
    why: createExplainer(context, health),
    monitoring: new HostMonitoring(context, capacity),
    webhooks: new Webhooks(loggingAs(context, 'webhooks')),
    email: new EmailNotifications(loggingAs(context, 'email'), problems),
  };
}
