// Schemas of the request that copies the key of the cluster CA to more hosts.

import { Type } from 'typebox';
import { closed, type Infer, optional, texts } from '../common.ts';

export const CaKeyShareRequestSchema = closed({
  hosts: optional(
    Type.Array(Type.String({ minLength: 1 }), { minItems: 1, description: 'a list of hosts' }),
    'Hosts that get the key.',
    'as many as it takes for three to have it',
  ),
});

export const CaKeyShareSchema = closed({
  added: texts('Hosts that were given the key by this request.'),
  holders: texts('All hosts that have the key.'),
});

export type CaKeyShareReply = Infer<typeof CaKeyShareSchema>;
