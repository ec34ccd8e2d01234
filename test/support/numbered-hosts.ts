// The names of the first hosts of a `LeaseWorld` or a `RegisterCluster`.

import { hostId } from '../../src/model/ids.ts';

export const h1 = hostId('host-1');
export const h2 = hostId('host-2');
export const h3 = hostId('host-3');
export const h4 = hostId('host-4');
export const h5 = hostId('host-5');
export const h6 = hostId('host-6');
