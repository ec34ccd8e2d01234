// Schemas of the trial of an import: a boot test of a temporary copy.

import { holdMs, TestRequestSchema } from '../backup/boot-test.ts';
import { closed, type ErrorReply, flag, type Infer, optional, VmNameOrId } from '../common.ts';
import type { Outcome } from '../standby/promotion.ts';
import { GuestConversionRequestSchema } from '../vm/guest-conversion.ts';
import { VmRequestSchema } from '../vm/vm-request.ts';

const TrialOptionsSchema = closed({
  timeoutMs: TestRequestSchema.properties.timeoutMs,
  holdMs,
  convert: flag('Convert the guest of the copy to virtio before it boots.'),
  ...GuestConversionRequestSchema.properties,
  beside: optional(
    VmNameOrId,
    'The copy of another trial that this host runs. The two copies share their private networks.',
  ),
});

export const TrialRequestSchema = closed({
  ...VmRequestSchema.properties,
  trial: optional(TrialOptionsSchema, 'How the copy is tested.'),
});

export type TrialOptions = Infer<typeof TrialOptionsSchema>;
export type TrialRequestBody = Infer<typeof TrialRequestSchema>;

/** What a card of the copy has shown of itself. */
export type CardFindings = {
  readonly nic: string;
  readonly mac: string;
  readonly hasSent: boolean;
  readonly asksForDhcp: boolean;
  readonly addresses: readonly string[];
  /** The TCP ports that have accepted or refused a connection. */
  readonly ports: readonly {
    readonly address: string;
    readonly port: number;
    readonly isOpen: boolean;
  }[];
};

/** `vm` is the id of the copy, and `name` the name that the real import would give. */
export interface TrialOutcome extends Omit<Outcome, 'backup' | 'createdAt'> {
  /** The name of the copy. */
  readonly copy: string;
  /** Null if it has failed. */
  readonly bootMs: number | null;
  readonly hasAgent: boolean;
  readonly cards: readonly CardFindings[];
}

/** A line of the reply between the first and the last. `png` is the screenshot, in base64. */
export type TrialNews =
  { readonly progress: string } | { readonly tried: TrialOutcome; readonly png: string | null };

/** The last line. If `removed` is false, the hosts remove the copy as soon as they can. */
export type TrialEnded = { readonly removed: boolean } | { readonly ended: ErrorReply };
