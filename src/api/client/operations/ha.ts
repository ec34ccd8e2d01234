// Client calls that disarm and arm HA, and set its timing profile.

import type { TimingProfile } from '../../../model/settings/timing-profile.ts';
import type { HaChangeReply, HaStatusReply } from '../../../schema/cluster/ha.ts';
import type { ApiClient } from '../client.ts';

export function haStatus(client: ApiClient): Promise<HaStatusReply> {
  return client.ask<HaStatusReply>('/v1/ha');
}

export function disarmHa(client: ApiClient, forMs?: number): Promise<HaChangeReply> {
  const body = forMs === undefined ? {} : { forMs };
  return client.command<HaChangeReply>('POST', '/v1/ha/disarm', body);
}

export function armHa(client: ApiClient): Promise<HaChangeReply> {
  return client.command<HaChangeReply>('POST', '/v1/ha/arm', {});
}

export function setTimingProfile(
  client: ApiClient,
  profile: TimingProfile,
): Promise<HaChangeReply> {
  return client.command<HaChangeReply>('PUT', '/v1/ha/timing', { profile });
}
