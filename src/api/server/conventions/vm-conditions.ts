// `ETag`, `If-Match` and `Idempotency-Key` for VMs.

import type { FastifyReply, FastifyRequest } from 'fastify';
import type { VmInfo, VmRequest } from '../../../manager/api.ts';
import type { VmCondition } from '../../../manager/services/vm/condition.ts';
import { vmEntityTag } from '../../../model/vm/entity-tag.ts';
import { idempotencyOf, ifMatchOf } from './headers.ts';

export async function tagged<Vm extends VmInfo>(
  reply: FastifyReply,
  work: Promise<Vm>,
): Promise<Vm> {
  const vm = await work;
  reply.header('etag', vmEntityTag(vm.id, vm.spec));
  return vm;
}

/** The last argument of a change, if it has a condition. A forwarded `undefined` would arrive as null. */
export function conditionOf(request: FastifyRequest): [] | [VmCondition] {
  const ifMatch = ifMatchOf(request);
  return ifMatch === null ? [] : [{ ifMatch }];
}

export function withIdempotency(request: FastifyRequest, vm: VmRequest): VmRequest {
  const idempotency = idempotencyOf(request);
  return idempotency === null ? vm : { ...vm, idempotency };
}
