// The Ceph cluster of a lab with `backend: ceph`. It runs in the namespace of the switches, on a network of its own, so
// faults of the storage and HA networks do not affect it.

import { join } from 'node:path';
import { scenarioCeph } from '../../scenario/cluster.ts';
import { addressOf, besideHosts } from '../infra/namespaces.ts';
import type { LabRecord } from '../labs.ts';
import { run } from '../program.ts';
import { monitorPort } from './ceph-config.ts';
import { LocalCeph } from './local-ceph.ts';

const address = addressOf('ceph', 253);
/** Few, because each costs time at the start. Every OSD is still the primary of some. */
const placementGroups = 8;

/** No host's name begins with a dot. */
const cephFolderOf = (lab: Pick<LabRecord, 'folder'>): string => join(lab.folder, '.ceph');

export class LabCeph extends LocalCeph {
  readonly #lab: LabRecord;
  readonly #cuts = new Map<string, 'monitors' | 'osds' | 'all'>();

  constructor(lab: LabRecord) {
    const { pool: name, osds, size, minSize } = scenarioCeph;
    const pool = { name, size, minSize, placementGroups };
    super({ folder: cephFolderOf(lab), prefix: besideHosts(lab.id), address, osds, pool });
    this.#lab = lab;
  }

  /** The lab's namespaces must exist. Its processes end with them. */
  override async start(): Promise<void> {
    const lines = `link set lo up\naddr add ${address}/24 dev ceph\n`;
    await run([...besideHosts(this.#lab.id), 'ip', '-batch', '-'], lines);
    await super.start();
  }

  cut(host: string, only?: 'monitors' | 'osds'): Promise<void> {
    this.#cuts.set(host, only ?? 'all');
    return this.#filter();
  }

  reconnect(host: string): Promise<void> {
    this.#cuts.delete(host);
    return this.#filter();
  }

  /** Drops the packets of cut hosts, in both directions. */
  async #filter(): Promise<void> {
    const ports = { monitors: monitorPort, osds: `!= ${monitorPort}`, all: '> 0' };
    const chain = (hook: string, hostIs: string, portIs: string): string => {
      const drops = [...this.#cuts].map(([host, what]) => {
        const its = addressOf('ceph', this.#lab.hosts.indexOf(host));
        return `ip ${hostIs} ${its} tcp ${portIs} ${ports[what]} drop\n`;
      });
      return `chain ${hook} {\ntype filter hook ${hook} priority 0;\n${drops.join('')}}\n`;
    };
    const chains = chain('input', 'saddr', 'dport') + chain('output', 'daddr', 'sport');
    const rules = `table inet ceph {}\ndelete table inet ceph\ntable inet ceph {\n${chains}}\n`;
    await run([...besideHosts(this.#lab.id), 'nft', '-f', '-'], rules);
  }
}
