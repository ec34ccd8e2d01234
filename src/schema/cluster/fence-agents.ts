// Schemas of a host's fence agent.

import { Type } from 'typebox';
import { fencePrograms } from '../../model/ha/fence-agent.ts';
import { saved } from '../access/access.ts';
import {
  closed,
  field,
  type Infer,
  nullable,
  objectOrNull,
  objects,
  optional,
  text,
  textOrNull,
  textUpTo,
} from '../common.ts';

const agent = field(Type.Enum(fencePrograms), "The program, from Debian's `fence-agents`.");
const meanings = {
  address: "Name or IP address of the host's management controller (BMC).",
  username: 'The account on the controller.',
  options: 'More options of the agent, such as `ipport` or `ssl_insecure`.',
};

const shown = {
  host: text('Name of the host.'),
  fenceAgent: objectOrNull('Null if the host has none.', {
    agent,
    address: text(meanings.address),
    username: text(`${meanings.username} Its password is never shown.`),
    options: field(Type.Record(Type.String(), Type.String()), meanings.options),
  }),
  problem: textOrNull('Why the agent is not expected to work, by the last checks.'),
};

const results = objects('What each host that has run the agent has found.', {
  from: text('The host that has run it.'),
  power: field(nullable(Type.Enum(['on', 'off'])), 'Null: the agent got no answer.'),
  problem: textOrNull('What is wrong.'),
});

export const FenceAgentSchema = closed(shown);
export const FenceAgentChangeSchema = closed({ ...shown, results, ...saved });
export const FenceAgentRemovalSchema = closed({ ...shown, ...saved });
export const FenceAgentTestSchema = closed({ ...shown, results });
export const FenceAgentRequestSchema = closed({
  agent,
  address: field(textUpTo(253), meanings.address),
  username: field(textUpTo(128), meanings.username),
  password: field(textUpTo(256), 'Its password.'),
  options: optional(Type.Record(Type.String(), Type.String()), meanings.options, 'none'),
});

export type FenceAgentReply = Infer<typeof FenceAgentSchema>;
export type FenceAgentTestReply = Infer<typeof FenceAgentTestSchema>;
export type FenceAgentBody = Infer<typeof FenceAgentRequestSchema>;
