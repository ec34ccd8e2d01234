// The membership protocol. The member list travels on both networks, and the requests on the storage network.

import type { CaStatement } from '../model/ca-rotation.ts';
import type { HostId } from '../model/ids.ts';
import type { JsonValue } from '../model/json.ts';
import type { Message } from '../peer/typed-peer.ts';

export interface MemberMessages {
  /** One way: the sender's member list, which `MemberList` validates. The payload is its level report, as JSON. */
  'cluster.members': Message<JsonValue>;
  /** The sender has decided to remove a host, and cannot save that. The receiver does, and responds with its list. */
  'cluster.saveRemoval': Message<{ readonly host: HostId }, JsonValue>;
  /** The response is the key of the cluster CA, as PEM. */
  'cluster.readCaKey': Message<null, string>;
  /** The receiver is to read the key from one of these hosts, and to keep it. */
  'cluster.fetchCaKey': Message<{ readonly holders: readonly HostId[] }>;
  /** The receiver is to replace its key and certificate by those of the next generation. The sender then revokes the earlier ones. */
  'cluster.nextCertificate': Message<
    null,
    {
      readonly certificateFingerprint: string;
      readonly installation: number;
      readonly generation: number;
    }
  >;
  /** The response is a certificate for the sender's own name and the key of this signing request, as PEM. */
  'cluster.signCertificate': Message<
    { readonly request: string; readonly generation?: number },
    string
  >;
  /** The response is the receiver's statement with this nonce. It first enters the phase of a valid `order`. */
  'cluster.caPhase': Message<
    { readonly nonce: string; readonly order: CaStatement | null },
    CaStatement
  >;
  /** The sender wants to give a removed host's name to a new installation. It may after `waitMs`. */
  'cluster.reuseName': Message<{ readonly host: HostId }, { readonly waitMs: number }>;
  /** The sender is about to admit a host under a new name. The response is the issuer that is doing so already, or null. */
  'cluster.claimName': Message<{ readonly name: HostId }, HostId | null>;
  /** One way: the sender does not admit that host after all. */
  'cluster.releaseName': Message<{ readonly name: HostId }>;
}
