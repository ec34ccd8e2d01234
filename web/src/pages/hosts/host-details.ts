// The hosts with what the status leaves out: addresses, versions, drives, and on request the repair of each device.

import { useResource } from '../../api/resource.ts';

const repairPollMs = 3000;

export function useHostDetails({ repair = false } = {}) {
  return useResource('GET /v1/hosts', {
    ...(repair && { query: { repair }, everyMs: repairPollMs }),
    when: ({ type }) => /^(host|storage)\./.test(type),
  });
}
